<?php

declare(strict_types=1);

namespace App;

use Closure;
use Illuminate\Contracts\Container\Container;
use Illuminate\Session\CacheBasedSessionHandler;
use Illuminate\Session\SessionManager;
use RedisException;

/**
 * Laravel's session handler for Redis, except that it also throws for the replies that begin with ERR, for which
 * phpredis only returns false. It needs phpredis. See docs/guide/frameworks.md#laravel in Holdfast's source.
 */
final class StrictSessionHandler extends CacheBasedSessionHandler
{
    public function __construct(Container $app)
    {
        // A new manager knows only Laravel's own drivers, and applies the application's settings to them.
        $stock = (new SessionManager($app))->driver('redis')->getHandler();
        parent::__construct($stock->cache, $stock->minutes);
    }

    public function read($sessionId): string
    {
        return $this->orThrow(fn (): string => (string) parent::read($sessionId));
    }

    public function write($sessionId, $data): bool
    {
        return $this->orThrow(fn (): bool => parent::write($sessionId, $data));
    }

    public function destroy($sessionId): bool
    {
        return $this->orThrow(fn (): bool => parent::destroy($sessionId));
    }

    private function orThrow(Closure $command): string|bool
    {
        $connection = $this->cache->getStore()->connection();
        $connection->client()->clearLastError();
        $result = $command();
        $error = $connection->client()->getLastError();
        return $error ? throw new RedisException($error) : $result;
    }
}
