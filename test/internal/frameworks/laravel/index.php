<?php

// A login with Laravel's sessions, and its cache.

use Illuminate\Foundation;
use Illuminate\Http\Request;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Route;

require 'Illuminate/autoload.php';

$_ENV['APP_CONFIG_CACHE'] = 'config.php';
$_ENV['APP_PACKAGES_CACHE'] = 'packages.php';
$_ENV['APP_SERVICES_CACHE'] = 'services.php';
$app = new Foundation\Application(__DIR__);
$app->singleton(Illuminate\Contracts\Debug\ExceptionHandler::class, Foundation\Exceptions\Handler::class);
$request = Request::capture();
$app->instance('request', $request);
$kernel = $app->make(Foundation\Http\Kernel::class);
$kernel->bootstrap();

app('redis')->enableEvents();
app('events')->listen(function (\Illuminate\Redis\Events\CommandExecuted $event) {
    $error = $event->connection->client()->getLastError();
    $event->connection->client()->clearLastError();
    if (str_starts_with($error ?? '', 'ERR') && in_array($event->command, ['get', 'setex', 'del'])) {
        throw new \RedisException($error);
    }
});

Route::middleware(Illuminate\Session\Middleware\StartSession::class)->group(function () {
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
});

$kernel->terminate($request, $kernel->handle($request)->send());
