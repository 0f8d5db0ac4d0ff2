package drivers;

import static drivers.Client.want;

import java.io.IOException;
import java.net.CookieManager;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.logging.Level;
import java.util.logging.Logger;
import java.util.stream.Collectors;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.logging.LoggingSystem;
import shop.Shop;

/** A customer of the shop, who logs in once. */
final class SpringDriver implements Client {
    private final HttpClient browser = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).cookieHandler(new CookieManager()).build();
    private final String port;
    private boolean loggedIn;

    SpringDriver(Settings.Row row) {
        String redis = "--spring.data.redis.";
        String nodes = row.nodes().stream().map(Object::toString).collect(Collectors.joining(","));
        String withoutFile = "--spring.config.name=none"; // application.yml is for Sentinel
        List<String> args = new ArrayList<>(switch (row.mode()) {
            case "plain" -> List.of(withoutFile, redis + "host=127.0.0.1", redis + "port=" + row.nodes().get(0).port());
            case "cluster" -> List.of(withoutFile, redis + "cluster.nodes=" + nodes, redis + "timeout=2s", redis + "lettuce.cluster.refresh.period=2s");
            default -> List.of(redis + "sentinel.nodes=" + nodes);
        });
        args.addAll(List.of("--spring.cache.type=redis", "--server.address=127.0.0.1", "--server.port=0", "--spring.main.banner-mode=off"));
        port = startShop(args);
    }

    /** Returns the port. Tomcats in one JVM must not start at the same time. */
    private static synchronized String startShop(List<String> args) {
        Logger.getLogger("").setLevel(Level.SEVERE);
        System.setProperty(LoggingSystem.SYSTEM_PROPERTY, LoggingSystem.NONE);
        return SpringApplication.run(Shop.class, args.toArray(String[]::new)).getEnvironment().getProperty("local.server.port");
    }

    private String request(String path, String query) throws Exception {
        URI uri = new URI("http", "127.0.0.1:" + port, path, query, null);
        HttpResponse<String> response = browser.send(HttpRequest.newBuilder(uri).build(), HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() != 200) {
            throw new IOException(path + " answers " + response.statusCode());
        }
        return response.body();
    }

    @Override
    public void add(String key, String number) throws Exception {
        if (!loggedIn) {
            request("/login", "user=ann");
            loggedIn = true;
        }
        String item = "item=" + key + number;
        request("/state", item); // fills the cache
        want("the user", "ann", request("/buy", item + "&orders=" + key + "&order=" + number));
        want("the cached state", "sold", request("/state", item));
    }

    @Override
    public void checkFeatures(String prefix) throws Exception {
        for (String item : Client.keys("item=" + prefix)) {
            request("/state", item);
            request("/withdraw", item);
            want("the state before the cache is cleared", "on sale", request("/state", item));
        }
        request("/clear", null);
        for (String item : Client.keys("item=" + prefix)) {
            want("the state after the cache is cleared", "withdrawn", request("/state", item));
        }
    }
}
