<?php
// Predis's part of TestSentinelFailover: see sentinel_test.go.
// usage: php failover.php SETTINGS

require 'Predis/Autoloader.php';
Predis\Autoloader::register();

function connect(array $settings): Predis\Client {
    $tls = $settings['ca'] ? ['scheme' => 'tls', 'ssl' => ['cafile' => $settings['ca']]] : [];
    $login = array_filter(['username' => $settings['username'], 'password' => $settings['password']]);
    $sentinels = array_map(
        fn (array $each): array => $each + $tls + ['timeout' => 0.5, 'read_write_timeout' => 0.5],
        $settings['sentinels'],
    );
    return new Predis\Client($sentinels, [
        'replication' => 'sentinel',
        'service' => 'mymaster',
        'parameters' => $login + $tls + ['timeout' => 1, 'read_write_timeout' => 1],
    ]);
}

$settings = json_decode($argv[1], true);
$r = connect($settings);
for ($n = 0; ; $n++, usleep(100000)) {
    try {
        $r->scard($settings['key']); // until its first write, a client reads from a replica
        $r->sadd($settings['key'], [$n]);
        echo "acked $n\n";
    } catch (Predis\PredisException $error) {
        echo 'failed ', $error->getMessage(), "\n";
        $r = connect($settings); // as the next web request would: Predis 1 asks no Sentinel twice
    }
}
