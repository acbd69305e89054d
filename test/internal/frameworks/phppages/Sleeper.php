<?php

namespace Pages;

/** An object for the session that has output, and changes whenever it is saved. */
class Sleeper
{
    public int $saves = 0;

    public function __sleep(): array
    {
        note('__sleep runs');
        echo 'asleep';
        $this->saves++;
        return ['saves'];
    }
}
