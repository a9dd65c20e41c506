<?php
// Increments counters in locked sessions until stdin closes. Usage: HOST SLOTS
[, $host, $slots] = $argv;
ini_set('session.save_handler', 'redis');
ini_set('session.save_path', "tcp://$host:6379");
ini_set('redis.session.locking_enabled', '1');

// phpredis waits only briefly for a lock, and then continues without it.
set_error_handler(function (int $level, string $message) use (&$locked): void {
    if (preg_match('/acquir/i', $message)) {
        $locked = false;
    } elseif ($locked) {
        fwrite(STDERR, "$message\n");
    }
});

stream_set_blocking(STDIN, false);
while (fgets(STDIN) === false && !feof(STDIN)) {
    $slot = random_int(0, $slots - 1);
    $locked = true;
    session_id("slot$slot");
    session_start(['use_cookies' => 0, 'cache_limiter' => '']);
    if (!$locked) {
        session_abort();
        continue;
    }
    $n = $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
    session_write_close();
    fwrite(STDOUT, "php $slot $n\n");
}
