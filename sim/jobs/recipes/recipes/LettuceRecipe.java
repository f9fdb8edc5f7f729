// Recipe: Lettuce 7.9.0
// Requires: 6.1
// Recovery: 10 s
// Recovery (cluster): 15 s
// Price (reconnect): A server that is down gets more connection attempts.
// Price (connect): A slower connection attempt fails.
// Price (dead-connection): The TCP options need io.netty:netty-transport-native-epoll. A
//   connection closes if the network is down, or a stalled server leaves its buffer full,
//   for 7 s.
// Price (dns): The JVM looks up every name every 5 s. Set this before its first lookup.
// Price (sentinel): A Sentinel that takes over 5 s is skipped.
// Price (resend): Calls fail instead of waiting while the client is disconnected.
// Price (topology): A cluster client connects to every node once a minute, and up to every
//   5 s while a node is unreachable.
// Limit (standalone, redirect, readonly): Lettuce does not follow REDIRECT, so it needs
//   Sentinel or a name that moves to the new primary.
// Limit (dns, readonly): No option makes Lettuce leave a demoted primary. Open a
//   new connection after a RedisReadOnlyException, or end each failover with
//   CLIENT KILL TYPE normal on the old primary, as Sentinel does.
//   Fails: planned, slow-hand-over, failback
// Limit (dns, standalone, sentinel, timeout, subscriber): No option makes Lettuce leave a
//   frozen server promptly, because its host still answers, and a command timeout keeps the
//   connection. Keep that timeout short, and reconnect when it expires.
//   Fails: frozen-primary
// Limit (cluster, timeout, topology, subscriber): No option makes Lettuce leave a frozen
//   node before its next periodic refresh. Keep the command timeout short, and call
//   refreshPartitionsAsync() on the RedisClusterClient when it expires.
//   Fails: frozen-primary
// Limit (cluster, resend): Lettuce repeats a command whose reply is lost, so make writes
//   idempotent. Do not set REJECT_COMMANDS here: it also fails a connection's first call to
//   each healthy node.
//   Fails: closed-connection

// --- all
import io.lettuce.core.RedisURI;
import io.lettuce.core.SocketOptions;
import io.lettuce.core.resource.ClientResources;
// --- dns, standalone, sentinel
import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
// --- cluster
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.RedisClusterClient;
// --- cluster, topology
import io.lettuce.core.cluster.ClusterTopologyRefreshOptions;
import io.lettuce.core.cluster.models.partitions.RedisClusterNode.NodeFlag;
// --- resend
import io.lettuce.core.ClientOptions.DisconnectedBehavior;
// --- dead-connection
import io.lettuce.core.resource.EpollProvider;
// --- reconnect
import io.lettuce.core.resource.Delay;
import java.util.concurrent.TimeUnit;
// --- connect, dead-connection, reconnect, topology
import java.time.Duration;
// --- whole-file
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Arrays;
import java.util.Properties;
// --- all

final class LettuceRecipe {
    private static final ClientResources RESOURCES = ClientResources.builder()
        // [reconnect] Backs off to 4 s, with jitter. The default grows to 30 s without it.
        .reconnectDelay(Delay.fullJitter(
            Duration.ZERO, Duration.ofSeconds(4), 100, TimeUnit.MILLISECONDS))

        .build();

    private static SocketOptions socketOptions() {
        var socket = SocketOptions.builder();
        // [connect] Gives up on a lost host. This limits only TCP's handshake, not TLS's.
        socket.connectTimeout(Duration.ofSeconds(2));
        // [dead-connection, since 6.2.7] Leaves a lost host after 7 s. Add the
        // dependency io.netty:netty-transport-native-epoll, with classifier linux-x86_64
        // or, on Arm, linux-aarch_64.
        if (EpollProvider.isAvailable()) {
            socket.keepAlive(SocketOptions.KeepAliveOptions.builder().enable().count(3)
                .idle(Duration.ofSeconds(4)).interval(Duration.ofSeconds(1)).build());
            socket.tcpUserTimeout(SocketOptions.TcpUserTimeoutOptions // Needs Lettuce 6.2.7.
                .builder().enable().tcpUserTimeout(Duration.ofSeconds(7)).build());
        }

        return socket.build();
    }

    // --- dns, standalone, sentinel
    static RedisClient client(RedisURI uri, ClientOptions.Builder options) {
        // --- whole-file
        if (isLettuceOlderThan(6, 7, 1)) {
            throw new IllegalStateException("This recipe needs Lettuce 6.7.1 or later");
        }

        // --- dns
        // [dns] Lettuce 6 uses the JVM's cache of 30 s. Set this before the first lookup.
        java.security.Security.setProperty("networkaddress.cache.ttl", "5");
        // --- sentinel
        // [sentinel] Asks the next Sentinel if one is frozen. The default is 60 s.
        uri.getSentinels().forEach(sentinel -> sentinel.setTimeout(Duration.ofSeconds(5)));
        // --- dns, standalone, sentinel
        // [resend, since 6.7.1] Fails unanswered calls, and all calls while disconnected.
        options.disconnectedBehavior(DisconnectedBehavior.REJECT_COMMANDS);

        var client = RedisClient.create(RESOURCES, uri);
        client.setOptions(options.socketOptions(socketOptions()).build());
        return client;
    }
    // --- cluster, topology
    @SuppressWarnings("deprecation") // Only Lettuce 6 needs the triggers enabled.
    // --- cluster
    static RedisClusterClient clusterClient(
            Iterable<RedisURI> seeds, ClusterClientOptions.Builder options) {
        // [topology] Asks every node for the slot map, after a failure and once a minute.
        options.topologyRefreshOptions(ClusterTopologyRefreshOptions.builder()
            .enableAllAdaptiveRefreshTriggers().refreshTriggersReconnectAttempts(1)
            .adaptiveRefreshTriggersTimeout(Duration.ofSeconds(5))
            .enablePeriodicRefresh().build());
        // [topology, since 6.1.6] Reroutes the calls that wait for a replaced primary.
        options.validateClusterNodeMembership(false).nodeFilter(node ->
            !node.getSlots().isEmpty() || (node.isConnected() && !node.is(NodeFlag.FAIL)));

        var client = RedisClusterClient.create(RESOURCES, seeds);
        client.setOptions(options.socketOptions(socketOptions()).build());
        return client;
    }
    // --- whole-file

    /** Reads the jar's own record of its version. An unknown version counts as new. */
    private static boolean isLettuceOlderThan(int... needed) {
        var jar = new Properties();
        var path = "/META-INF/maven/io.lettuce/lettuce-core/pom.properties";
        try (var file = RedisClient.class.getResourceAsStream(path)) {
            if (file == null) {
                return false;
            }
            jar.load(file);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }

        var parts = Arrays.stream(jar.getProperty("version").split("\\D+"));
        return Arrays.compare(parts.mapToInt(Integer::parseInt).toArray(), needed) < 0;
    }
    // --- all
}
