<?php

namespace App;

use Symfony\Component\Cache\Adapter\RedisAdapter;
use Symfony\Component\HttpFoundation\Session\Storage\Handler\RedisSessionHandler;
use Symfony\Contracts\Service\ResetInterface;

class SessionStore extends RedisSessionHandler implements ResetInterface
{
    private $client;
    private bool $failed = false;

    public function __construct()
    {
        $this->client = RedisAdapter::createConnection('redis://127.0.0.1:6379?read_timeout=12&lazy=1');
        parent::__construct($this->client);
    }

    public function reset(): void
    {
        $this->failed = false;
    }

    protected function doRead(string $id): string
    {
        return $this->orThrow(fn () => parent::doRead($id));
    }

    protected function doWrite(string $id, string $data): bool
    {
        return $this->orThrow(fn () => parent::doWrite($id, $data));
    }

    protected function doDestroy(string $id): bool
    {
        return $this->orThrow(fn () => parent::doDestroy($id));
    }

    private function orThrow(callable $command)
    {
        if ($this->failed) {
            throw new \RedisException('The session store has already failed in this request.');
        }
        $this->failed = true;
        $this->client->clearLastError();
        $result = $command();
        if ($error = $this->client->getLastError()) {
            throw new \RedisException($error);
        }
        $this->failed = false;
        return $result;
    }
}
