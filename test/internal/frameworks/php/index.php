<?php

// A login with the sessions of PHP.

spl_autoload_register(fn () => require __DIR__ . '/Cart.php');

session_set_save_handler(new SessionHandler());
if (!session_start()) {
    throw new RuntimeException('The session store is unavailable.');
}

if ($_SERVER['REQUEST_METHOD'] === 'POST') {
    session_regenerate_id(true);
    $_SESSION = ['user' => $_POST['user'], 'visits' => 0, 'cart' => new Shop\Cart()];
    echo 'welcome';
} elseif (isset($_SESSION['user'])) {
    $_SESSION['visits']++;
    echo $_SESSION['user'], ' ', $_SESSION['visits'];
} else {
    echo 'please log in';
}
