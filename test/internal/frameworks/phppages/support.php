<?php

// What the generated pages of TestPHPPages share. A page's trace is a file, because output would send its headers.

namespace Pages;

spl_autoload_register(fn ($class) => require __DIR__ . '/' . basename(strtr($class, '\\', '/')) . '.php');
header('X-Accel-Buffering: no');

function note(string $line): void
{
    file_put_contents($_GET['trace'], "$line\n", FILE_APPEND);
}

/** Notes the result of a statement, and all else that the page can observe. */
function observe(string $statement, mixed $result = null): void
{
    $session = array_map(fn ($value) => is_object($value) ? $value::class : crc32("$value"), $_SESSION ?? []);
    $state = [$result, session_status(), session_id(), $session, headers_sent(), ob_list_handlers()];
    note("$statement: " . json_encode($state));
}

/** Writes to the session, in a way that shows the order of the writers. */
function append(string $writer): void
{
    note("$writer runs");
    $_SESSION[$writer] = ($_SESSION[$writer] ?? '') . count($_SESSION ?? []);
}

/** An output callback that writes to the session. */
function filter(string $output): string
{
    append('callback');
    return "[$output]";
}

/** Sends twice the memory limit, in pieces. */
function download(): void
{
    for ($i = 0; $i < 256; $i++) {
        echo str_repeat('d', 1 << 16);
    }
}

/** Waits until the test lets the page go on. */
function pause(): void
{
    file_get_contents($_GET['gate']);
}

/** Waits in the middle of a streamed response, whose beginning the browser must have got. */
function stream(): void
{
    echo "data: event\n\n";
    if (ob_get_level() === 1 && ob_get_status()['chunk_size'] > 0) {
        ob_flush();
    }
    flush();
    file_get_contents($_GET['gate'] . '?streams=' . (int) headers_sent());
}

/** Waits like pause(), and for longer than a lock lasts without renewal. */
function linger(): void
{
    file_get_contents($_GET['gate'] . '?lingers=1');
}

/** Ends the page's process, as PHP-FPM's request_terminate_timeout or a lack of memory does. */
function kill(): void
{
    note('killed');
    exec('kill -9 ' . getmypid());
}
