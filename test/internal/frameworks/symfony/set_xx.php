<?php

// Gives the installed Symfony the save of 6.4.53, 7.4.27 and 8.2, which Debian lacks: a session that the request has read
// is saved only if it still exists, and the client's false counts as a session that has ended meanwhile.

namespace Symfony\Component\HttpFoundation\Session\Storage\Handler;

$path = stream_resolve_include_path(strtr(RedisSessionHandler::class, '\\', '/') . '.php');
$changes = ['<?php' => '', 'class RedisSessionHandler' => 'class InstalledHandler', 'private ' => 'protected '];
eval(strtr(file_get_contents($path), $changes));

class RedisSessionHandler extends InstalledHandler
{
    private ?string $foundId = null;

    protected function doRead(string $sessionId): string|false
    {
        $data = parent::doRead($sessionId);
        $this->foundId = $data ? $sessionId : null;
        return $data;
    }

    protected function doWrite(string $sessionId, string $data): bool
    {
        if ($sessionId !== $this->foundId) {
            return parent::doWrite($sessionId, $data);
        }
        $ttl = $this->ttl ?? ini_get('session.gc_maxlifetime');
        $this->redis->set($this->prefix . $sessionId, $data, ['xx', 'ex' => (int) $ttl]);
        return true;
    }
}
