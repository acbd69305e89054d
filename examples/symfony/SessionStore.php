<?php

declare(strict_types=1);

namespace App;

use Closure;
use RedisException;
use Symfony\Component\Cache\Adapter\RedisAdapter;
use Symfony\Component\HttpFoundation\Session\Storage\Handler\RedisSessionHandler;
use Symfony\Contracts\Service\ResetInterface;

/**
 * Symfony's handler for Redis, except that a failure of the store fails the request, and leaves the stored session and
 * its cookie alone. It needs phpredis. See docs/guide/frameworks.md#symfony in Holdfast's source.
 */
final class SessionStore extends RedisSessionHandler implements ResetInterface
{
    private object $client;
    private bool $failed = false;

    /** @param string $url What handler_id takes, including its parameters prefix and ttl. */
    public function __construct(string $url)
    {
        parse_str(parse_url($url, PHP_URL_QUERY) ?: '', $query);
        $this->client = RedisAdapter::createConnection($url, ['lazy' => true]);
        parent::__construct($this->client, array_intersect_key($query, ['prefix' => true, 'ttl' => true]));
    }

    /** Symfony calls this between the requests of a long-running worker. */
    public function reset(): void
    {
        $this->failed = false;
    }

    protected function doRead(string $id): string
    {
        return $this->orThrow(fn (): string => parent::doRead($id));
    }

    protected function doWrite(string $id, string $data): bool
    {
        return $this->orThrow(fn (): bool => parent::doWrite($id, $data));
    }

    protected function doDestroy(string $id): bool
    {
        return $this->orThrow(fn (): bool => parent::doDestroy($id));
    }

    /** Refuses all commands after a failure, because the error page would save the session without its user. */
    private function orThrow(Closure $command): string|bool
    {
        if ($this->failed) {
            throw new RedisException('The session store has already failed in this request.');
        }
        try {
            return $this->run($command);
        } catch (\Exception $failure) {
            $this->failed = true;
            header_register_callback(fn () => self::withholdSessionCookie());
            throw $failure;
        }
    }

    /** Also throws where phpredis only returns false, which Symfony takes for a session that does not exist. */
    private function run(Closure $command): string|bool
    {
        // The only trace of a failed send is a notice, or over TLS a warning.
        set_error_handler(fn (int $level, string $text): bool => throw new RedisException($text), E_NOTICE | E_WARNING);
        try {
            $this->client->clearLastError();
            $result = $command();
        } finally {
            restore_error_handler();
        }
        // That of a reply that begins with ERR is the client's last error.
        $error = $this->client->getLastError() ?? ($result === false ? 'The connection has failed.' : null);
        return $error ? throw new RedisException($error) : $result;
    }

    /** Removes the headers that would replace or delete the session's cookie, and keeps those of other cookies. */
    private static function withholdSessionCookie(): void
    {
        $cookies = preg_grep('/^Set-Cookie: (?!' . preg_quote(session_name(), '/') . '=)/i', headers_list());
        header_remove('Set-Cookie');
        foreach ($cookies as $cookie) {
            header($cookie, false);
        }
    }
}
