<?php
// phpredis's part of incrementWithAllClients: see client_libraries_test.go.
// usage: php counters.php ROUNDS PORT

function check(bool $right, string $what, $got) {
    if (!$right) {
        fwrite(STDERR, "$what: " . var_export($got, true) . "\n");
        exit(1);
    }
}

// evaluate runs a script by its hash, and sends it if the server does not know it.
function evaluate(Redis $r, string $script, array $args, int $keys) {
    $r->clearLastError();
    $reply = $r->evalSha(sha1($script), $args, $keys);
    return str_starts_with((string) $r->getLastError(), 'NOSCRIPT') ? $r->eval($script, $args, $keys) : $reply;
}

[, $rounds, $port] = $argv;
$r = new Redis();
$r->connect('127.0.0.1', (int) $port);
$count = "-- phpredis\nredis.call('INCR', KEYS[2]) return redis.call('INCR', KEYS[1])";
$release = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0";
for ($n = 0; $n < $rounds; $n++) {
    $r->multi(Redis::PIPELINE);
    for ($i = 0; $i < 50; $i++) {
        $r->set("phpredis:$i", "$n");
        $r->get("phpredis:$i");
    }
    $replies = $r->exec();
    check($replies === array_merge(...array_fill(0, 50, [true, "$n"])), 'pipeline', $replies);
    do {
        $r->watch('watched');
        $now = (int) $r->get('watched');
    } while (!$r->multi()->set('watched', (string) ($now + 1))->incr('watched:phpredis')->exec());
    $reply = evaluate($r, $count, ['scripted', 'scripted:phpredis'], 2);
    check($reply > $n, 'script', $reply);
    while (!$r->set('lock', 'phpredis', ['nx', 'px' => 60000])) {
        usleep(20000);
    }
    $r->set('locked', (string) ((int) $r->get('locked') + 1));
    $reply = evaluate($r, $release, ['lock', 'phpredis'], 1);
    check($reply === 1, 'release', $reply);
}
