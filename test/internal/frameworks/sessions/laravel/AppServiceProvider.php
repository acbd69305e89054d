<?php

namespace App;

use Illuminate\Support\ServiceProvider;

// With $SEPARATE_GUARDS, the guard admin has sessions of its own.
class AppServiceProvider extends ServiceProvider
{
    public function boot()
    {
        if (!getenv('SEPARATE_GUARDS')) {
            return;
        }
        if (request()->is('admin', 'admin/*')) {
            config([
                'cache.stores.admin' => ['driver' => 'redis', 'prefix' => 'admin'],
                'session.store' => 'admin',
                'session.cookie' => 'admin_session',
            ]);
        }
    }
}
