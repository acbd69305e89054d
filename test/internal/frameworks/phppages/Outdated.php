<?php

namespace Pages;

/** An object that can be saved in a session but not loaded, as after a change of its class. */
class Outdated
{
    public int $number;

    public function __serialize(): array
    {
        return ['number' => 'text'];
    }
}
