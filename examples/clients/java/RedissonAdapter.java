import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.redisson.Redisson;
import org.redisson.api.RBlockingDeque;
import org.redisson.api.RedissonClient;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;

/** Redisson's counters, queues and topics. */
final class RedissonAdapter implements Client {
    private final boolean usesRecipe;
    private final RedissonClient db;

    RedissonAdapter(boolean usesRecipe) {
        this.usesRecipe = usesRecipe;

        Config config = usesRecipe ? recipe() : defaults();
        config.setCodec(StringCodec.INSTANCE);
        // The default of 32 threads for each client only makes the simulation slower.
        config.setNettyThreads(2);
        db = Redisson.create(config);
    }

    private static Config recipe() {
        return switch (Deployment.mode()) {
            case "cluster" -> RedissonRecipe.cluster(urls("NODES"));
            case "sentinel" ->
                RedissonRecipe.sentinel(Deployment.setting("SERVICE"), urls("SENTINELS"));
            case "standalone" -> RedissonRecipe.replicated(urls("NODES"));
            default -> RedissonRecipe.single("redis://" + Deployment.address());
        };
    }

    private static Config defaults() {
        var config = new Config();
        switch (Deployment.mode()) {
            case "cluster" -> config.useClusterServers().addNodeAddress(urls("NODES"));
            case "sentinel" -> config.useSentinelServers()
                .setMasterName(Deployment.setting("SERVICE"))
                .addSentinelAddress(urls("SENTINELS"));
            default -> config.useSingleServer().setAddress("redis://" + Deployment.address());
        }
        return config;
    }

    private static String[] urls(String name) {
        return Deployment.addresses(name).stream()
            .map(address -> "redis://" + address)
            .toArray(String[]::new);
    }

    @Override
    public long increment(String key) {
        return db.getAtomicLong(key).incrementAndGet();
    }

    @Override
    public void push(String queue, String job) {
        db.getBlockingDeque(queue).add(job);
    }

    @Override
    public void work(String queue, String taken, Consumer<String> handler) {
        RBlockingDeque<String> jobs = db.getBlockingDeque(queue);
        if (usesRecipe) {
            RedissonRecipe.work(jobs, db.getBlockingDeque(taken), handler);
            return;
        }

        String job = jobs.pollAsync(BLOCK_SECONDS, TimeUnit.SECONDS).toCompletableFuture().join();
        if (job != null) {
            handler.accept(job);
        }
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
