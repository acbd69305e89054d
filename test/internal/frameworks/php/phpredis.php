<?php

// A login with the sessions of PHP, and phpredis's handler.

spl_autoload_register(fn () => require __DIR__ . '/Cart.php');

// phpcs:disable PSR1.Methods.CamelCapsMethodName -- PHP has chosen the name create_sid.
session_set_save_handler(new class extends SessionHandler {
    public function read($id): string|false
    {
        $deadline = time() + ini_get('redis.session.lock_expire');
        set_error_handler(function ($level, $message) use (&$warning) {
            $warning = $message;
        });
        try {
            do {
                $warning = '';
                $data = parent::read($id);
            } while (str_contains($warning, 'session lock') && time() <= $deadline);
        } finally {
            restore_error_handler();
        }
        return $warning ? throw new RuntimeException($warning) : $data;
    }

    public function create_sid(): string
    {
        return session_create_id();
    }
});
if (!session_start()) {
    throw new RuntimeException('The session store is unavailable.');
}

require __DIR__ . '/pages.php';
