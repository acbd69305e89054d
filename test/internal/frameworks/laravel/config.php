<?php

// What the application needs of the settings of Laravel's skeleton.

return [
    'app' => ['providers' => [
        Illuminate\Cache\CacheServiceProvider::class,
        Illuminate\Filesystem\FilesystemServiceProvider::class,
        Illuminate\Redis\RedisServiceProvider::class,
        Illuminate\Session\SessionServiceProvider::class,
        Illuminate\Translation\TranslationServiceProvider::class,
        Illuminate\View\ViewServiceProvider::class,
    ], 'locale' => 'en'],
    'cache' => [
        'default' => env('CACHE_STORE'),
        'prefix' => 'laravel-cache-',
        'serializable_classes' => false,
        'stores' => ['redis' => ['driver' => 'redis', 'connection' => 'cache']],
    ],
    'database' => ['redis' => [
        'client' => 'phpredis',
        'options' => ['prefix' => 'laravel-database-'],
        'default' => ['host' => '127.0.0.1', 'port' => 6379, 'database' => 0, 'read_timeout' => 12],
        'cache' => ['host' => '127.0.0.1', 'port' => 6379, 'database' => 1, 'read_timeout' => 12],
    ]],
    'logging' => ['default' => 'errorlog', 'channels' => ['errorlog' => ['driver' => 'errorlog']]],
    'session' => [
        'driver' => env('SESSION_DRIVER'),
        'serialization' => 'json',
        'lifetime' => 120,
        'expire_on_close' => false,
        'lottery' => [2, 100],
        'cookie' => 'laravel_session',
        'path' => '/',
        'domain' => null,
        'secure' => false,
    ],
    'view' => ['paths' => [], 'compiled' => __DIR__],
];
