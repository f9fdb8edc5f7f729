import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.async.RedisAsyncCommands;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.api.async.RedisClusterAsyncCommands;
import io.lettuce.core.cluster.api.sync.RedisClusterCommands;
import io.lettuce.core.pubsub.RedisPubSubAdapter;
import io.lettuce.core.pubsub.StatefulRedisPubSubConnection;
import io.lettuce.core.resource.ClientResources;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** Lettuce's synchronous API, and its futures for batches. */
final class LettuceAdapter implements Client {
    private static final ClientResources DEFAULT_RESOURCES = ClientResources.create();

    private final RedisClusterCommands<String, String> db;
    private final RedisClusterAsyncCommands<String, String> futures;
    private final Supplier<StatefulRedisPubSubConnection<String, String>> connectPubSub;

    LettuceAdapter(boolean usesRecipe) {
        if (Deployment.isCluster()) {
            var seeds = Deployment.addresses("NODES").stream()
                .map(address -> uri(address, Deployment.PASSWORD))
                .toList();
            RedisClusterClient client = usesRecipe
                ? LettuceRecipe.clusterClient(seeds, ClusterClientOptions.builder())
                : RedisClusterClient.create(DEFAULT_RESOURCES, seeds);

            var connection = client.connect();
            db = connection.sync();
            futures = connection.async();
            connectPubSub = client::connectPubSub;
        } else {
            RedisClient client = usesRecipe
                ? LettuceRecipe.client(primary(), ClientOptions.builder())
                : RedisClient.create(DEFAULT_RESOURCES, primary());

            var connection = client.connect();
            db = connection.sync();
            futures = connection.async();
            connectPubSub = client::connectPubSub;
        }
    }

    private static RedisURI primary() {
        if (!Deployment.mode().equals("sentinel")) {
            return uri(Deployment.address(), Deployment.PASSWORD);
        }

        var service = RedisURI.builder().withSentinelMasterId(Deployment.setting("SERVICE"));
        for (String address : Deployment.addresses("SENTINELS")) {
            service.withSentinel(uri(address, Deployment.SENTINEL_PASSWORD));
        }
        if (Deployment.USES_TLS) {
            service.withSsl(true).withPassword(Deployment.PASSWORD.toCharArray());
        }
        return service.build();
    }

    private static RedisURI uri(String address, String password) {
        String account = password == null ? "" : ":" + password + "@";
        return RedisURI.create(Deployment.url(account + address));
    }

    @Override
    public long increment(String key) {
        return db.incr(key);
    }

    @Override
    public long pipeline(String key) {
        futures.get(key);
        return futures.incrby(key, 1).toCompletableFuture().join();
    }

    @Override
    public long transaction(String key) {
        var commands = (RedisAsyncCommands<String, String>) futures;
        commands.multi();
        commands.get(key);
        commands.incrby(key, 1);
        return commands.exec().toCompletableFuture().join().<Long>get(1);
    }

    @Override
    public void set(String key, String value) {
        db.set(key, value);
    }

    @Override
    public List<Supplier<?>> getMany(String key, int count) {
        var replies = new ArrayList<Supplier<?>>();
        while (replies.size() < count) {
            replies.add(futures.get(key).toCompletableFuture()::join);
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
        return job == null ? null : job.getValue();
    }

    @Override
    public long publish(String channel, String message) {
        return db.publish(channel, message);
    }

    @Override
    public void subscribe(String channel, Consumer<String> handler) {
        var connection = connectPubSub.get();
        connection.addListener(new RedisPubSubAdapter<>() {
            @Override
            public void message(String source, String message) {
                handler.accept(message);
            }
        });
        connection.sync().subscribe(channel);
    }
}
