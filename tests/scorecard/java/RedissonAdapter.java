import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.redisson.Redisson;
import org.redisson.api.BatchOptions;
import org.redisson.api.BatchOptions.ExecutionMode;
import org.redisson.api.RBlockingDeque;
import org.redisson.api.RedissonClient;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.BaseConfig;
import org.redisson.config.Config;

/** Redisson's counters, queues and topics. */
final class RedissonAdapter implements Client {
    private final RedissonClient db;

    RedissonAdapter(boolean usesRecipe) {
        var config = new Config().setCodec(StringCodec.INSTANCE).setPassword(Deployment.PASSWORD);
        // The default of 32 threads for each client only makes the simulation slower.
        config.setNettyThreads(2);

        BaseConfig<?> servers = switch (Deployment.mode()) {
            case "cluster" -> config.useClusterServers().addNodeAddress(urls("NODES"));
            case "sentinel" -> config.useSentinelServers()
                .setMasterName(Deployment.setting("SERVICE"))
                .setSentinelPassword(Deployment.SENTINEL_PASSWORD)
                .addSentinelAddress(urls("SENTINELS"));
            default -> config.useSingleServer().setAddress(Deployment.url(Deployment.address()));
        };
        if (usesRecipe) {
            RedissonRecipe.configure(servers);
        }

        db = Redisson.create(config);
    }

    private static String[] urls(String name) {
        return Deployment.addresses(name).stream().map(Deployment::url).toArray(String[]::new);
    }

    @Override
    public boolean isShared() {
        return true;
    }

    @Override
    public long increment(String key) {
        return db.getAtomicLong(key).incrementAndGet();
    }

    @Override
    public long pipeline(String key) {
        return sendBatch(key, ExecutionMode.IN_MEMORY);
    }

    @Override
    public long transaction(String key) {
        return sendBatch(key, ExecutionMode.IN_MEMORY_ATOMIC);
    }

    private long sendBatch(String key, ExecutionMode mode) {
        var batch = db.createBatch(BatchOptions.defaults().executionMode(mode));
        batch.getBucket(key).getAsync();
        batch.getAtomicLong(key).addAndGetAsync(1);
        return (Long) batch.execute().getResponses().get(1);
    }

    @Override
    public void set(String key, String value) {
        db.getBucket(key).set(value);
    }

    @Override
    public List<Supplier<?>> getMany(String key, int count) {
        var replies = new ArrayList<Supplier<?>>();
        while (replies.size() < count) {
            replies.add(db.getBucket(key).getAsync().toCompletableFuture()::join);
        }
        return replies;
    }

    @Override
    public void push(String queue, String job) {
        db.getBlockingDeque(queue).add(job);
    }

    @Override
    public String pop(String queue, int seconds) {
        RBlockingDeque<String> jobs = db.getBlockingDeque(queue);
        var job = seconds == 0 ? jobs.takeAsync() : jobs.pollAsync(seconds, TimeUnit.SECONDS);
        return job.toCompletableFuture().join();
    }

    @Override
    public long publish(String channel, String message) {
        return db.getTopic(channel).publish(message);
    }

    @Override
    public void subscribe(String channel, Consumer<String> handler) {
        db.getTopic(channel)
            .addListener(String.class, (source, message) -> handler.accept(message));
    }
}
