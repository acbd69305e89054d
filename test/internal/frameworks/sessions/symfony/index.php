<?php

use Symfony\Component\HttpFoundation\Request;

require 'Composer/InstalledVersions.php';
require 'Symfony/Bundle/FrameworkBundle/autoload.php';
require 'Symfony/Bundle/SecurityBundle/autoload.php';
require __DIR__ . '/Kernel.php';
if (getenv('SET_XX')) {
    require __DIR__ . '/../../symfony/set_xx.php';
}

$kernel = new App\Kernel('prod', false);
$request = Request::createFromGlobals();
$kernel->terminate($request, $kernel->handle($request)->send());
