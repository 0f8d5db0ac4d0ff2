import io.lettuce.core.RedisClient;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.dynamic.Commands;
import io.lettuce.core.dynamic.RedisCommandFactory;
import io.lettuce.core.dynamic.annotation.Command;
import java.util.List;

class LettuceExample {
    public interface Siblings extends Commands {
        List<Object> dget(String key);

        String dput(String key, String value);

        @Command("DPUT ?0 ?1 CONTEXT ?2")
        String replace(String key, String value, String seen);
    }

    public static void main(String[] args) {
        try (RedisClient client = RedisClient.create("redis://127.0.0.1:7001")) {
            StatefulRedisConnection<String, String> connection = client.connect();
            Siblings r = new RedisCommandFactory(connection).getCommands(Siblings.class);
            r.dput("lettuce", "milk");
            r.dput("lettuce", "bread");
            List<Object> reply = r.dget("lettuce");
            List<String> siblings = ((List<?>) reply.get(1)).stream().map(Object::toString).sorted().toList();
            r.replace("lettuce", String.join(",", siblings), (String) reply.get(0));
            System.out.println(siblings.size() + " " + connection.sync().get("lettuce"));
        }
    }
}
