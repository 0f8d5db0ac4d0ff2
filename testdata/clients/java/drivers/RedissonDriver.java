package drivers;

import static drivers.Client.want;
import static drivers.Client.wantSoon;
import static java.util.concurrent.TimeUnit.SECONDS;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Future;
import org.redisson.Redisson;
import org.redisson.api.RLocalCachedMap;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.api.options.KeysScanOptions;
import org.redisson.api.options.LocalCachedMapOptions;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;
import org.redisson.config.ShardedSubscriptionMode;

final class RedissonDriver implements Client {
    private static final long LEASE = 60; // seconds
    private static final long RIVAL = -1; // the ID of no real thread

    private final RedissonClient redisson;
    /** These stay idle through the faults, which their subscriptions have to outlast. */
    private final List<RLocalCachedMap<String, String>> caches = new ArrayList<>();

    RedissonDriver(Settings.Row row) {
        Config config = new Config().setCodec(StringCodec.INSTANCE);
        String[] urls = row.urls().toArray(String[]::new);
        switch (row.mode()) {
            case "plain" -> config.useSingleServer().setAddress(urls[0]);
            case "cluster" -> config.useClusterServers().setScanInterval(1000).setShardedSubscriptionMode(ShardedSubscriptionMode.OFF)
                .addNodeAddress(urls);
            default -> config.useSentinelServers().setMasterName("mymaster").addSentinelAddress(urls);
        }
        redisson = Redisson.create(config);
        if (row.variant().equals("cache")) {
            row.keys().forEach(key -> caches.add(cachedMap(key + ":map")));
        }
    }

    private RLocalCachedMap<String, String> cachedMap(String name) {
        return redisson.getLocalCachedMap(LocalCachedMapOptions.name(name));
    }

    @Override
    public void add(String key, String number) throws Exception {
        if (!caches.isEmpty()) {
            redisson.getSet(key).add(number);
            return;
        }
        RLock lock = redisson.getLock(key + ":lock:" + number);
        want("a free lock is taken", true, lock.tryLock(0, LEASE, SECONDS));
        redisson.getSet(key).add(number);
        want("a rival takes the lock", false, lock.tryLockAsync(RIVAL).get());
        lock.unlock();
    }

    @Override
    public void checkFeatures(String prefix) throws Exception {
        for (RLocalCachedMap<String, String> cache : caches) {
            cache.fastPut(prefix, "old");
            cachedMap(cache.getName()).fastPut(prefix, "new");
            wantSoon("the local cache " + cache.getName(), "new", () -> cache.get(prefix));
        }
        List<String> keys = Client.keys(prefix);
        for (String key : keys.subList(0, 10)) {
            RLock lock = redisson.getLock("lock:" + key);
            lock.lock(LEASE, SECONDS);
            Future<Boolean> waiter = lock.tryLockAsync(10, LEASE, SECONDS, RIVAL);
            want("a rival takes the lock", false, lock.tryLockAsync(RIVAL - 1).get());
            lock.unlock();
            want("the waiter gets the lock", true, waiter.get());
        }
        keys.forEach(key -> redisson.getBucket(key).set("v"));
        KeysScanOptions matching = KeysScanOptions.defaults().pattern(prefix + "*").chunkSize(1000);
        want("SCAN", (long) keys.size(), redisson.getKeys().getKeysStream(matching).distinct().count());
        redisson.getKeys().flushall();
        wantSoon("keys after FLUSHALL", 0L, () -> redisson.getKeys().countExists(keys.toArray(String[]::new)));
    }
}
