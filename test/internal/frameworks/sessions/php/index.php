<?php

// PHP's own sessions, with phpredis.

ini_set('session.save_handler', 'redis');
ini_set('session.save_path', 'tcp://127.0.0.1:' . getenv('REDIS_PORT'));
session_start();

if ($_SERVER['REQUEST_URI'] === '/logout') {
    session_destroy();
    echo 'goodbye';
} elseif (($_POST['password'] ?? '') === 'secret') {
    session_regenerate_id(true);
    $_SESSION = ['user_id' => (int) $_POST['user'], 'visits' => 0];
    echo 'welcome';
} elseif (isset($_SESSION['user_id'])) {
    if (isset($_GET['slow'])) {
        file_get_contents(getenv('GATE'));
    }
    echo $_SESSION['user_id'], ' ', ++$_SESSION['visits'];
} else {
    echo 'please log in';
}
