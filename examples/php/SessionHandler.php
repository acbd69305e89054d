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
 * Holdfast keeps a page's lock for as long as the page's connection lasts. The keys and the lock are those of
 * phpredis's own handler, so both can serve the same users. Any failure of the store is logged, throws a
 * RedisException, and leaves the session's cookie alone. See docs/guide/frameworks.md#php in Holdfast's source.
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
    private const MIN_RETRY_SECONDS = 0.02;
    private const MAX_RETRY_SECONDS = 0.25;
    private const NO_EXPIRY = -1;
    private const RESERVE_BYTES = 65_536;

    /** A page that has held its session for this long checks the store before its output begins. */
    private const SLOW_PAGE_SECONDS = 0.1;

    /** Whether this page has opened a session with any instance of the class. */
    private static bool $isUsed = false;

    private ?Redis $redis = null;

    /** The value of this page's locks. Each connection has its own, because its end deletes the locks with that value. */
    private string $token = '';

    /** Memory that is freed when the page ends, so that the handler can still run if the page has used up all else. */
    private string $reserve = '';

    /** The first failure since open(). Later calls throw it again instead of waiting for the store once more. */
    private ?RedisException $failure = null;

    /**
     * The sessions that this page has locked, by their keys. Each has these properties:
     *
     * - data: what was read, or null if the session did not exist.
     * - isOpen: whether it is PHP's session, and not one whose id was only validated or that the application has read.
     * - isDeleted: whether it was deleted while the page waited for the lock, so that a save must not bring it back.
     * - expiresAt: the earliest time at which it may expire, by the clock of seconds().
     *
     * @var array<string, object{data: ?string, isOpen: bool, isDeleted: bool, expiresAt: float}>
     */
    private array $locked = [];

    /** When the page last took a lock, by the clock of seconds(). */
    private float $lockedAt = 0;

    /**
     * @param string $host A host name, an IP address, or the path of a Unix socket.
     * @param string|list<string>|null $auth The password, or the user and the password. An agent needs neither.
     * @param float $timeout The seconds to wait for a connection, and for each reply.
     * @param int $lockSeconds How long a lock lasts if nobody renews it, as on Redis or after the death of the agent.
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
        if ($this->locked === [] || session_status() !== PHP_SESSION_ACTIVE) {
            return;
        }
        try {
            if (self::hasPageEnded()) {
                ob_start(); // Any output of __sleep() would send the headers twice.
                session_write_close();
            } elseif (self::seconds() > $this->lockedAt + self::SLOW_PAGE_SECONDS) {
                $this->ask(fn (Redis $redis) => $redis->exists($this->prefix . session_id() . '_LOCK'));
            }
        } catch (RedisException) {
            self::failPage();
        } catch (Throwable $error) {
            self::log("The session was not saved: {$error->getMessage()}");
            $this->releaseAbandoned();
        }
    }

    /** Keeps the locks, because session_reset() opens the session again without closing it. */
    public function open(string $path, string $name): bool
    {
        self::$isUsed = true;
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
        if (self::namesLock($id)) {
            return false;
        }
        try {
            $session = $this->lock($this->prefix . $id);
        } catch (RedisException) {
            return true; // PHP would replace the cookie after an exception here, so read() throws it instead.
        }
        return $session->data !== null || $session->isOpen;
    }

    public function read(string $id): string|false
    {
        if (self::namesLock($id)) {
            return false;
        }
        $key = $this->prefix . $id;
        $session = $this->lock($key);
        if (session_status() === PHP_SESSION_ACTIVE && session_id() === $id) {
            $session->isOpen = true;
            $this->release(array_diff_key($this->locked, [$key => true])); // Other pages may have the rejected id too.
        }
        return $session->data ?? '';
    }

    public function write(string $id, string $data): bool
    {
        $key = $this->prefix . $id;
        return self::orFailPage(function () use ($key, $data): void {
            // A session that is missing before it could expire has been deleted, and stays so, as a deleted file does.
            $mustExist = self::seconds() + $this->timeout < $this->lock($key)->expiresAt;
            $this->change($key, $mustExist ? [...$this->saving($data), 'XX'] : $this->saving($data));
        });
    }

    public function updateTimestamp(string $id, string $data): bool
    {
        $key = $this->prefix . $id;
        return self::orFailPage(function () use ($key): void {
            $command = $this->lock($key)->data === null ? $this->saving('') : ['EXPIRE', $this->lifetime()];
            $this->unlock($key, $command); // A page without changes loses nothing if its lock has expired.
        });
    }

    /** Deletes a session under its lock, so that no other page is about to save it again. */
    public function destroy(string $id): bool
    {
        $this->change($this->prefix . $id, ['DEL']);
        return true;
    }

    public function close(): bool
    {
        $this->release($this->locked);
        return true;
    }

    public function gc(int $max_lifetime): int
    {
        return 0; // The store deletes expired sessions itself.
    }

    private function shutDown(): void
    {
        $this->reserve = '';
        if ($this->locked !== [] && str_starts_with(error_get_last()['message'] ?? '', 'Allowed memory size')) {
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
        if (session_status() === PHP_SESSION_ACTIVE) {
            return;
        }
        try {
            foreach ($this->locked as $key => $session) {
                if ($session->isOpen && session_id() === '') {
                    $this->unlock((string) $key, ['DEL']);
                }
            }
            $this->close();
        } catch (RedisException) {
            // The failure is in the log, and the application's shutdown functions must still run.
        }
    }

    /**
     * Waits for the lock of a session, unless this page holds it, and returns the session's entry in $locked. If it is
     * deleted meanwhile, as by a login's new id, the page gets its last data, like a page that waits for a file.
     */
    private function lock(string $key): object
    {
        if (isset($this->locked[$key])) {
            return $this->locked[$key];
        }
        $options = ['NX', 'EX' => $this->lockSeconds];
        $began = self::seconds();
        $checkAt = $began + $this->lockSeconds;
        $lastData = null;
        while (true) {
            $askedAt = self::seconds();
            $replies = $this->ask(fn (Redis $redis) => $this->holding(
                $redis,
                [...$this->openLocks(), "{$key}_LOCK"],
                fn () => $redis->set("{$key}_LOCK", $this->token, $options)->get($key)->pttl($key)
            ));
            if (count($replies) === 1) {
                $this->redis = null; // The page cannot tell whether it has got the lock, which ends with the connection.
                continue;
            }
            [$isLocked, $data, $ttl] = $replies;
            $lastData = $data === false ? $lastData : $data;
            if ($isLocked) {
                break;
            }
            if (self::seconds() > $checkAt) {
                $this->requireExpiry("{$key}_LOCK");
                $checkAt += $this->lockSeconds;
            }
            self::backOff(self::seconds() - $began);
        }
        $this->lockedAt = self::seconds();
        $this->locked[$key] = (object) [
            'data' => $lastData,
            'isOpen' => false,
            'isDeleted' => $data === false && $lastData !== null,
            'expiresAt' => $askedAt + $ttl / 1000,
        ];
        return $this->locked[$key];
    }

    /**
     * Returns the keys of the locks that this page has on PHP's session.
     *
     * @return list<string>
     */
    private function openLocks(): array
    {
        $open = array_filter($this->locked, fn (object $session): bool => $session->isOpen);
        return array_map(fn (int|string $key): string => "{$key}_LOCK", array_keys($open));
    }

    /**
     * Sends the commands that $queue calls in one round trip, and returns their replies. They follow a HOLDLOCKS, from
     * which on Holdfast renews these locks and no others, and deletes them if the connection ends. Redis lacks it.
     * If phpredis 5 has had to reconnect first, it returns only the last reply.
     *
     * @param list<string> $locks
     * @return list<mixed>|false
     */
    private function holding(Redis $redis, array $locks, Closure $queue): array|false
    {
        $redis->pipeline()->rawCommand('HOLDLOCKS', $this->token, $this->lockSeconds, ...$locks);
        $queue();
        $replies = $redis->exec();
        if (preg_match('/^ERR unknown command .HOLDLOCKS/', $redis->getLastError() ?? '')) {
            $redis->clearLastError();
        }
        if ($replies === false) {
            return false;
        }
        return is_array($replies) ? array_slice($replies, 1) : [$replies];
    }

    /** Sleeps for a tenth of the time that the page has waited for a lock, because each attempt is a write. */
    private static function backOff(float $waited): void
    {
        $seconds = min(max($waited / 10, self::MIN_RETRY_SECONDS), self::MAX_RETRY_SECONDS);
        usleep((int) ($seconds * 1e6));
    }

    /** Fails if a lock could last forever, as those of phpredis's handler can without redis.session.lock_expire. */
    private function requireExpiry(string $lock): void
    {
        if ($this->ask(fn (Redis $redis) => $redis->pttl($lock)) === self::NO_EXPIRY) {
            throw $this->fail(new RedisException('Another handler has locked the session without an expiry.'));
        }
    }

    /**
     * Saves or deletes a session, and unlocks it. If the lock has expired, the page takes it again, and saves only if
     * no other page has changed the session meanwhile.
     *
     * @param list<string> $command As for unlock().
     */
    private function change(string $key, array $command): void
    {
        $loaded = $this->lock($key)->data;
        if ($this->unlock($key, $command)) {
            return;
        }
        $session = $this->lock($key);
        $isUnchanged = !$session->isDeleted && $session->data === $loaded;
        if (($isUnchanged || $command === ['DEL']) && $this->unlock($key, $command)) {
            return;
        }
        $this->close();
        $cause = 'the page has lost its lock, and the session was changed or deleted meanwhile';
        throw $this->fail(new RedisException("The session was not saved, because $cause."));
    }

    /**
     * Unlocks sessions without saving their data.
     *
     * @param array<string, object> $sessions Entries of $locked.
     */
    private function release(array $sessions): void
    {
        foreach ($sessions as $key => $session) {
            $isNew = $session->isOpen && $session->data === null; // Strict mode would reject its id unless it exists.
            $this->unlock((string) $key, $isNew ? $this->saving('') : []);
        }
    }

    /**
     * Runs a command on a locked session and unlocks it. A deleted session only gets unlocked. Returns false if the
     * command has not run because the lock has expired.
     *
     * @param list<string> $command Its name and its arguments after the key, or nothing.
     */
    private function unlock(string $key, array $command): bool
    {
        $isDeleted = $this->locked[$key]->isDeleted;
        unset($this->locked[$key]);
        $arguments = array_merge(["{$key}_LOCK", $key, $this->token], $isDeleted ? [] : $command);
        $reply = $this->ask(function (Redis $redis) use ($arguments): mixed {
            $run = fn () => $redis->evalSha(sha1(self::UNLOCK), $arguments, 2);
            $replies = $this->holding($redis, $this->openLocks(), $run);
            if (!str_starts_with($redis->getLastError() ?? '', 'NOSCRIPT')) {
                return $replies[0] ?? false;
            }
            $redis->clearLastError();
            return $redis->eval(self::UNLOCK, $arguments, 2);
        });
        return $isDeleted || $reply !== self::LOCK_EXPIRED;
    }

    /**
     * Returns the command that stores a session.
     *
     * @return list<string>
     */
    private function saving(string $data): array
    {
        return ['SET', $data, 'EX', $this->lifetime()];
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
        $this->token = bin2hex(random_bytes(16));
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
        $this->locked = [];
        return $failure;
    }

    /** Runs a save. The page has usually ended by then, so that an exception alone would not change its response. */
    private static function orFailPage(Closure $save): bool
    {
        try {
            $save();
            return true;
        } catch (RedisException $failure) {
            self::failPage();
            throw $failure;
        }
    }

    /** Sets the status 500 unless it is too late, and withdraws the page's cookies, which may need the lost data. */
    private static function failPage(): void
    {
        if (!headers_sent()) {
            header_remove('Set-Cookie');
            header('Cache-Control: no-store', true, 500); // http_response_code() would not replace a status line.
        }
    }

    /**
     * Reports whether PHP has called beforeHeaders() as it sends the last output buffer, after all of the page's code.
     * The only other output that has no caller is a displayed error.
     */
    private static function hasPageEnded(): bool
    {
        $frames = debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, 3);
        $hasCaller = count($frames) > 2 || isset($frames[1]['file']);
        $hidesErrors = in_array(strtolower((string) ini_get('display_errors')), ['', '0', 'off', 'no', 'false'], true);
        return !$hasCaller && $hidesErrors && ob_get_level() === 0;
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
