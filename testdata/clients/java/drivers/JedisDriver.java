package drivers;

import static drivers.Client.want;
import static drivers.Client.wantSoon;

import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import redis.clients.jedis.ConnectionPoolConfig;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.RedisClusterClient;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.UnifiedJedis;
import redis.clients.jedis.builders.AbstractClientBuilder;
import redis.clients.jedis.csc.CacheConfig;

final class JedisDriver implements Client {
    private final UnifiedJedis jedis;
    private final UnifiedJedis caching; // null without the variant

    JedisDriver(Settings.Row row) {
        jedis = builder(row).build();
        // A hit does not notice that its connection has ended. Only the pool's test of idle connections does.
        ConnectionPoolConfig pool = new ConnectionPoolConfig();
        pool.setTimeBetweenEvictionRuns(Duration.ofSeconds(1));
        caching = row.variant().isEmpty() ? null : builder(row).poolConfig(pool)
            .clientConfig(DefaultJedisClientConfig.builder().resp3().build())
            .cacheConfig(CacheConfig.builder().build()).build();
    }

    private static AbstractClientBuilder<?, ? extends UnifiedJedis> builder(Settings.Row row) {
        Set<HostAndPort> nodes = row.nodes().stream().map(a -> new HostAndPort(a.host(), a.port())).collect(Collectors.toSet());
        return switch (row.mode()) {
            case "plain" -> RedisClient.builder().hostAndPort(nodes.iterator().next());
            case "cluster" -> RedisClusterClient.builder().nodes(nodes);
            default -> RedisSentinelClient.builder().masterName("mymaster").sentinels(nodes);
        };
    }

    @Override
    public void add(String key, String number) throws InterruptedException {
        jedis.sadd(key, number);
        if (caching != null) {
            wantSoon("the cached set has " + number, true, () -> caching.smembers(key).contains(number));
        }
    }

    @Override
    public void checkFeatures(String prefix) {
        if (caching != null) {
            want("the cache was used", true, caching.getCache().getStats().getInvalidationCount() > 0);
            return;
        }
        List<String> keys = Client.keys(prefix);
        jedis.functionLoad(Client.library(prefix));
        for (String key : keys) {
            jedis.set(key, "v");
            want("FCALL", 1L, jedis.fcall(prefix, List.of(key), List.of()));
        }
        jedis.functionDelete(prefix);
        want("SCAN", keys.size(), jedis.scanIteration(1000, prefix + "*").collect(new HashSet<>()).size());
        jedis.flushAll();
        want("keys after FLUSHALL", 0L, keys.stream().filter(jedis::exists).count());
    }
}
