import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisClientConfig;
import redis.clients.jedis.JedisPubSub;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.RedisClusterClient;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.SslOptions;
import redis.clients.jedis.UnifiedJedis;

/** Jedis's pooled clients. */
final class JedisAdapter implements Client {
    private final UnifiedJedis db;

    JedisAdapter(boolean usesRecipe, boolean subscribes) {
        var own = credentials(Deployment.PASSWORD);
        var config = usesRecipe ? JedisRecipe.config(own, subscribes) : own.build();

        db = switch (Deployment.mode()) {
            case "cluster" -> cluster(usesRecipe, config);
            case "sentinel" -> RedisSentinelClient.builder()
                .masterName(Deployment.setting("SERVICE"))
                .sentinels(addresses("SENTINELS"))
                .sentinelClientConfig(
                    credentials(Deployment.SENTINEL_PASSWORD).serverDefaultProtocol().build())
                .clientConfig(config)
                .build();
            default -> RedisClient.builder()
                .hostAndPort(HostAndPort.from(Deployment.address()))
                .clientConfig(config)
                .build();
        };
    }

    private static UnifiedJedis cluster(boolean usesRecipe, JedisClientConfig config) {
        // Only an excerpt for a stale slot map builds the client.
        boolean buildsClient = usesRecipe && Stream.of(JedisRecipe.class.getDeclaredMethods())
            .anyMatch(method -> method.getName().equals("cluster"));
        if (buildsClient) {
            return JedisRecipe.cluster(addresses("NODES"), config);
        }
        return RedisClusterClient.builder().nodes(addresses("NODES")).clientConfig(config).build();
    }

    private static DefaultJedisClientConfig.Builder credentials(String password) {
        var config = DefaultJedisClientConfig.builder().password(password);
        return Deployment.USES_TLS ? config.sslOptions(SslOptions.builder().build()) : config;
    }

    private static Set<HostAndPort> addresses(String name) {
        return Deployment.addresses(name).stream()
            .map(HostAndPort::from)
            .collect(Collectors.toSet());
    }

    @Override
    public long increment(String key) {
        return db.incr(key);
    }

    @Override
    public long pipeline(String key) {
        try (var pipeline = db.pipelined()) {
            pipeline.get(key);
            var count = pipeline.incrBy(key, 1);
            pipeline.sync();
            return count.get();
        }
    }

    @Override
    public long transaction(String key) {
        try (var transaction = db.multi()) {
            transaction.get(key);
            var count = transaction.incrBy(key, 1);
            transaction.exec();
            return count.get();
        }
    }

    @Override
    public void set(String key, String value) {
        db.set(key, value);
    }

    @Override
    public List<Supplier<?>> getMany(String key, int count) {
        var replies = new ArrayList<Supplier<?>>();
        try (var pipeline = db.pipelined()) {
            while (replies.size() < count) {
                replies.add(pipeline.get(key));
            }
        }
        return replies;
    }

    @Override
    public void push(String queue, String job) {
        db.rpush(queue, job);
    }

    @Override
    public String pop(String queue, int seconds) {
        var job = db.blpop(seconds, queue);
        return job == null ? null : job.get(1);
    }

    @Override
    public long publish(String channel, String message) {
        return db.publish(channel, message);
    }

    @Override
    public void subscribe(String channel, Consumer<String> handler) {
        db.subscribe(new JedisPubSub() {
            @Override
            public void onMessage(String source, String message) {
                handler.accept(message);
            }
        }, channel);
    }
}
