<?php

// Stores two tagged items in Symfony's cache at the address in the argument, and invalidates one tag.

declare(strict_types=1);

use Symfony\Component\Cache\Adapter\RedisAdapter;
use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter;

require 'Symfony/Component/Cache/autoload.php';

$cache = new RedisTagAwareAdapter(RedisAdapter::createConnection("redis://$argv[1]?timeout=30&read_timeout=30"));
$show = static function () use ($cache): void {
    echo json_encode([$cache->getItem('apple')->get(), $cache->getItem('leek')->get()]), "\n";
};
$cache->save($cache->getItem('apple')->set('red')->tag('fruit'));
$cache->save($cache->getItem('leek')->set('green')->tag('vegetable'));
$show();
$cache->invalidateTags(['fruit']);
$show();
