package drivers;

import static drivers.Client.want;
import static java.util.concurrent.TimeUnit.SECONDS;

import io.vertx.core.Vertx;
import io.vertx.redis.client.Redis;
import io.vertx.redis.client.RedisAPI;
import io.vertx.redis.client.RedisClientType;
import io.vertx.redis.client.RedisOptions;
import java.util.List;
import java.util.concurrent.TimeoutException;

final class VertxDriver implements Client {
    private static final Vertx VERTX = Vertx.vertx();
    private static final long TIMEOUT = 10; // seconds

    private final RedisAPI redis;
    private final RedisClientType type;

    VertxDriver(Settings.Row row) {
        type = switch (row.mode()) {
            case "plain" -> row.variant().isEmpty() ? RedisClientType.STANDALONE : RedisClientType.REPLICATION;
            case "cluster" -> RedisClientType.CLUSTER;
            default -> RedisClientType.SENTINEL;
        };
        redis = RedisAPI.api(Redis.createClient(VERTX, new RedisOptions().setType(type).setEndpoints(row.urls())));
    }

    @Override
    public void add(String key, String number) throws TimeoutException {
        redis.sadd(List.of(key, number)).await(TIMEOUT, SECONDS);
    }

    @Override
    public void checkFeatures(String prefix) throws TimeoutException {
        if (type == RedisClientType.CLUSTER) {
            return; // the manual rules out its commands on all keys
        }
        List<String> keys = Client.keys(prefix);
        for (String key : keys) {
            add(key, "1");
        }
        want("KEYS", keys.size(), redis.keys(prefix + "*").await(TIMEOUT, SECONDS).size());
        redis.flushdb(List.of()).await(TIMEOUT, SECONDS);
        for (String key : keys) {
            want("SCARD after FLUSHDB", 0, redis.scard(key).await(TIMEOUT, SECONDS).toInteger());
        }
    }
}
