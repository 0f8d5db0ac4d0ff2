package drivers;

import java.util.List;
import java.util.Objects;
import java.util.function.Supplier;
import java.util.stream.IntStream;

/** A library in one mode. Its methods throw an AssertionError for a wrong result, and an exception for a failure. */
interface Client {
    /** Does one round, which adds a number to a set. */
    void add(String key, String number) throws Exception;

    /** Checks what the rounds leave out. The prefix is new, for the names of keys and functions. */
    void checkFeatures(String prefix) throws Exception;

    /** Returns enough keys that every master has some. */
    static List<String> keys(String prefix) {
        return IntStream.range(0, 30).mapToObj(i -> prefix + ":" + i).toList();
    }

    /** Returns a library with one function of the same name, which returns 1. */
    static String library(String name) {
        return "#!lua name=%s\nredis.register_function('%1$s', function() return 1 end)".formatted(name);
    }

    static void want(String what, Object wanted, Object got) {
        if (!Objects.equals(wanted, got)) {
            throw new AssertionError(what + ": " + got + ", want " + wanted);
        }
    }

    /** Gives a replica or a cache five seconds to catch up. */
    static void wantSoon(String what, Object wanted, Supplier<Object> read) throws InterruptedException {
        for (int i = 0; i < 250; i++) {
            if (Objects.equals(wanted, read.get())) {
                return;
            }
            Thread.sleep(20);
        }
        want(what, wanted, read.get());
    }
}
