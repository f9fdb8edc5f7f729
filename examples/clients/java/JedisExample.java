import com.google.gson.Gson;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisCluster;
import redis.clients.jedis.JedisPooled;
import redis.clients.jedis.JedisSentineled;
import redis.clients.jedis.UnifiedJedis;
import redis.clients.jedis.exceptions.JedisException;

/** Jedis in a failover of `rebound serve`. It issues SET and GET in turn, and prints what it saw. */
public final class JedisExample {
    private static final long INTERVAL_NS = 10_000_000;

    /** Rebound's code for an error whose message matches. The first match counts. */
    private static final List<Map.Entry<String, Pattern>> CODES = List.of(
            Map.entry("READONLY", Pattern.compile("READONLY")),
            Map.entry("CLUSTERDOWN", Pattern.compile("CLUSTERDOWN")),
            Map.entry("LOADING", Pattern.compile("LOADING")),
            Map.entry("REDIRECT", Pattern.compile("MOVED")),
            Map.entry("UNREACHABLE", Pattern.compile("Failed to connect|Could not get a resource")),
            Map.entry("TIMEOUT", Pattern.compile("timed out")),
            Map.entry("DISCONNECTED", Pattern.compile("end of stream|reset|Broken pipe")));

    private JedisExample() {}

    private static String setting(String name) {
        String value = System.getenv("REBOUND_" + name);
        return Objects.requireNonNull(value, "expected to be started by `rebound serve`");
    }

    private static UnifiedJedis connect() {
        var config = DefaultJedisClientConfig.builder().clientName("jedis").build();
        var node = new HostAndPort(setting("HOST"), Integer.parseInt(setting("PORT")));
        return switch (setting("MODE")) {
            case "cluster" -> new JedisCluster(Set.of(node), config);
            case "sentinel" -> {
                var sentinels = Arrays.stream(setting("SENTINELS").split(","))
                        .map(HostAndPort::from)
                        .collect(Collectors.toSet());
                yield new JedisSentineled(setting("SERVICE"), config, sentinels, config);
            }
            default -> new JedisPooled(node, config);
        };
    }

    private static String codeOf(JedisException error) {
        // A cluster client that runs out of attempts attaches the last failure.
        String text = error + " " + error.getCause() + " " + Arrays.toString(error.getSuppressed());
        return CODES.stream()
                .filter(entry -> entry.getValue().matcher(text).find())
                .map(Map.Entry::getKey)
                .findFirst()
                .orElse(text);
    }

    public static void main(String[] arguments) throws InterruptedException {
        int served = 1;
        Map<String, Integer> errors = new TreeMap<>();
        // An outage lasts from the issue of a command until one of the same kind is served.
        long outage = 0;
        Long[] waitingSince = new Long[2];
        try (UnifiedJedis client = connect()) {
            // The scenario's clock starts with the first connection, which a pool makes lazily.
            client.get("first");
            long due = System.nanoTime();
            long end = due + (long) (Double.parseDouble(setting("SECONDS")) * 1e9);
            for (int number = 0; System.nanoTime() < end; number++) {
                int kind = number % 2;
                long since = Objects.requireNonNullElse(waitingSince[kind], System.nanoTime());
                String key = "key:" + number / 2;
                try {
                    if (kind == 0) {
                        client.set(key, "value");
                    } else {
                        client.get(key);
                    }
                    served++;
                    waitingSince[kind] = null;
                } catch (JedisException error) {
                    errors.merge(codeOf(error), 1, Integer::sum);
                    waitingSince[kind] = since;
                }
                long now = System.nanoTime();
                outage = Math.max(outage, now - since);
                // Short delays are made up for.
                due = (now - due < 10 * INTERVAL_NS ? due : now) + INTERVAL_NS;
                TimeUnit.NANOSECONDS.sleep(due - now);
            }
        }
        Map<String, Object> tally = new LinkedHashMap<>();
        tally.put("served", served);
        tally.put("errors", errors);
        tally.put("outage_ms", outage / 1_000_000);
        System.out.println(new Gson().toJson(tally));
    }
}
