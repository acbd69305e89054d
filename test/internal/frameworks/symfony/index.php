<?php

use Symfony\Component\HttpFoundation\Request;

require 'Symfony/Bundle/FrameworkBundle/autoload.php';
require 'Symfony/Bundle/SecurityBundle/autoload.php';
require 'Symfony/Component/Yaml/autoload.php';
require __DIR__ . '/Kernel.php';
require __DIR__ . '/SessionStore.php';

header_register_callback(fn () => header('X-Application: its own callback'));

$kernel = new App\Kernel('prod', false);
$request = Request::createFromGlobals();
$kernel->terminate($request, $kernel->handle($request)->send());
