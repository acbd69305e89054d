<?php

declare(strict_types=1);

namespace Holdfast;

use Closure;
use LogicException;
use Redis;
use RedisException;
use Throwable;

/**
 * Stores PHP's sessions in Holdfast or Redis, with two round trips for a page: one locks and reads the session, and the
 * other saves and unlocks it. While the store works, an application behaves as it does with PHP's file handler.
 *
 * The keys and the lock are those of phpredis's own handler, so both can serve the same users. Any failure of the store
 * is logged, throws a RedisException, and leaves the session's cookie alone. See docs/guide/frameworks.md#php in
 * Holdfast's source.
 */
final class SessionHandler implements
    \SessionHandlerInterface,
    \SessionIdInterface,
    \SessionUpdateTimestampHandlerInterface
{
    /**
     * Runs the command in ARGV[2] and later arguments on the session, if there is one, and then deletes the lock, even
     * if the command has failed. Does nothing and returns -1 unless the lock holds the token in ARGV[1]. It never
     * returns nil, which phpredis would report in the same way as a failed send.
     */
    private const UNLOCK = <<<'LUA'
        if redis.call('GET', KEYS[1]) ~= ARGV[1] then return -1 end
        local reply = ARGV[2] and redis.pcall(ARGV[2], KEYS[2], unpack(ARGV, 3))
        redis.call('DEL', KEYS[1])
        return reply or 0
        LUA;
    private const LOCK_EXPIRED = -1;
    private const LOCK_RETRY_MICROSECONDS = 20_000;
    private const NO_EXPIRY = -1;
    private const RESERVE_BYTES = 65_536;

    /** A page that has held its session for this long checks the store before its output begins. */
    private const SLOW_PAGE_SECONDS = 0.1;

    /** Whether this page has opened a session with any instance of the class. */
    private static bool $isUsed = false;

    private ?Redis $redis = null;
    private string $token;

    /** Memory that is freed when the page ends, so that the handler can still run if the page has used up all else. */
    private string $reserve = '';

    /** The first failure since open(). Later calls throw it again instead of waiting for the store once more. */
    private ?RedisException $failure = null;

    /** The id that create_sid() has returned last, until PHP reads its session. */
    private ?string $unusedId = null;

    /** The id of the session that this page has locked, or null. The next four properties describe that session. */
    private ?string $id = null;

    /** The session's data as it was read, or null if it did not exist. */
    private ?string $data = null;

    /** Whether PHP has read the session, and not only validated its id. */
    private bool $isRead = false;

    /** Whether the session has been deleted since this page asked for it, so that a save must not bring it back. */
    private bool $isDeleted = false;

    /** When the session was locked, by the clock of seconds(). */
    private float $lockedAt = 0;

    /**
     * @param string $host A host name, an IP address, or the path of a Unix socket.
     * @param string|list<string>|null $auth The password, or the user and the password. An agent needs neither.
     * @param float $timeout The seconds to wait for a connection, and for each reply.
     * @param int $lockSeconds How long a page may keep other pages from its session.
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

    /**
     * Makes this the handler of the page's sessions, without starting one or connecting to the store. If the page then
     * uses another handler, that is logged.
     *
     * @throws LogicException If PHP's configuration forbids this handler.
     */
    public function register(): void
    {
        // Without false, PHP would save the session before destructors and output callbacks have run.
        $isSet = session_set_save_handler($this, false);
        if ($isSet && session_module_name() !== 'user') {
            throw new LogicException('php_admin_value[session.save_handler] keeps Holdfast\'s handler from working.');
        }
        $this->reserve = str_repeat(' ', self::RESERVE_BYTES);
        register_shutdown_function(fn () => $this->shutDown());
    }

    /**
     * A callback for header_register_callback(), which gives a page the status 500 if its session cannot be saved. PHP
     * would otherwise find that out only after it has sent the page.
     */
    public function beforeHeaders(): void
    {
        if ($this->id === null || session_status() !== PHP_SESSION_ACTIVE) {
            return;
        }
        // Apart from displayed errors, the only output without a caller is that of the buffers, after the page's end.
        $callers = debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, 2);
        $hasCaller = count($callers) > 1 || isset($callers[0]['file']);
        $hasEnded = !$hasCaller && ob_get_level() === 0 && !ini_get('display_errors');
        try {
            if ($hasEnded) {
                ob_start(); // Any output of __sleep() would send the headers twice.
                session_write_close();
            } elseif (self::seconds() > $this->lockedAt + self::SLOW_PAGE_SECONDS) {
                $this->ask(fn (Redis $redis) => $redis->exists("$this->prefix{$this->id}_LOCK"));
            }
        } catch (RedisException) {
            self::failPage();
        } catch (Throwable $error) {
            self::log("The session was not saved: {$error->getMessage()}");
            $this->releaseAbandoned();
        }
    }

    /** Keeps the lock, because session_reset() opens the session again without closing it. */
    public function open(string $path, string $name): bool
    {
        self::$isUsed = true;
        $this->failure = null;
        return true;
    }

    // phpcs:ignore PSR1.Methods.CamelCapsMethodName -- PHP has chosen this name.
    public function create_sid(): string
    {
        $this->unusedId = (string) session_create_id();
        return $this->unusedId;
    }

    public function validateId(string $id): bool
    {
        if ($id === $this->unusedId || self::namesLock($id)) {
            return false;
        }
        try {
            $this->lock($id);
        } catch (RedisException) {
            return true; // PHP would replace the cookie after an exception here, so read() throws it instead.
        }
        return $this->data !== null || $this->isRead;
    }

    public function read(string $id): string|false
    {
        if (self::namesLock($id)) {
            return false;
        }
        $this->lock($id);
        $this->isRead = true;
        $this->unusedId = null;
        return $this->data ?? '';
    }

    public function write(string $id, string $data): bool
    {
        $loaded = $this->data;
        try {
            if ($this->unlock($id, 'SETEX', $this->lifetime(), $data)) {
                return true;
            }
            // The lock has expired, which does no harm unless another page has changed the session since.
            $this->lock($id);
            if ($this->data === $loaded && $this->unlock($id, 'SETEX', $this->lifetime(), $data)) {
                return true;
            }
            $this->close();
            $cause = "its lock expired after $this->lockSeconds s, and it was changed or deleted meanwhile";
            throw $this->fail(new RedisException("The session was not saved, because $cause."));
        } catch (RedisException $failure) {
            self::failPage();
            throw $failure;
        }
    }

    public function updateTimestamp(string $id, string $data): bool
    {
        try {
            $this->unlock($id, ...$this->data === null ? $this->creation() : ['EXPIRE', $this->lifetime()]);
            return true; // A page without changes loses nothing if its lock has expired.
        } catch (RedisException $failure) {
            self::failPage();
            throw $failure;
        }
    }

    public function destroy(string $id): bool
    {
        $this->ask(fn (Redis $redis) => $redis->del($this->prefix . $id));
        $this->isDeleted = $this->isDeleted || $id === $this->id;
        return true;
    }

    public function close(): bool
    {
        if ($this->id !== null) {
            $this->unlock($this->id, ...$this->isRead && $this->data === null ? $this->creation() : []);
        }
        return true;
    }

    public function gc(int $max_lifetime): int
    {
        return 0; // The store deletes expired sessions itself.
    }

    private function shutDown(): void
    {
        $this->reserve = '';
        if ($this->id !== null && str_starts_with(error_get_last()['message'] ?? '', 'Allowed memory size')) {
            ini_set('memory_limit', '-1'); // PHP saves the session of a page that has run out of memory too.
        }
        if (!self::$isUsed && defined('SID')) { // PHP defines that constant when a session starts.
            self::log('This handler is not in force: the page has started its session with another one.');
        }
        $this->releaseAbandoned();
    }

    /**
     * Unlocks a session whose encoding or decoding has thrown an exception, during which PHP calls no handler. PHP
     * forgets the id of a session that it cannot decode, and means to delete it, or every later page would fail too.
     */
    private function releaseAbandoned(): void
    {
        if ($this->id === null || session_status() === PHP_SESSION_ACTIVE) {
            return;
        }
        try {
            session_id() === '' ? $this->unlock($this->id, 'DEL') : $this->close();
        } catch (RedisException) {
            // The failure is in the log, and the application's shutdown functions must still run.
        }
    }

    /**
     * Waits for the lock of a session, unless this page holds it, and reads the session. If it is deleted meanwhile,
     * as by a login's new id, the page gets its last data and saves nothing, like a page that waits for a deleted file.
     */
    private function lock(string $id): void
    {
        if ($id === $this->id) {
            return;
        }
        $this->close();
        $key = $this->prefix . $id;
        $options = ['NX', 'EX' => $this->lockSeconds];
        $checkAt = self::seconds() + $this->lockSeconds;
        $lastData = null;
        while (true) {
            [$isLocked, $data] = $this->ask(
                fn (Redis $redis) => $redis->pipeline()->set("{$key}_LOCK", $this->token, $options)->get($key)->exec()
            );
            $lastData = $data === false ? $lastData : $data;
            if ($isLocked) {
                break;
            }
            if (self::seconds() > $checkAt) {
                $this->requireExpiry("{$key}_LOCK");
                $checkAt += $this->lockSeconds;
            }
            usleep(self::LOCK_RETRY_MICROSECONDS);
        }
        $this->id = $id;
        $this->data = $lastData;
        $this->isDeleted = $data === false && $lastData !== null;
        $this->lockedAt = self::seconds();
    }

    /** Fails if a lock could last forever, as those of phpredis's handler can without redis.session.lock_expire. */
    private function requireExpiry(string $lock): void
    {
        if ($this->ask(fn (Redis $redis) => $redis->pttl($lock)) === self::NO_EXPIRY) {
            throw $this->fail(new RedisException('Another handler has locked the session without an expiry.'));
        }
    }

    /** Runs a command on a session and unlocks it. Does neither and returns false if the lock has expired. */
    private function unlock(string $id, string ...$command): bool
    {
        $key = $this->prefix . $id;
        $arguments = ["{$key}_LOCK", $key, $this->token, ...$this->isDeleted ? [] : $command];
        $isDeleted = $this->isDeleted;
        $this->forgetSession();
        $reply = $this->ask(function (Redis $redis) use ($arguments): mixed {
            $reply = $redis->evalSha(sha1(self::UNLOCK), $arguments, 2);
            if (!str_starts_with($redis->getLastError() ?? '', 'NOSCRIPT')) {
                return $reply;
            }
            $redis->clearLastError();
            return $redis->eval(self::UNLOCK, $arguments, 2);
        });
        return $isDeleted || $reply !== self::LOCK_EXPIRED;
    }

    private function forgetSession(): void
    {
        $this->id = null;
        $this->data = null;
        $this->isRead = false;
        $this->isDeleted = false;
    }

    /**
     * Returns the command that stores an empty session. A new session has to exist, or strict mode would reject its id.
     *
     * @return list<string>
     */
    private function creation(): array
    {
        return ['SETEX', $this->lifetime(), ''];
    }

    /** Returns the TTL of a session in seconds. As in phpredis, an invalid setting stands for PHP's default. */
    private function lifetime(): string
    {
        $seconds = (int) ini_get('session.gc_maxlifetime');
        return (string) ($seconds > 0 ? min($seconds, 2 ** 31 - 1) : 1440);
    }

    /** Calls $commands with the connection, and returns their reply, which must not be nil. */
    private function ask(Closure $commands): mixed
    {
        if ($this->failure !== null) {
            throw $this->failure;
        }
        // phpredis also reports some failures as notices, which the application could display or turn into exceptions.
        set_error_handler(fn () => true, E_NOTICE | E_WARNING);
        try {
            $this->redis ??= $this->connect();
            return self::checked($this->redis, $commands($this->redis));
        } catch (RedisException $failure) {
            throw $this->fail($failure);
        } finally {
            restore_error_handler();
        }
    }

    private function connect(): Redis
    {
        $redis = new Redis();
        $port = str_starts_with($this->host, '/') ? -1 : $this->port;
        self::checked($redis, $redis->connect($this->host, $port, $this->timeout, null, 0, $this->timeout));
        if ($this->auth !== null) {
            self::checked($redis, $redis->auth($this->auth));
        }
        if ($this->database !== 0) {
            self::checked($redis, $redis->select($this->database));
        }
        return $redis;
    }

    /** Returns a reply, or throws where phpredis only returns false: for the code ERR, and for a failed send. */
    private static function checked(Redis $redis, mixed $reply): mixed
    {
        $error = $redis->getLastError() ?? ($reply === false ? 'The connection to the store has failed.' : null);
        return $error === null ? $reply : throw new RedisException($error);
    }

    /** Logs a failure, because the application may catch it, and drops the connection, on which a reply may follow. */
    private function fail(RedisException $failure): RedisException
    {
        self::log($failure->getMessage());
        $this->redis = null;
        $this->failure = $failure;
        $this->forgetSession();
        return $failure;
    }

    /** Sets the status 500 unless it is too late, and withdraws any new cookie, whose session was not saved. */
    private static function failPage(): void
    {
        if (!headers_sent()) {
            header_remove('Set-Cookie');
            header('Cache-Control: no-store', true, 500); // http_response_code() would not replace a status line.
        }
    }

    /** Reports whether an id, which a browser may choose, would have the key of another session's lock. */
    private static function namesLock(string $id): bool
    {
        return str_ends_with($id, '_LOCK');
    }

    private static function log(string $message): void
    {
        error_log(self::class . ": $message");
    }

    private static function seconds(): float
    {
        return hrtime(true) / 1e9;
    }
}
