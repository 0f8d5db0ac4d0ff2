package drivers;

import static drivers.Client.want;
import static drivers.Client.wantSoon;

import io.lettuce.core.ReadFrom;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.ScanArgs;
import io.lettuce.core.ScanIterator;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.ClusterTopologyRefreshOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.api.StatefulRedisClusterConnection;
import io.lettuce.core.cluster.api.sync.RedisAdvancedClusterCommands;
import io.lettuce.core.cluster.api.sync.RedisClusterCommands;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.masterreplica.MasterReplica;
import io.lettuce.core.masterreplica.StatefulRedisMasterReplicaConnection;
import io.lettuce.core.resource.ClientResources;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;

final class LettuceDriver implements Client {
    private static final ClientResources RESOURCES = ClientResources.create();
    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    private final RedisClusterCommands<String, String> commands;
    private final boolean replicas;
    private Consumer<ReadFrom> readFrom;
    private LettuceCache cache;

    LettuceDriver(Settings.Row row) {
        replicas = row.variant().equals("replicas");
        commands = row.mode().equals("cluster") ? connectToCluster(row) : connectToMaster(row);
        if (replicas) {
            readFrom.accept(ReadFrom.REPLICA_PREFERRED);
        }
    }

    private RedisClusterCommands<String, String> connectToCluster(Settings.Row row) {
        RedisClusterClient client = RedisClusterClient.create(RESOURCES,
            row.nodes().stream().map(a -> RedisURI.Builder.redis(a.host(), a.port()).withTimeout(TIMEOUT).build()).toList());
        client.setOptions(ClusterClientOptions.builder()
            .topologyRefreshOptions(ClusterTopologyRefreshOptions.builder().enablePeriodicRefresh(TIMEOUT).build()).build());
        StatefulRedisClusterConnection<String, String> connection = client.connect();
        readFrom = connection::setReadFrom;
        return connection.sync();
    }

    private RedisClusterCommands<String, String> connectToMaster(Settings.Row row) {
        RedisURI.Builder sentinels = RedisURI.builder().withSentinelMasterId("mymaster");
        row.nodes().forEach(a -> sentinels.withSentinel(a.host(), a.port()));
        RedisURI uri = row.mode().equals("plain") ? RedisURI.create(row.urls().get(0)) : sentinels.build();
        RedisClient client = RedisClient.create(RESOURCES);
        if (replicas) {
            uri.setTimeout(TIMEOUT);
            StatefulRedisMasterReplicaConnection<String, String> connection = MasterReplica.connect(client, StringCodec.UTF8, uri);
            readFrom = connection::setReadFrom;
            return connection.sync();
        }
        if (row.variant().equals("cache")) {
            cache = new LettuceCache(client.connect(uri));
        }
        return client.connect(uri).sync();
    }

    @Override
    public void add(String key, String number) throws InterruptedException {
        commands.sadd(key, number);
        if (replicas) {
            wantSoon("a replica has " + number, true, () -> commands.sismember(key, number));
        }
        if (cache != null) {
            commands.set(key + ":last", number);
            wantSoon("the cached value", number, () -> cache.get(key + ":last"));
        }
    }

    @Override
    public void checkFeatures(String prefix) throws InterruptedException {
        List<String> keys = Client.keys(prefix);
        keys.forEach(key -> commands.set(key, "v"));
        if (replicas) {
            readFrom.accept(ReadFrom.REPLICA); // fails if a master has none
        } else {
            if (commands instanceof RedisAdvancedClusterCommands<String, String> cluster) {
                cluster.upstream().commands().functionLoad(Client.library(prefix));
            } else {
                commands.functionLoad(Client.library(prefix));
            }
            keys.forEach(key -> want("FCALL", 1L, commands.fcall(prefix, ScriptOutputType.INTEGER, key)));
        }
        for (String key : keys) {
            wantSoon("GET", "v", () -> commands.get(key));
        }
        ScanArgs matching = ScanArgs.Builder.matches(prefix + "*").limit(1000);
        want("SCAN", (long) keys.size(), ScanIterator.scan(commands, matching).stream().distinct().count());
        commands.flushall();
        wantSoon("keys after FLUSHALL", 0L, () -> commands.exists(keys.toArray(String[]::new)));
    }
}
