<?php

// The settings of Laravel's skeleton, with SESSION_DRIVER=redis and a second guard. With $OLDER_SETTINGS, the
// prefixes and the serializer are those that an application keeps from Laravel 11.

$older = (bool) getenv('OLDER_SETTINGS');

return [
    'app' => [
        'debug' => true,
        'key' => str_repeat('k', 32),
        'cipher' => 'AES-256-CBC',
        'providers' => [
            Illuminate\Auth\AuthServiceProvider::class,
            Illuminate\Cache\CacheServiceProvider::class,
            Illuminate\Cookie\CookieServiceProvider::class,
            Illuminate\Encryption\EncryptionServiceProvider::class,
            Illuminate\Filesystem\FilesystemServiceProvider::class,
            Illuminate\Redis\RedisServiceProvider::class,
            Illuminate\Session\SessionServiceProvider::class,
            Illuminate\View\ViewServiceProvider::class,
            App\AppServiceProvider::class,
        ],
    ],
    'auth' => [
        'defaults' => ['guard' => 'web'],
        'guards' => [
            'web' => ['driver' => 'session', 'provider' => 'users'],
            'admin' => ['driver' => 'session', 'provider' => 'admins'],
        ],
        'providers' => ['users' => ['driver' => 'anybody'], 'admins' => ['driver' => 'anybody']],
    ],
    'cache' => [
        'prefix' => $older ? 'laravel_cache_' : 'laravel-cache-',
        'serializable_classes' => false,
        'stores' => ['redis' => ['driver' => 'redis']],
    ],
    'database' => ['redis' => [
        'client' => 'phpredis',
        'options' => ['prefix' => getenv('KEY_PREFIX') ?: ($older ? 'laravel_database_' : 'laravel-database-')],
        'default' => ['host' => '127.0.0.1', 'port' => getenv('REDIS_PORT')],
    ]],
    'logging' => ['default' => 'errorlog', 'channels' => ['errorlog' => ['driver' => 'errorlog']]],
    'session' => [
        'driver' => 'redis',
        'serialization' => $older ? 'php' : 'json',
        'lifetime' => 120,
        'expire_on_close' => false,
        'lottery' => [2, 100],
        'cookie' => 'laravel_session',
        'path' => '/',
        'domain' => null,
        'secure' => false,
    ],
    'view' => ['paths' => [], 'compiled' => sys_get_temp_dir()],
];
