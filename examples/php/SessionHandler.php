<?php

declare(strict_types=1);

namespace Holdfast;

use Closure;
use Redis;
use RedisException;

/**
 * Stores PHP's sessions in Holdfast or Redis, with two round trips for a page: one locks and reads the session, and the
 * other saves and unlocks it.
 *
 * The keys and the lock are those of phpredis's own handler, so both can serve the same users. Any failure of the store
 * throws a RedisException, and leaves the session's cookie alone. See docs/guide/frameworks.md#php in Holdfast's source.
 */
final class SessionHandler implements
    \SessionHandlerInterface,
    \SessionIdInterface,
    \SessionUpdateTimestampHandlerInterface
{
    /**
     * Runs the command in ARGV[2] and later arguments on the session, if there is one, and then deletes the lock, even
     * if the command has failed. Does nothing and returns -1 unless the lock holds the token in ARGV[1].
     */
    private const UNLOCK = <<<'LUA'
        if redis.call('GET', KEYS[1]) ~= ARGV[1] then return -1 end
        local reply = ARGV[2] and redis.pcall(ARGV[2], KEYS[2], unpack(ARGV, 3))
        redis.call('DEL', KEYS[1])
        return reply
        LUA;
    private const LOCK_EXPIRED = -1;
    private const LOCK_RETRY_MICROSECONDS = 20_000;

    private ?Redis $redis = null;
    private string $token;

    /** @var array<string, true> The keys of the sessions that this page has locked. */
    private array $locked = [];

    /** @var array<string, string|null> What was read from each since open(), or null if it does not exist. */
    private array $data = [];

    /** The first failure since open(). Later calls throw it again instead of waiting for the store once more. */
    private ?RedisException $failure = null;

    /**
     * @param string $host A host name, an IP address, or the path of a Unix socket.
     * @param string|list<string>|null $auth The password, or the user and the password. An agent needs neither.
     * @param float $timeout The seconds to wait for a connection, and for each reply.
     * @param int $lockSeconds How long a page may hold the lock, and how long another page waits for it.
     */
    public function __construct(
        private string $host = '127.0.0.1',
        private int $port = 6379,
        private string $prefix = 'PHPREDIS_SESSION:',
        private int $database = 0,
        #[\SensitiveParameter] private string|array|null $auth = null,
        private float $timeout = 12,
        private int $lockSeconds = 20,
    ) {
        if ($timeout <= 0 || $lockSeconds <= 0) {
            throw new \InvalidArgumentException('timeout and lockSeconds must be positive.');
        }
        $this->token = bin2hex(random_bytes(16));
    }

    /** Keeps the locks, because session_reset() opens the session again without closing it. */
    public function open(string $path, string $name): bool
    {
        $this->data = [];
        $this->failure = null;
        return true;
    }

    // phpcs:ignore PSR1.Methods.CamelCapsMethodName -- PHP has chosen this name.
    public function create_sid(): string
    {
        return (string) session_create_id();
    }

    public function validateId(string $id): bool
    {
        if (str_ends_with($id, '_LOCK')) {
            return false; // This cookie names the lock of another session.
        }
        try {
            return $this->lock($this->prefix . $id) !== null;
        } catch (RedisException) {
            return true; // PHP would replace the cookie after an exception here, so read() throws it instead.
        }
    }

    public function read(string $id): string
    {
        return $this->lock($this->prefix . $id) ?? '';
    }

    public function write(string $id, string $data): bool
    {
        $this->save($this->prefix . $id, 'SETEX', $this->lifetime(), $data);
        return true;
    }

    public function updateTimestamp(string $id, string $data): bool
    {
        if (!isset($this->data[$this->prefix . $id])) {
            return $this->write($id, $data); // A new session has to exist, or strict mode would reject its id.
        }
        $this->save($this->prefix . $id, 'EXPIRE', $this->lifetime());
        return true;
    }

    public function destroy(string $id): bool
    {
        $this->ask(fn (Redis $redis) => $redis->del($this->prefix . $id));
        return true;
    }

    public function close(): bool
    {
        foreach (array_keys($this->locked) as $key) {
            $this->unlock((string) $key);
        }
        return true;
    }

    public function gc(int $max_lifetime): int
    {
        return 0; // The store deletes expired sessions itself.
    }

    /** Waits for the lock of a session, unless this page holds it, and returns the data, or null if there is none. */
    private function lock(string $key): ?string
    {
        if (array_key_exists($key, $this->data)) {
            return $this->data[$key];
        }
        $options = ['NX', 'EX' => $this->lockSeconds];
        $deadline = hrtime(true) + $this->lockSeconds * 1e9;
        while (true) {
            $isLastTry = hrtime(true) > $deadline;
            [$isLocked, $data] = $this->ask(
                fn (Redis $redis) => $redis->pipeline()->set("{$key}_LOCK", $this->token, $options)->get($key)->exec()
            );
            if ($isLocked || isset($this->locked[$key])) {
                $this->locked[$key] = true;
                $this->data[$key] = $data === false ? null : $data;
                return $this->data[$key];
            }
            if ($isLastTry) {
                $this->failure = new RedisException("Other pages have locked the session for $this->lockSeconds s.");
                throw $this->failure;
            }
            usleep(self::LOCK_RETRY_MICROSECONDS);
        }
    }

    /**
     * Runs a command on a session and unlocks it. The page has usually ended by then, so a failure also sets the status,
     * and withdraws any new cookie, whose session was not saved.
     */
    private function save(string $key, string $command, string ...$arguments): void
    {
        try {
            $reply = $this->unlock($key, $command, ...$arguments);
            if ($reply === self::LOCK_EXPIRED && $command !== 'EXPIRE') { // A page without changes has lost nothing.
                throw new RedisException("The session was not saved, because the page took over $this->lockSeconds s.");
            }
        } catch (RedisException $failure) {
            if (!headers_sent()) {
                header_remove('Set-Cookie');
                header('Cache-Control: no-store', true, 500); // http_response_code() would not replace a status line.
            }
            throw $failure;
        }
    }

    private function unlock(string $key, string ...$command): mixed
    {
        unset($this->locked[$key], $this->data[$key]);
        $arguments = ["{$key}_LOCK", $key, $this->token, ...$command];
        return $this->ask(function (Redis $redis) use ($arguments): mixed {
            $reply = $redis->evalSha(sha1(self::UNLOCK), $arguments, 2);
            if (!str_starts_with($redis->getLastError() ?? '', 'NOSCRIPT')) {
                return $reply;
            }
            $redis->clearLastError();
            return $redis->eval(self::UNLOCK, $arguments, 2);
        });
    }

    /** Returns the TTL of a session in seconds. As in phpredis, an invalid setting stands for PHP's default. */
    private function lifetime(): string
    {
        $seconds = (int) ini_get('session.gc_maxlifetime');
        return (string) ($seconds > 0 ? min($seconds, 2 ** 31 - 1) : 1440);
    }

    /** Calls $commands with the connection. After a failure it drops the connection, on which a reply may follow. */
    private function ask(Closure $commands): mixed
    {
        if ($this->failure !== null) {
            throw $this->failure;
        }
        try {
            $this->redis ??= $this->connect();
            return self::checked($this->redis, $commands($this->redis));
        } catch (RedisException $failure) {
            $this->redis = null;
            $this->failure = $failure;
            throw $failure;
        }
    }

    private function connect(): Redis
    {
        $redis = new Redis();
        $port = str_starts_with($this->host, '/') ? -1 : $this->port;
        $redis->connect($this->host, $port, $this->timeout, null, 0, $this->timeout);
        if ($this->auth !== null) {
            self::checked($redis, $redis->auth($this->auth));
        }
        if ($this->database !== 0) {
            self::checked($redis, $redis->select($this->database));
        }
        return $redis;
    }

    /** Returns a reply, or throws the error that phpredis has only recorded, as it does for the code ERR. */
    private static function checked(Redis $redis, mixed $reply): mixed
    {
        $error = $redis->getLastError();
        return $error === null ? $reply : throw new RedisException($error);
    }
}
