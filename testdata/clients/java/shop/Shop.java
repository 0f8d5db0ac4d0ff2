package shop;

import jakarta.servlet.http.HttpSession;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cache.annotation.CacheEvict;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.web.bind.annotation.RequestMapping;
import org.springframework.web.bind.annotation.RestController;

/** The application of docs/guide/spring.md, with sessions, a cache and a lock. */
@SpringBootApplication(proxyBeanMethods = false)
@RestController
public class Shop {
    private final Map<String, String> database = new ConcurrentHashMap<>();
    private final StringRedisTemplate redis;
    private final RedissonClient redisson;

    Shop(StringRedisTemplate redis, RedissonClient redisson) {
        this.redis = redis;
        this.redisson = redisson;
    }

    @RequestMapping("/login")
    public void login(HttpSession session, String user) {
        session.setAttribute("user", user);
    }

    @RequestMapping("/state")
    @Cacheable("states")
    public String state(String item) {
        return database.getOrDefault(item, "on sale");
    }

    @RequestMapping("/buy")
    @CacheEvict(cacheNames = "states", key = "#item")
    public String buy(HttpSession session, String item, String orders, String order) throws InterruptedException {
        RLock lock = redisson.getLock("lock:" + item);
        if (!lock.tryLock(10, 30, TimeUnit.SECONDS)) { // the longest wait, and the lease
            throw new IllegalStateException(item + " is locked");
        }
        try {
            database.put(item, "sold"); // both writes are idempotent
            redis.opsForSet().add(orders, order);
        } finally {
            lock.unlock();
        }
        return (String) session.getAttribute("user");
    }

    /** Leaves the cache alone, so that a test can tell a hit from a miss. */
    @RequestMapping("/withdraw")
    public void withdraw(String item) {
        database.put(item, "withdrawn");
    }

    @RequestMapping("/clear")
    @CacheEvict(cacheNames = "states", allEntries = true)
    public void clear() {}
}
