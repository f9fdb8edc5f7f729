import java.util.Arrays;
import java.util.Set;
import java.util.stream.Collectors;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisCluster;
import redis.clients.jedis.JedisPooled;
import redis.clients.jedis.JedisSentineled;
import redis.clients.jedis.UnifiedJedis;

/** Jedis in a failover of `rebound serve`. */
public final class JedisExample {
    private JedisExample() {}

    private static UnifiedJedis connect() {
        var config = DefaultJedisClientConfig.builder().clientName("jedis").build();
        int port = Integer.parseInt(Application.setting("PORT"));
        var node = new HostAndPort(Application.setting("HOST"), port);
        return switch (Application.setting("MODE")) {
            case "cluster" -> new JedisCluster(Set.of(node), config);
            case "sentinel" -> {
                var sentinels = Arrays.stream(Application.setting("SENTINELS").split(","))
                        .map(HostAndPort::from)
                        .collect(Collectors.toSet());
                yield new JedisSentineled(Application.setting("SERVICE"), config, sentinels, config);
            }
            default -> new JedisPooled(node, config);
        };
    }

    public static void main(String[] arguments) throws Exception {
        try (UnifiedJedis client = connect()) {
            Application.run(key -> client.set(key, key), client::get);
        }
    }
}
