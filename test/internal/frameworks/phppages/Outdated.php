<?php

namespace Pages;

/** An object that can be saved in a session but not loaded, as after a change of its class. */
class Outdated
{
    public function __wakeup(): void
    {
        throw new \UnexpectedValueException('outdated');
    }
}
