<?php

// A login with Laravel's sessions, and its cache.

use Illuminate\Foundation;
use Illuminate\Http\Request;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Route;

require 'Illuminate/autoload.php';
require __DIR__ . '/StrictSessionHandler.php';

$_ENV['APP_CONFIG_CACHE'] = 'config.php';
$_ENV['APP_PACKAGES_CACHE'] = 'packages.php';
$_ENV['APP_SERVICES_CACHE'] = 'services.php';
$app = new Foundation\Application(__DIR__);
$app->singleton(Illuminate\Contracts\Debug\ExceptionHandler::class, Foundation\Exceptions\Handler::class);
$request = Request::capture();
$app->instance('request', $request);
$kernel = $app->make(Foundation\Http\Kernel::class);
$kernel->bootstrap();

app('session')->extend('redis', fn ($app) => new \App\StrictSessionHandler($app));

$run = fn (?string $steps) => implode(array_map(fn (string $step) => match ($step) {
    'read' => session('note'),
    'write' => session()->put('note', session('note') . 'x'),
    'cookie' => setcookie('theme', 'dark'),
    'large' => str_repeat('.', 300_000),
    'throw' => throw new RuntimeException($step),
    'database' => throw new PDOException($step),
    'redis' => var_export(app('redis')->setex('own', 0, 'x'), true), // The store refuses this TTL.
    '' => '',
}, explode(',', $steps ?? '')));

Route::middleware(Illuminate\Session\Middleware\StartSession::class)->group(function () use ($run) {
    $user = 'login_web_' . sha1(Illuminate\Auth\SessionGuard::class); // The guard keeps its user under this name.
    Route::post('/', function () use ($user) {
        session()->regenerate();
        session()->put($user, request('user'));
        return 'welcome';
    });
    Route::get('/', fn () => session($user) ? session($user) . ' ' . session()->increment('visits') : 'please log in');
    Route::post('/logout', function () {
        session()->invalidate();
        return 'goodbye';
    });
    Route::post('/unset', function () use ($user) {
        session()->forget($user);
        return 'goodbye';
    });
    Route::get('/cached', fn () => Cache::rememberForever('word', fn () => request('word')));
    Route::get('/clear', fn () => Cache::flush() ? 'cleared' : 'refused');
    Route::get('/act', function () use ($run) {
        $text = $run(request('before'));
        if (!request('after')) {
            return new Illuminate\Http\Response($text, request('status'));
        }
        return new Symfony\Component\HttpFoundation\StreamedResponse(function () use ($run, $text) {
            echo $text;
            flush();
            echo $run(request('after'));
        }, request('status'));
    });
});

$kernel->terminate($request, $kernel->handle($request)->send());
