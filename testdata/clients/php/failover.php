<?php
// The parts of Predis and phpredis in TestSentinelFailover and TestLibraries: see sentinel_apps_test.go.
// usage: php failover.php SETTINGS

require 'Predis/Autoloader.php';
Predis\Autoloader::register();

function connectPhpredis(string $mode, array $nodes): Redis|RedisCluster {
    if ($mode === 'cluster') {
        return new RedisCluster(null, array_map(fn (array $each): string => "$each[host]:$each[port]", $nodes), 2, 2);
    }
    $r = new Redis();
    $r->connect($nodes[0]['host'], $nodes[0]['port']);
    return $r;
}

function connect(array $settings): Predis\Client|Redis|RedisCluster {
    ['library' => $library, 'mode' => $mode, 'nodes' => $nodes] = $settings['rows'][0];
    if ($library === 'phpredis') {
        return connectPhpredis($mode, $nodes);
    }
    if ($mode !== 'Sentinel') {
        return $mode === 'plain' ? new Predis\Client($nodes[0]) : new Predis\Client($nodes, ['cluster' => 'redis']);
    }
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
$keys = $settings['rows'][0]['keys'];
for ($n = 0; ; $n++, usleep(1000 * $settings['pause'])) {
    try {
        // An old RedisCluster never goes back to a node that it has lost.
        $r = !isset($r) || $r instanceof RedisCluster ? connect($settings) : $r;
        $key = $keys[$n % count($keys)];
        $r->scard($key); // until its first write, a client reads from a replica
        echo $r->sadd($key, $n) === false ? "failed {$r->getLastError()}\n" : "acked $n\n";
    } catch (Predis\PredisException | RedisException | RedisClusterException $error) {
        echo 'failed ', $error->getMessage(), "\n";
        $r = null; // as in the next web request: Predis 1 asks no Sentinel twice
    }
}
