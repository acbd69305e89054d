<?php

// A login with the sessions of PHP, whose handler is set by php.ini.

spl_autoload_register(fn () => require __DIR__ . '/Cart.php');

session_start();

require __DIR__ . '/pages.php';
