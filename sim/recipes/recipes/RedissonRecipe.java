// Recipe: Redisson 4.8.0
// Price: A call may throw an exception during a failover, and may have run. Redisson still
//   repeats a script whose reply is lost. Fewer connections are ready for a burst of calls.
//   A job may be delivered twice.

// --- all
import java.time.Duration;
import org.redisson.config.BaseConfig;
import org.redisson.config.Config;
import org.redisson.config.EqualJitterDelay;
// --- standalone
import org.redisson.config.ReadMode;
// --- worker
import java.util.function.Consumer;
import org.redisson.api.RBlockingDeque;
import org.redisson.api.queue.DequeMoveArgs;
// --- all

/** Add your password and codec to the Config, and pass it to Redisson.create. */
final class RedissonRecipe {
    // The longest time for which a command blocks or runs.
    private static final int LONGEST_COMMAND_SECONDS = 2;

    private RedissonRecipe() {}

    private static <T extends BaseConfig<T>> T tune(T servers) {
        // [connect] Gives up on a host that does not answer.
        servers.setConnectTimeout(1000);
        // [timeout, sentinel] Limits the wait for a reply.
        servers.setTimeout((LONGEST_COMMAND_SECONDS + 1) * 1000);
        // [dead-connection, subscriber] Closes a connection that leaves a ping unanswered.
        servers.setPingConnectionInterval((LONGEST_COMMAND_SECONDS + 1) * 1000);
        // [reconnect] Tries at least once a second. The default delay grows to 10 s.
        servers.setReconnectionDelay(
            new EqualJitterDelay(Duration.ofMillis(100), Duration.ofSeconds(1)));

        return servers;
    }

    // --- dns
    static Config single(String url) {
        var config = new Config();
        var server = tune(config.useSingleServer()).setAddress(url);
        // [dns, readonly] Follows the name to the new primary.
        server.setDnsMonitoringInterval(1000);
        // [reconnect] Redisson restores only two connections at a time, of 24 by default.
        server.setConnectionMinimumIdleSize(2);

        return config;
    }

    // --- standalone
    static Config replicated(String... urls) {
        var config = new Config();
        // [readonly] Asks all nodes which of them is the primary.
        var servers = tune(config.useReplicatedServers()).addNodeAddress(urls);
        servers.setScanInterval(1000).setReadMode(ReadMode.MASTER);
        // [reconnect] Redisson restores only two connections at a time, of 24 by default.
        servers.setMasterConnectionMinimumIdleSize(2).setSlaveConnectionMinimumIdleSize(2);

        return config;
    }

    // --- sentinel
    static Config sentinel(String service, String... urls) {
        var config = new Config();
        var servers = tune(config.useSentinelServers()).addSentinelAddress(urls);
        servers.setMasterName(service);
        // [reconnect] Redisson restores only two connections at a time, of 24 by default.
        servers.setMasterConnectionMinimumIdleSize(2).setSlaveConnectionMinimumIdleSize(2);

        return config;
    }

    // --- cluster
    static Config cluster(String... urls) {
        var config = new Config();
        var servers = tune(config.useClusterServers()).addNodeAddress(urls);
        // [topology] Reloads the slot map every second.
        servers.setScanInterval(1000);
        // [reconnect] Redisson restores only two connections at a time, of 24 by default.
        servers.setMasterConnectionMinimumIdleSize(2).setSlaveConnectionMinimumIdleSize(2);

        return config;
    }

    // --- worker
    // [job] Keeps each job in the list `taken` until it is done. Each worker has its own
    // list, with the queue's hash tag in a cluster. Unlike peek, move never asks a replica.
    static <T> void work(RBlockingDeque<T> queue, RBlockingDeque<T> taken,
            Consumer<T> handler) {
        var toTaken = DequeMoveArgs.pollFirst().addLastTo(taken.getName());
        T job = taken.move(toTaken);
        if (job == null) {
            job = queue.move(Duration.ofSeconds(LONGEST_COMMAND_SECONDS), toTaken);
        }
        if (job != null) {
            handler.accept(job);
            taken.remove(job);
        }
    }
    // --- all
}
