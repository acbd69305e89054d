<?php

// The lines that put Holdfast's handler in force, for an application that starts its session itself.

require_once __DIR__ . '/SessionHandler.php';

$holdfast = new \Holdfast\SessionHandler('127.0.0.1', 6379);
$holdfast->register();
header_register_callback([$holdfast, 'beforeHeaders']);
