<?php
// The manual's failover recipes; sentinel_test.go describes the input and output. The argument is the file with
// the manual's example for sessions.
require 'Predis/autoload.php';

function addresses(string $format): array
{
    return array_map(fn($host) => sprintf($format, $host), explode(' ', getenv('SENTINELS')));
}

function saveSession(string $job): bool
{
    require $GLOBALS['argv'][1];
    session_id($job);
    if (!session_start(['use_cookies' => 0, 'cache_limiter' => ''])) {
        return false;
    }
    $_SESSION['job'] = $job;
    usleep(100000); // The page's work, during which the node is likely to vanish.
    return session_write_close() && $redis->exists("PHPREDIS_SESSION:$job");
}

function setInCluster(string $job): bool
{
    static $db;
    $db ??= new RedisCluster(null, addresses('%s:7000'), 1, 1, false, getenv('TOKEN'));
    return $db->set("php:$job", 1);
}

function setAtBalancer(string $job): bool
{
    $db = new Redis();
    $db->connect('127.0.0.1', 6379, 1, null, 0, 5);
    $db->auth(getenv('TOKEN'));
    return $db->set("php:$job", 1);
}

function setWithPredis(string $job): bool
{
    ini_set('default_socket_timeout', 1);
    $options = ['replication' => 'sentinel', 'service' => 'mymaster', 'parameters' => ['password' => getenv('TOKEN')]];
    $db = new Predis\Client(addresses('tcp://%s:26379'), $options);
    $db->getConnection()->setRetryLimit(0);
    return $db->set("php:$job", 1) == 'OK';
}

$client = getenv('E2E_SENTINEL_CLIENT');
$write = match ($client) {
    'phpredis' => saveSession(...),
    'phpredis cluster' => setInCluster(...),
    'phpredis balancer' => setAtBalancer(...),
    'Predis without retries' => setWithPredis(...),
};
for ($n = 0; ; $n++) {
    try {
        if ($write("job-$n")) {
            file_put_contents(getenv('ACKS'), sprintf("job-%d %d\n", $n, microtime(true) * 1000), FILE_APPEND);
        }
    } catch (Exception $e) {
        fwrite(STDERR, $e->getMessage() . "\n");
    }
    usleep($client == 'phpredis' ? 1000 : 100000); // saveSession has its own pause.
}
