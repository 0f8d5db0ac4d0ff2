package shop;

import java.util.List;
import org.redisson.Redisson;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;
import org.redisson.config.ReadMode;
import org.redisson.config.ShardedSubscriptionMode;
import org.springframework.boot.cache.autoconfigure.RedisCacheManagerBuilderCustomizer;
import org.springframework.boot.data.redis.autoconfigure.DataRedisProperties;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.data.redis.cache.RedisCacheWriter;
import org.springframework.data.redis.connection.RedisConnectionFactory;

@Configuration
@EnableCaching
class RedisSetup {
    /** By default Spring does not wait for an eviction, so one that fails leaves a stale entry unnoticed. */
    @Bean
    RedisCacheManagerBuilderCustomizer immediateWrites(RedisConnectionFactory connections) {
        return caches -> caches.cacheWriter(RedisCacheWriter.create(connections, writer -> writer.immediateWrites()));
    }

    @Bean(destroyMethod = "shutdown")
    RedissonClient redisson(DataRedisProperties redis) {
        Config config = new Config().setUsername(redis.getUsername()).setPassword(redis.getPassword());
        if (redis.getSentinel() != null) {
            config.useSentinelServers().setMasterName(redis.getSentinel().getMaster())
                .addSentinelAddress(urls(redis.getSentinel().getNodes()));
        } else if (redis.getCluster() != null) {
            config.useClusterServers().setScanInterval(1000).setShardedSubscriptionMode(ShardedSubscriptionMode.OFF)
                .setReadMode(ReadMode.MASTER).addNodeAddress(urls(redis.getCluster().getNodes()));
        } else {
            config.useSingleServer().setAddress("redis://" + redis.getHost() + ":" + redis.getPort());
        }
        return Redisson.create(config);
    }

    private static String[] urls(List<String> nodes) {
        return nodes.stream().map(node -> "redis://" + node).toArray(String[]::new);
    }
}
