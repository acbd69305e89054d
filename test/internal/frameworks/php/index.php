<?php // A login with the sessions of PHP.
session_start();
if ($_SERVER['REQUEST_METHOD'] === 'POST') {
    session_regenerate_id(true);
    $_SESSION = ['user' => $_POST['user'], 'visits' => 0];
    echo 'welcome';
} elseif (isset($_SESSION['user'])) {
    $_SESSION['visits']++;
    echo $_SESSION['user'], ' ', $_SESSION['visits'];
} else {
    echo 'please log in';
}
