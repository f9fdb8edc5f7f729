import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.api.sync.RedisClusterCommands;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.masterreplica.MasterReplica;
import io.lettuce.core.pubsub.RedisPubSubAdapter;
import io.lettuce.core.pubsub.StatefulRedisPubSubConnection;
import io.lettuce.core.resource.ClientResources;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** Lettuce's synchronous API. */
final class LettuceAdapter implements Client {
    private static final ClientResources DEFAULT_RESOURCES = ClientResources.create();

    private final boolean usesRecipe;
    private final RedisClusterCommands<String, String> db;
    private final Supplier<StatefulRedisPubSubConnection<String, String>> connectPubSub;

    LettuceAdapter(boolean usesRecipe, boolean usesMasterReplica) {
        this.usesRecipe = usesRecipe;

        if (Deployment.mode().equals("cluster")) {
            var seeds = Deployment.addresses("NODES").stream()
                .map(address -> RedisURI.create("redis://" + address))
                .toList();
            RedisClusterClient client = usesRecipe
                ? LettuceRecipe.clusterClient(seeds)
                : RedisClusterClient.create(DEFAULT_RESOURCES, seeds);
            db = client.connect().sync();
            connectPubSub = client::connectPubSub;
        } else {
            RedisClient client = usesRecipe
                ? LettuceRecipe.client(uri())
                : RedisClient.create(DEFAULT_RESOURCES, uri());
            db = usesMasterReplica
                ? MasterReplica.connect(client, StringCodec.UTF8, uri()).sync()
                : client.connect().sync();
            connectPubSub = client::connectPubSub;
        }
    }

    private static RedisURI uri() {
        if (Deployment.mode().equals("sentinel")) {
            return RedisURI.create("redis-sentinel://" + Deployment.setting("SENTINELS")
                + "?sentinelMasterId=" + Deployment.setting("SERVICE"));
        }
        return RedisURI.create("redis://" + Deployment.address());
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
            LettuceRecipe.work(db, queue, taken, handler);
            return;
        }

        var job = db.blpop(BLOCK_SECONDS, queue);
        if (job != null) {
            handler.accept(job.getValue());
        }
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
