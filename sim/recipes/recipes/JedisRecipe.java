// Recipe: Jedis 8.0.2
// Price: A call throws an exception during a failover, and the caller must handle it. A
//   write that failed may have run, and a job may be delivered twice. The blocking timeout
//   also ends an idle subscription, unless it has the recipe's heartbeat.
// Limit (standalone): Jedis does not follow REDIRECT, so it stays with a demoted primary.

// --- all
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisClientConfig;
import redis.clients.jedis.UnifiedJedis;
// --- dns, standalone
import java.security.Security;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.exceptions.JedisDataException;
import redis.clients.jedis.executors.CommandExecutor;
import redis.clients.jedis.providers.PooledConnectionProvider;
// --- dns, standalone, cluster
import redis.clients.jedis.CommandObject;
import redis.clients.jedis.Connection;
import redis.clients.jedis.ConnectionPoolConfig;
import redis.clients.jedis.exceptions.JedisConnectionException;
// --- sentinel, cluster
import java.util.Set;
// --- sentinel
import redis.clients.jedis.RedisSentinelClient;
// --- cluster
import java.time.Duration;
import redis.clients.jedis.RedisClusterClient;
import redis.clients.jedis.StaticCommandFlagsRegistry;
import redis.clients.jedis.exceptions.JedisClusterOperationException;
import redis.clients.jedis.executors.ClusterCommandExecutor;
import redis.clients.jedis.providers.ClusterConnectionProvider;
// --- subscriber
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import redis.clients.jedis.JedisPubSub;
import redis.clients.jedis.exceptions.JedisException;
// --- worker
import java.util.function.Consumer;
import redis.clients.jedis.args.ListDirection;
// --- all

final class JedisRecipe {
    // The longest time for which a command blocks or runs.
    private static final int LONGEST_COMMAND_SECONDS = 2;

    private JedisRecipe() {}

    /** Add your password and TLS options, and pass the result to connect. */
    static DefaultJedisClientConfig.Builder config() {
        var config = DefaultJedisClientConfig.builder();
        // [connect] Gives up on a host that does not answer.
        config.connectionTimeoutMillis(1000);
        // [timeout] Leaves a silent server. By default, a blocking call waits forever.
        config.socketTimeoutMillis((LONGEST_COMMAND_SECONDS + 1) * 1000);
        config.blockingSocketTimeoutMillis((LONGEST_COMMAND_SECONDS + 1) * 1000);

        return config;
    }

    // --- dns, standalone
    static UnifiedJedis connect(HostAndPort address, JedisClientConfig config) {
        // [dns] The JVM caches addresses for 30 s. Set this before its first lookup.
        Security.setProperty("networkaddress.cache.ttl", "1");

        var provider =
            new PooledConnectionProvider(address, config, new ConnectionPoolConfig());

        // [readonly] Drops the pool's connections to a demoted or dead primary.
        var executor = new CommandExecutor() {
            @Override
            public <T> T executeCommand(CommandObject<T> command) {
                Connection connection = provider.getConnection();
                try {
                    return connection.executeCommand(command);
                } catch (JedisConnectionException | JedisDataException error) {
                    if (connection.isBroken() || error.toString().contains("READONLY")) {
                        connection.setBroken();
                        provider.getPool().clear();
                    }
                    throw error;
                } finally {
                    connection.close();
                }
            }
            @Override
            public void close() {
                provider.close();
            }
        };
        return RedisClient.builder().clientConfig(config)
            .connectionProvider(provider).commandExecutor(executor).build();
    }

    // --- sentinel
    static UnifiedJedis connect(String service, Set<HostAndPort> sentinels,
            JedisClientConfig config) {
        // Sentinels have their own sentinelClientConfig. Give it no blocking timeout.
        return RedisSentinelClient.builder()
            .masterName(service).sentinels(sentinels).clientConfig(config).build();
    }

    // --- cluster
    static UnifiedJedis connect(Set<HostAndPort> seeds, JedisClientConfig config) {
        // [topology] Reloads the slot map, even if no call fails.
        var provider = new ClusterConnectionProvider(
            seeds, config, new ConnectionPoolConfig(), Duration.ofSeconds(3));

        // [resend, reconnect] Fails a command whose reply is lost, which Jedis would
        // repeat. Retries a refused connection sooner: the default can sleep for 10 s.
        var flags = StaticCommandFlagsRegistry.registry();
        Duration retryFor = Duration.ofSeconds(10);
        var executor = new ClusterCommandExecutor(provider, 20, retryFor, flags) {
            @Override
            protected <T> T execute(Connection connection, CommandObject<T> command) {
                try {
                    return super.execute(connection, command);
                } catch (JedisConnectionException error) {
                    throw new JedisClusterOperationException("It may have run", error);
                }
            }
            @Override
            protected void sleep(long backoffMillis) {
                super.sleep(500);
            }
        };
        return RedisClusterClient.builder().nodes(seeds).clientConfig(config)
            .connectionProvider(provider).commandExecutor(executor).build();
    }

    // --- subscriber
    // [subscriber] Subscribes again after an error. The heartbeat repeats SUBSCRIBE, whose
    // reply keeps a healthy connection from timing out.
    static void listen(UnifiedJedis db, String channel, BiConsumer<String, String> handler)
            throws InterruptedException {
        while (true) {
            var listener = new JedisPubSub() {
                @Override
                public void onMessage(String source, String message) {
                    handler.accept(source, message);
                }
            };
            var heartbeat = Executors.newSingleThreadScheduledExecutor();
            heartbeat.scheduleWithFixedDelay(() -> {
                if (listener.isSubscribed()) {
                    listener.subscribe(channel);
                }
            }, 1, 1, TimeUnit.SECONDS);
            try {
                db.subscribe(listener, channel);
            } catch (JedisException error) {
                System.err.println("Subscribing again after " + error);
            } finally {
                heartbeat.shutdownNow();
            }
            Thread.sleep(250);
        }
    }

    // --- worker
    // [job] Keeps each job in the list `taken` until it is done. Each worker has its own
    // list, with the queue's hash tag in a cluster.
    static void work(UnifiedJedis db, String queue, String taken,
            Consumer<String> handler) {
        String job = db.lindex(taken, 0);
        if (job == null) {
            job = db.blmove(queue, taken, ListDirection.LEFT, ListDirection.RIGHT,
                LONGEST_COMMAND_SECONDS);
        }
        if (job != null) {
            handler.accept(job);
            db.lrem(taken, 1, job);
        }
    }
    // --- all
}
