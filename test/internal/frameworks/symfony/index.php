<?php

use Symfony\Component\HttpFoundation\Request;

require 'Symfony/Bundle/FrameworkBundle/autoload.php';
require 'Symfony/Bundle/SecurityBundle/autoload.php';
require 'Symfony/Component/Yaml/autoload.php';
if (Symfony\Component\HttpKernel\Kernel::MAJOR_VERSION > 5) {
    require 'Composer/InstalledVersions.php';
}
require __DIR__ . '/Kernel.php';
if (getenv('SET_XX')) {
    require __DIR__ . '/set_xx.php';
}
require __DIR__ . '/SessionStore.php';

header_register_callback(fn () => header('X-Application: its own callback'));

$kernel = new App\Kernel('prod', false);
$request = Request::createFromGlobals();
$kernel->terminate($request, $kernel->handle($request)->send());
