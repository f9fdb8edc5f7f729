import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisPubSub;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.RedisClusterClient;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.UnifiedJedis;

/** Jedis's pooled clients. */
final class JedisAdapter implements Client {
    private final boolean usesRecipe;
    private final UnifiedJedis db;

    JedisAdapter(boolean usesRecipe) {
        this.usesRecipe = usesRecipe;
        db = usesRecipe ? connectWithRecipe() : connectWithDefaults();
    }

    private static UnifiedJedis connectWithRecipe() {
        var config = JedisRecipe.config().build();
        return switch (Deployment.mode()) {
            case "cluster" -> JedisRecipe.connect(addresses("NODES"), config);
            case "sentinel" ->
                JedisRecipe.connect(Deployment.setting("SERVICE"), addresses("SENTINELS"), config);
            default -> JedisRecipe.connect(HostAndPort.from(Deployment.address()), config);
        };
    }

    private static UnifiedJedis connectWithDefaults() {
        return switch (Deployment.mode()) {
            case "cluster" -> RedisClusterClient.builder().nodes(addresses("NODES")).build();
            case "sentinel" -> RedisSentinelClient.builder()
                .masterName(Deployment.setting("SERVICE"))
                .sentinels(addresses("SENTINELS"))
                .build();
            default -> RedisClient.create(HostAndPort.from(Deployment.address()));
        };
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
    public void push(String queue, String job) {
        db.rpush(queue, job);
    }

    @Override
    public void work(String queue, String taken, Consumer<String> handler) {
        if (usesRecipe) {
            JedisRecipe.work(db, queue, taken, handler);
            return;
        }

        var job = db.blpop(BLOCK_SECONDS, queue);
        if (job != null) {
            handler.accept(job.get(1));
        }
    }

    @Override
    public long publish(String channel, String message) {
        return db.publish(channel, message);
    }

    @Override
    public void subscribe(String channel, Consumer<String> handler) throws InterruptedException {
        if (usesRecipe) {
            JedisRecipe.listen(db, channel, (source, message) -> handler.accept(message));
            return;
        }

        db.subscribe(new JedisPubSub() {
            @Override
            public void onMessage(String source, String message) {
                handler.accept(message);
            }
        }, channel);
    }
}
