// Recipe: Redisson 4.8.0
// Recovery: 10 s
// Price (connect): A slower connection attempt fails.
// Price (timeout): Each connection sends a PING every 10 s, and no call may run for longer.
// Price (reconnect): A server that is down gets more connection attempts.
// Limit (standalone, redirect, readonly): useSingleServer() stays with a demoted primary.
//   List all nodes in useReplicatedServers(), and set its ReadMode to MASTER.
// Limit (dns, cluster, readonly, topology): Redisson finds a new primary by polling, every
//   5 s by default. A shorter dnsMonitoringInterval or scanInterval adds constant load.
// Limit (resend): Redisson repeats a script or a batch whose reply is lost or late, so make
//   them idempotent. setRetryAttempts(0) would also fail calls that wait for a connection.

// --- all
import org.redisson.config.BaseConfig;
// --- reconnect
import java.time.Duration;
import org.redisson.config.EqualJitterDelay; // This needs Redisson 3.48 or later.
// --- all

final class RedissonRecipe {
    /** Takes the result of useSingleServer(), useClusterServers() or the like. */
    static void configure(BaseConfig<?> servers) {
        // [connect] Gives up on a host that does not answer. The default is 10 s.
        servers.setConnectTimeout(5000);
        // [timeout] Replaces a silent connection sooner. This
        // must exceed the time for which a call or a batch runs, not counting blocking.
        servers.setPingConnectionInterval(10_000);
        // [reconnect, since 3.48] Backs off to 4 s instead of 10 s, with the same jitter.
        servers.setReconnectionDelay(
            new EqualJitterDelay(Duration.ofMillis(100), Duration.ofSeconds(4)));
    }
}
