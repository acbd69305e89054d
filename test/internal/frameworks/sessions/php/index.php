<?php

// PHP's own sessions, with phpredis's handler, or with Holdfast's if $HANDLER is set.

$prefix = getenv('KEY_PREFIX') ?: 'PHPREDIS_SESSION:';
if (getenv('HANDLER')) {
    require __DIR__ . '/../../../../../examples/php/SessionHandler.php';
    $holdfast = new Holdfast\SessionHandler(port: (int) getenv('REDIS_PORT'), prefix: $prefix);
    $holdfast->register();
    header_register_callback([$holdfast, 'beforeHeaders']);
} else {
    ini_set('session.save_handler', 'redis');
    ini_set('session.save_path', 'tcp://127.0.0.1:' . getenv('REDIS_PORT') . "?prefix=$prefix");
}
session_start();

if (isset($_REQUEST['slow'])) {
    file_get_contents(getenv('GATE'));
}
$route = parse_url($_SERVER['REQUEST_URI'], PHP_URL_PATH);
$way = $_POST['way'] ?? '';

if ($route === '/logout') {
    match ($way) {
        'unset' => $_SESSION = array_diff_key($_SESSION, ['user_id' => 0]),
        'clear' => session_unset(),
        'cookie' => setcookie(session_name(), '', 1, '/') && session_destroy(),
        '' => session_destroy(),
    };
    if ($_POST['word'] ?? '') {
        $_SESSION['message'] = $_POST['word'];
    }
    echo 'goodbye';
} elseif ($route === '/page') {
    echo $_SESSION['user_id'] ?? '', ';', $_SESSION['cart'] ?? '', ';', $_SESSION['message'] ?? '', $_SESSION ? '' : ';empty';
    unset($_SESSION['message']);
} elseif ($route === '/note') {
    if ($way === 'regenerate') {
        session_regenerate_id(true);
    } elseif ($way === 'reopen') {
        $_SESSION['visits'] = 0;
        session_write_close();
        session_start();
    }
    $_SESSION[$_POST['name']] = ($_POST['name'] === 'cart' ? $_SESSION['cart'] ?? '' : '') . $_POST['word'];
    echo 'noted';
} elseif ($route === '/switch') {
    $_SESSION['user_id'] = (int) $_POST['user'];
    echo 'switched';
} elseif ($route === '/impersonate') {
    session_regenerate_id(true);
    $_SESSION['impersonator_id'] = $_SESSION['user_id'];
    $_SESSION['user_id'] = (int) $_POST['user'];
    echo 'switched';
} elseif ($route === '/return' && isset($_SESSION['impersonator_id'])) {
    session_regenerate_id(true);
    $_SESSION['user_id'] = $_SESSION['impersonator_id'];
    unset($_SESSION['impersonator_id']);
    echo 'switched';
} elseif ($route === '/renew') {
    session_regenerate_id(true);
    echo 'renewed';
} elseif (($_POST['password'] ?? '') === 'secret') {
    if ($way === '') {
        session_regenerate_id(true);
    }
    $_SESSION = ['user_id' => (int) $_POST['user'], 'visits' => 0] + ($way === 'keep' ? $_SESSION : []);
    echo 'welcome';
} elseif (isset($_SESSION['user_id'])) {
    echo $_SESSION['user_id'], ' ', ++$_SESSION['visits'];
} else {
    echo 'please log in';
}
