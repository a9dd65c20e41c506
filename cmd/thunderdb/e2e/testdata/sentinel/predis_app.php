<?php
// Predis with its default settings; sentinel_test.go describes the input and output.
require 'Predis/autoload.php';

$sentinels = array_map(fn($host) => "tcp://$host:26379", explode(' ', getenv('SENTINELS')));
$options = ['replication' => 'sentinel', 'service' => 'mymaster', 'parameters' => ['password' => getenv('TOKEN')]];
for ($n = 0; ; $n++) {
    try {
        // Like a web request, each job has its own client. It reads first, which makes Predis look for a replica.
        $db = new Predis\Client($sentinels, $options);
        $db->get("php:job-$n");
        $db->set("php:job-$n", 1);
        file_put_contents(getenv('ACKS'), sprintf("job-%d %d\n", $n, microtime(true) * 1000), FILE_APPEND);
    } catch (Predis\PredisException $e) {
        fwrite(STDERR, $e->getMessage() . "\n");
    }
    usleep(100000);
}
