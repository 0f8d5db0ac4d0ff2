import java.util.List;
import java.util.Set;
import redis.clients.jedis.CommandArguments;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisClusterClient;
import redis.clients.jedis.util.SafeEncoder;

class JedisExample {
    public static void main(String[] args) {
        Set<HostAndPort> nodes = Set.of(new HostAndPort("127.0.0.1", 10001), new HostAndPort("127.0.0.1", 10002));
        try (RedisClusterClient r = RedisClusterClient.create(nodes)) {
            call(r, "DPUT", "jedis", "milk");
            call(r, "DPUT", "jedis", "bread");
            List<?> reply = (List<?>) call(r, "DGET", "jedis");
            List<String> siblings = ((List<?>) reply.get(1)).stream().map(Object::toString).sorted().toList();
            call(r, "DPUT", "jedis", String.join(",", siblings), "CONTEXT", reply.get(0));
            System.out.println(siblings.size() + " " + r.get("jedis"));
        }
    }

    static Object call(RedisClusterClient r, String command, String key, Object... args) {
        return SafeEncoder.encodeObject(r.executeCommand(new CommandArguments(command::getBytes).key(key).addObjects(args)));
    }
}
