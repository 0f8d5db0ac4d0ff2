package drivers;

import java.util.List;

/** Mirrors sentinelSettings of the test. */
record Settings(List<Row> rows, int pause) {
    record Address(String host, int port) {
        @Override
        public String toString() {
            return host + ":" + port;
        }
    }

    record Row(String name, String library, String mode, String variant, List<Address> nodes, List<String> keys) {
        List<String> urls() {
            return nodes.stream().map(node -> "redis://" + node).toList();
        }
    }
}
