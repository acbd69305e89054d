<?php

// The pages of both recipes, which have started the session.

if ($_SERVER['REQUEST_URI'] === '/logout') {
    if (!session_destroy()) {
        throw new \RuntimeException('The logout was not saved.');
    }
    echo 'goodbye';
} elseif ($_SERVER['REQUEST_URI'] === '/unset') {
    unset($_SESSION['user']);
    if (!session_regenerate_id(true)) {
        throw new \RuntimeException('The logout was not saved.');
    }
    echo 'goodbye';
} elseif ($_SERVER['REQUEST_URI'] === '/note') {
    $_SESSION['notes'][$_POST['name']] = $_POST['word'];
    echo 'noted';
} elseif ($_SERVER['REQUEST_URI'] === '/page') {
    echo $_SESSION['user'] ?? '', ';', $_SESSION['notes']['cart'] ?? '', ';', $_SESSION['notes']['message'] ?? '';
} elseif ($_SERVER['REQUEST_METHOD'] === 'POST') {
    session_regenerate_id(true);
    $_SESSION = ['user' => $_POST['user'], 'visits' => 0, 'cart' => new Shop\Cart()];
    echo 'welcome';
} elseif (isset($_SESSION['user'])) {
    $_SESSION['visits']++;
    echo $_SESSION['user'], ' ', $_SESSION['visits'];
} else {
    echo 'please log in';
}
