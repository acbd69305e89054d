<?php

namespace Pages;

/** Writes to the session when it is destroyed. */
class Saver
{
    public function __destruct()
    {
        append('destructor');
    }
}
