package drivers;

import com.google.gson.Gson;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.ConcurrentHashMap;

/** Java's part of TestLibraries: see libraries_test.go. Its argument is the settings. */
public final class Failover {
    private static final Map<String, Client> CLIENTS = new ConcurrentHashMap<>();
    private static volatile boolean checking;

    private Failover() {}

    public static void main(String[] args) {
        Settings settings = new Gson().fromJson(args[0], Settings.class);
        // On busy cores, Spring would take minutes to start beside the rounds of the others.
        for (Settings.Row row : settings.rows()) {
            try {
                CLIENTS.put(row.name(), open(row));
            } catch (Throwable e) {
                report(row.name(), describe(e));
            }
        }
        for (Settings.Row row : settings.rows()) {
            new Thread(() -> runRounds(row, settings.pause())).start();
        }
        for (Scanner input = new Scanner(System.in); input.hasNextLine(); ) {
            String name = input.nextLine();
            checking = true;
            try {
                CLIENTS.get(name).checkFeatures("f" + System.nanoTime());
                report(name, "checked ok");
            } catch (Throwable e) {
                report(name, "checked " + describe(e));
            }
        }
        Runtime.getRuntime().halt(0);
    }

    private static Client open(Settings.Row row) {
        return switch (row.library()) {
            case "Jedis" -> new JedisDriver(row);
            case "Lettuce" -> new LettuceDriver(row);
            case "Redisson" -> new RedissonDriver(row);
            case "Spring Boot" -> new SpringDriver(row);
            case "Vert.x" -> new VertxDriver(row);
            default -> throw new IllegalArgumentException(row.library());
        };
    }

    private static void runRounds(Settings.Row row, int pause) {
        for (int n = 0; !checking; n++) {
            try {
                Thread.sleep(pause);
                if (!CLIENTS.containsKey(row.name())) {
                    CLIENTS.put(row.name(), open(row));
                }
                CLIENTS.get(row.name()).add(row.keys().get(n % row.keys().size()), Integer.toString(n));
                report(row.name(), "acked " + n);
            } catch (Throwable e) {
                report(row.name(), describe(e));
            }
        }
    }

    private static String describe(Throwable e) {
        return e instanceof AssertionError ? "wrong " + e.getMessage() : "failed " + e + ", caused by " + e.getCause();
    }

    private static void report(String name, String line) {
        System.out.print("@" + name + " " + line.replace('\n', ' ') + "\n"); // in one write
    }
}
