<?php

use Symfony\Component\HttpFoundation\Request;

require 'Symfony/Bundle/FrameworkBundle/autoload.php';
require 'Symfony/Bundle/SecurityBundle/autoload.php';
require __DIR__ . '/Kernel.php';

$kernel = new App\Kernel('prod', false);
$request = Request::createFromGlobals();
$kernel->terminate($request, $kernel->handle($request)->send());
