<?php

// A login with the sessions of PHP, and Holdfast's handler.

spl_autoload_register(fn () => require __DIR__ . '/Cart.php');

require_once __DIR__ . '/SessionHandler.php';

$holdfast = new \Holdfast\SessionHandler('127.0.0.1', 6379);
$holdfast->register();
header_register_callback([$holdfast, 'beforeHeaders']);
session_start();

require __DIR__ . '/pages.php';
