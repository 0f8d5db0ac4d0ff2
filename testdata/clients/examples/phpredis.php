<?php
$r = new RedisCluster(null, ['127.0.0.1:10001', '127.0.0.1:10002']);
$r->rawCommand('php', 'DPUT', 'php', 'milk');
$r->rawCommand('php', 'DPUT', 'php', 'bread');
[$seen, $siblings] = $r->rawCommand('php', 'DGET', 'php');
sort($siblings);
$r->rawCommand('php', 'DPUT', 'php', implode(',', $siblings), 'CONTEXT', $seen);
echo count($siblings), ' ', $r->get('php'), "\n";
