package drivers;

import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.TrackingArgs;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.api.push.PushMessage;
import io.lettuce.core.codec.StringCodec;
import java.net.SocketAddress;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;

/** An unbounded client-side cache, in place of Lettuce's ClientSideCaching. */
final class LettuceCache implements RedisConnectionStateListener {
    private final StatefulRedisConnection<String, String> connection;
    /** An entry is there before its reply, so an invalidation right behind the reply finds it. */
    private final Map<String, CompletableFuture<String>> entries = new ConcurrentHashMap<>();

    LettuceCache(StatefulRedisConnection<String, String> connection) {
        this.connection = connection;
        connection.addListener(this);
        connection.addListener(this::invalidate);
        connection.sync().clientTracking(TrackingArgs.Builder.enabled());
    }

    String get(String key) {
        CompletableFuture<String> entry = entries.computeIfAbsent(key, k -> connection.async().get(k).toCompletableFuture());
        try {
            return entry.join();
        } catch (RuntimeException e) {
            entries.remove(key, entry);
            throw e;
        }
    }

    private void invalidate(PushMessage message) {
        if (message.getContent(StringCodec.UTF8::decodeKey).get(1) instanceof List<?> keys) {
            keys.forEach(entries::remove);
        } else {
            entries.clear();
        }
    }

    @Override
    public void onRedisConnected(RedisChannelHandler<?, ?> handler, SocketAddress address) {
        connection.async().clientTracking(TrackingArgs.Builder.enabled()).thenRun(entries::clear);
    }
}
