import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.sync.RedisStringCommands;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.masterreplica.MasterReplica;

/** Lettuce's synchronous API in a failover of `rebound serve`. */
public final class LettuceExample {
    private LettuceExample() {}

    private static RedisStringCommands<String, String> connect() {
        var node = RedisURI.create("redis://" + Application.setting("HOST") + ":"
                + Application.setting("PORT") + "?clientName=lettuce");
        return switch (Application.setting("MODE")) {
            case "cluster" -> RedisClusterClient.create(node).connect().sync();
            case "sentinel" -> {
                var sentinels = RedisURI.create("redis-sentinel://" + Application.setting("SENTINELS")
                        + "?clientName=lettuce&sentinelMasterId=" + Application.setting("SERVICE"));
                sentinels.getSentinels().forEach(sentinel -> sentinel.setClientName("lettuce"));
                yield MasterReplica.connect(RedisClient.create(), StringCodec.UTF8, sentinels).sync();
            }
            default -> RedisClient.create(node).connect().sync();
        };
    }

    public static void main(String[] arguments) throws Exception {
        var client = connect();
        Application.run(key -> client.set(key, key), client::get);
    }
}
