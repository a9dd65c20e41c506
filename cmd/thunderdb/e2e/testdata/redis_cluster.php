<?php
// Runs the lines "set KEY" and "scan" with one phpredis cluster client, and answers each with a line.

// Sends the same commands as RedisCluster::keys, which turns any error reply, even TRYAGAIN, into a fatal error.
function listKeys(RedisCluster $db): array
{
    $keys = [];
    foreach ($db->_masters() as $master) {
        $reply = @$db->rawCommand($master, 'KEYS', '*');
        if (!is_array($reply)) {
            throw new Exception(trim($db->getLastError() ?? 'failed') . ' at ' . implode(':', $master));
        }
        $keys = array_merge($keys, $reply);
    }
    return $keys;
}

while ($line = fgets(STDIN)) {
    $args = explode(' ', trim($line));
    try {
        $db ??= @new RedisCluster(null, array_slice($argv, 1));
        if ($args[0] == 'set') {
            echo @$db->set($args[1], 'v') ? 'ok' : trim($db->getLastError() ?? 'failed'), "\n";
        } else {
            echo 'ok ' . implode(' ', listKeys($db)), "\n";
        }
    } catch (Exception $error) {
        echo $error->getMessage(), "\n";
    }
}
