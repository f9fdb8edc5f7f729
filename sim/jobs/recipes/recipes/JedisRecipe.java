// Recipe: Jedis 8.0.2
// Requires: 5.0
// Recovery: 10 s
// Recovery (cluster): 35 s
// Price (dns): The JVM looks up every name every 5 s. Set this before its first lookup.
// Price (timeout): It would end an idle subscription, which so needs a client of its own.
// Price (topology): A cluster client opens a connection every 30 s.
// Limit (standalone, redirect, readonly): Jedis does not follow REDIRECT, so it needs
//   Sentinel or a name that moves to the new primary.
// Limit (dns, readonly): No option makes Jedis leave a demoted primary. Call
//   getPool().clear() after a READONLY error, also in a pipeline or a transaction, or end
//   each failover with CLIENT KILL TYPE normal on the old primary.
//   Fails: planned, slow-hand-over, failback
// Limit (dead-connection): Jedis has no keepalive timers, so a call that blocks without a
//   limit stays with a lost host. Limit it, or lower the sysctls net.ipv4.tcp_keepalive_*.
// Limit (subscriber): No option makes a subscriber leave a silent server. Lower the sysctls
//   net.ipv4.tcp_keepalive_* to detect a lost host, and subscribe again after an exception.
//   Fails: silent-host, silent-host-and-sentinel, frozen-primary, partition
// Limit (cluster, topology): A client that sends only pipelines keeps failing until its
//   next periodic refresh. After such a failure, send a single command for the same key.
// Limit (cluster, resend): Jedis repeats a command whose reply is lost. maxAttempts = 1
//   stops that, but also fails every redirected call, so make writes idempotent instead.
//   Fails: lost-reply, closed-connection

// --- all
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.JedisClientConfig;
// --- cluster, topology
import java.time.Duration;
import java.util.Set;
import redis.clients.jedis.ConnectionPoolConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisCluster;
// --- all

final class JedisRecipe {
    // This must be 5 s more than the longest time for which a call blocks.
    private static final int READ_TIMEOUT_SECONDS = 7;

    /** Completes your configuration for the data nodes. Do not use it for Sentinels. */
    static JedisClientConfig config(DefaultJedisClientConfig.Builder config,
            boolean subscribes) {
        // --- dns
        // [dns] The JVM caches addresses for 30 s. Set this before its first lookup.
        java.security.Security.setProperty("networkaddress.cache.ttl", "5");
        // --- all
        // [timeout] Ends a blocking call to a silent server, but also an idle subscription.
        // If a call blocks without a limit, omit this.
        if (!subscribes) {
            config.blockingSocketTimeoutMillis(READ_TIMEOUT_SECONDS * 1000);
        }

        return config.build();
    }
    // --- cluster

    // [topology, since 5.1] Reloads the slot map every 30 s, which a failed pipeline does
    // not do. RedisClusterClient's builder calls this option topologyRefreshPeriod.
    @SuppressWarnings("deprecation")
    static JedisCluster cluster(Set<HostAndPort> seeds, JedisClientConfig config) {
        var refreshPeriod = Duration.ofSeconds(30);
        int attempts = JedisCluster.DEFAULT_MAX_ATTEMPTS;
        var retryFor = Duration.ofMillis(attempts * config.getSocketTimeoutMillis());
        return new JedisCluster( // This needs Jedis 5.1 or later.
            seeds, config, new ConnectionPoolConfig(), refreshPeriod, attempts, retryFor);
    }
    // --- all
}
