<?php
// Runs the lines "set KEY" and "scan" with one phpredis cluster client, and answers each with a line.
$db = new RedisCluster(null, array_slice($argv, 1));

while ($line = fgets(STDIN)) {
    $args = explode(' ', trim($line));
    try {
        if ($args[0] == 'set') {
            echo @$db->set($args[1], 'v') ? 'ok' : trim($db->getLastError() ?? 'failed'), "\n";
        } else {
            echo 'ok ' . implode(' ', $db->keys('*')), "\n";
        }
    } catch (Exception $error) {
        echo $error->getMessage(), "\n";
    }
}
