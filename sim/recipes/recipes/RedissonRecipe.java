// Recipe: Redisson 4.8.0
// Recovery: 10 s
// Price: A client tries to reconnect more often during a long outage.
// Limit (standalone, redirect, readonly): useSingleServer() stays with a demoted primary.
//   List all nodes in useReplicatedServers(), and set its ReadMode to MASTER.
// Limit (resend): Redisson repeats a script whose reply is lost. setRetryAttempts(0) stops
//   that, but also fails calls that wait for a connection, so make scripts idempotent.

// --- all
import org.redisson.config.BaseConfig;
// --- reconnect
import java.time.Duration;
import org.redisson.config.EqualJitterDelay;
// --- all

final class RedissonRecipe {
    /** Takes the result of useSingleServer(), useClusterServers() or the like. */
    static void configure(BaseConfig<?> servers) {
        // [connect] Gives up on a host that does not answer. The default is 10 s.
        servers.setConnectTimeout(5000);
        // [reconnect, since 3.48] Backs off to 4 s instead of 10 s, with the same jitter.
        servers.setReconnectionDelay(
            new EqualJitterDelay(Duration.ofMillis(100), Duration.ofSeconds(4)));
    }
}
