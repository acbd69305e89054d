<?php

// See program in test/clients for the variables and the lines.

$nodes = explode(',', getenv('NODES'));
$password = getenv('PASSWORD');

$options = function (string $node) use ($password): array {
    [$host, $port] = explode(':', $node);
    return ['host' => $host, 'port' => (int) $port, 'auth' => $password];
};

// phpredis has no client that follows a master, so applications ask one sentinel after the other.
$master = function () use ($nodes, $options): string {
    foreach ($nodes as $node) {
        try {
            return implode(':', (new RedisSentinel($options($node)))->getMasterAddrByName(getenv('MASTER')));
        } catch (RedisException) {
            continue;
        }
    }
    throw new RedisException('no sentinel answers');
};

$client = null;
while ($line = fgets(STDIN)) {
    $args = explode(' ', trim($line));
    $command = array_shift($args);
    try {
        $client ??= match (getenv('MODE')) {
            'plain' => new Redis($options($nodes[0])),
            'cluster' => new RedisCluster(null, $nodes, auth: $password),
            'sentinel' => new Redis($options($master())),
        };
        $reply = $client->$command(...$args);
        echo $reply === false ? "error {$client->getLastError()}\n" : "ok $reply\n";
    } catch (RedisException | RedisClusterException $e) {
        echo "error {$e->getMessage()}\n";
        $client = null; // as the next request to a PHP application has a new one
    }
}
