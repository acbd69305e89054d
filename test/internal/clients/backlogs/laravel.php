<?php

// Laravel's queue has 50,000 delayed jobs of 1 KB that are all due, as after an outage of its workers. The next pop moves
// them to the queue in one script. Arguments: the server's host and port.

declare(strict_types=1);

use Illuminate\Container\Container;
use Illuminate\Queue\RedisQueue;
use Illuminate\Redis\RedisManager;

require 'Illuminate/Queue/autoload.php';
require_once 'Illuminate/Redis/autoload.php';

$count = 50000;
$container = new Container();
$server = ['host' => $argv[1], 'port' => (int) $argv[2], 'read_timeout' => 120];
$redis = new RedisManager($container, 'phpredis', ['default' => $server]);
$queue = new RedisQueue($redis);
$queue->setContainer($container);

for ($added = 0; $added < $count; $added += 1000) {
    $redis->connection()->pipeline(function () use ($queue): void {
        for ($i = 0; $i < 1000; $i++) {
            $queue->later(-60, 'SendMail', ['text' => str_repeat('x', 765)]);
        }
    });
}

$job = $queue->pop();
$bytes = strlen($job?->getRawBody() ?? '');
$ready = $redis->connection()->llen('queues:default');
if ($bytes < 1000 || $ready !== $count - 1 || $queue->size() !== $count) {
    $error = $redis->connection()->client()->getLastError();
    fwrite(STDERR, "popped a job of $bytes bytes; $ready of {$queue->size()} jobs are ready: $error\n");
    exit(1);
}
