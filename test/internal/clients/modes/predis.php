<?php

// See program in test/clients for the variables and the lines.

require getenv('PREDIS') . '/autoload.php';

$password = getenv('PASSWORD');
$nodes = array_map(
    fn (string $node): string => "tcp://$node?password=$password&timeout=2",
    explode(',', getenv('NODES')),
);
$options = ['parameters' => ['password' => $password]];

while ($line = fgets(STDIN)) {
    $args = explode(' ', trim($line));
    $command = array_shift($args);
    // Each page of a PHP application has a new client, which in Sentinel mode reads from a replica until it writes.
    $client = match (getenv('MODE')) {
        'plain' => new Predis\Client($nodes[0]),
        'cluster' => new Predis\Client($nodes, $options + ['cluster' => 'redis']),
        'sentinel' => new Predis\Client(
            $nodes,
            $options + ['replication' => 'sentinel', 'service' => getenv('MASTER')],
        ),
    };
    try {
        $reply = $client->$command(...$args);
        echo "ok $reply\n";
    } catch (Predis\PredisException $e) {
        echo "error {$e->getMessage()}\n";
    }
    $client->disconnect();
}
