import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisException;

/** A client for programs.py: Lettuce with its defaults writes through Sentinel every 10 ms. */
final class LettuceClient {
    private LettuceClient() {}

    public static void main(String[] arguments) throws InterruptedException {
        double end = System.nanoTime() + Double.parseDouble(System.getenv("REBOUND_SECONDS")) * 1e9;
        String sentinels = "redis-sentinel://" + System.getenv("REBOUND_SENTINELS");

        try (var client = RedisClient.create(sentinels + "#" + System.getenv("REBOUND_SERVICE"))) {
            var db = client.connect().sync();
            for (int number = 0; System.nanoTime() < end; number++) {
                try {
                    db.set("key:" + number, "value");
                } catch (RedisException error) {
                    System.err.println(error.getMessage());
                }
                Thread.sleep(10);
            }
        }
    }
}
