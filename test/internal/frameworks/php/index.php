<?php

// A login with the sessions of PHP, and Holdfast's handler.

spl_autoload_register(fn () => require __DIR__ . '/Cart.php');

require __DIR__ . '/SessionHandler.php';

session_set_save_handler(new Holdfast\SessionHandler('127.0.0.1', 6379));
session_start();

require __DIR__ . '/pages.php';
