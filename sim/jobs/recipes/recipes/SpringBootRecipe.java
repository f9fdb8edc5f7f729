// Recipe: Spring Boot 4.2.1
// Requires: 6.3
// Recovery: 10 s
// Recovery (cluster): 15 s
// Price (dns): The JVM looks up every name every 5 s. Set this before its first lookup.
// Price (reconnect): A server that is down gets more connection attempts. A factory that
//   starts late or restarts gets only this option.
// Price (dead-connection): The TCP options need io.netty:netty-transport-native-epoll. A
//   connection closes if the network is down, or a stalled server leaves its buffer full,
//   for 7 s.
// Price (resend): Calls fail instead of waiting while the client is disconnected.
// Price (topology): A cluster client connects to every node once a minute, and up to every
//   5 s while a node is unreachable.
// Limit (standalone, redirect, readonly): Lettuce does not follow REDIRECT, so it needs
//   Sentinel or a name that moves to the new primary.
// Limit (dns, readonly): No setting makes Lettuce leave a demoted primary. Call
//   the factory's resetConnection() after a READONLY error, or end each failover with
//   CLIENT KILL TYPE normal on the old primary, as Sentinel does.
//   Fails: planned, slow-hand-over, failback
// Limit (dns, standalone, sentinel, timeout, subscriber): No setting makes Lettuce leave a
//   frozen server promptly: even spring.data.redis.timeout keeps the connection. Keep that
//   timeout short, and call the factory's resetConnection() when it expires.
//   Fails: frozen-primary
// Limit (cluster, timeout, topology, subscriber): No setting makes Lettuce leave a frozen
//   node before its next periodic refresh. Keep the command timeout short, and call
//   refreshPartitionsAsync() on the factory's getNativeClient(), a RedisClusterClient, when
//   it expires.
//   Fails: frozen-primary
// Limit (sentinel): Sentinels have no timeout of their own, so a frozen one delays each new
//   connection by the command timeout. Keep that as short as your calls allow.
// Limit (sentinel, connect): Without a pool, each pipeline and blocking call opens a
//   connection, and asks the Sentinels in order. While the first one's host is lost, each
//   such call waits for the connect timeout, and no option changes that order.
//   Fails: silent-host-and-sentinel
// Limit (cluster, resend): Lettuce repeats a command whose reply is lost, so make writes
//   idempotent. Do not set REJECT_COMMANDS here: it also fails a connection's first call to
//   each healthy node.
//   Fails: closed-connection

// --- dns, standalone, sentinel, dead-connection, resend
import io.lettuce.core.RedisClient;
// --- cluster, dead-connection, topology
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.RedisClusterClient;
// --- cluster, topology
import io.lettuce.core.cluster.ClusterTopologyRefreshOptions;
import io.lettuce.core.cluster.models.partitions.RedisClusterNode.NodeFlag;
// --- resend
import io.lettuce.core.ClientOptions.DisconnectedBehavior;
// --- dead-connection
import io.lettuce.core.SocketOptions;
import io.lettuce.core.resource.EpollProvider;
// --- reconnect
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.Delay;
import java.util.concurrent.TimeUnit;
// --- dead-connection, reconnect, topology
import java.time.Duration;
// --- whole-file
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Arrays;
import java.util.Properties;
// --- dead-connection, resend, topology
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
// --- all
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.stereotype.Component;

/** Adds to Boot's connection factory or your own. Put it in your application's package. */
@Component
class SpringBootRecipe implements BeanPostProcessor {
    // --- dns
    // [dns] Boot 3 uses the JVM's cache of 30 s. If anything looks up a name before this
    // class loads, start Java with -Dsun.net.inetaddr.ttl=5 instead.
    static {
        java.security.Security.setProperty("networkaddress.cache.ttl", "5");
    }

    // --- all
    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        // [reconnect] Backs off to 4 s with jitter, not to 30 s. If you build the factory,
        // pass the ClientResources bean to its configuration's clientResources().
        if (bean instanceof ClientResources resources) {
            var delay = Delay.fullJitter(
                Duration.ZERO, Duration.ofSeconds(4), 100, TimeUnit.MILLISECONDS);
            return resources.mutate().reconnectDelay(delay)
                .eventLoopGroupProvider(resources.eventLoopGroupProvider()).build();
        }

        // --- dead-connection, resend, topology
        if (bean instanceof LettuceConnectionFactory factory
                && factory.isRunning()) { // Needs Boot 3.2.
            // --- dns, standalone, sentinel, dead-connection, resend
            if (factory.getNativeClient() instanceof RedisClient client) {
                configure(client);
            }
            // --- cluster, dead-connection, topology
            if (factory.getNativeClient() instanceof RedisClusterClient client) {
                configure(client);
            }
            // --- dead-connection, resend, topology
            factory.resetConnection(); // An eager factory has already connected.
        }
        // --- all
        return bean;
    }
    // --- dns, standalone, sentinel, dead-connection, resend

    private static void configure(RedisClient client) {
        var own = client.getOptions();
        var options = own.mutate();
        // [dead-connection] Leaves a lost host after 7 s. Add the
        // dependency io.netty:netty-transport-native-epoll, with classifier linux-x86_64
        // or, on Arm, linux-aarch_64.
        options.socketOptions(withTimeouts(own.getSocketOptions()));
        // [resend, since 6.7.1] Fails unanswered calls, and all calls while disconnected.
        options.disconnectedBehavior(DisconnectedBehavior.REJECT_COMMANDS);
        // --- whole-file
        if (isLettuceOlderThan(6, 7, 1)) {
            // Boot 3 has such a version, so it keeps its own behaviour.
            options.disconnectedBehavior(own.getDisconnectedBehavior());
        }
        // --- dns, standalone, sentinel, dead-connection, resend

        client.setOptions(options.build());
    }
    // --- cluster, dead-connection, topology

    @SuppressWarnings("deprecation") // Only Boot 3 needs refresh triggers enabled.
    private static void configure(RedisClusterClient client) {
        var own = (ClusterClientOptions) client.getOptions();
        var options = own.mutate();
        // [dead-connection] Leaves a lost host after 7 s. Add the
        // dependency io.netty:netty-transport-native-epoll, with classifier linux-x86_64
        // or, on Arm, linux-aarch_64.
        options.socketOptions(withTimeouts(own.getSocketOptions()));
        // [topology] Asks for the slot map after a failure, and by default once a minute.
        var refresh = own.getTopologyRefreshOptions();
        options.topologyRefreshOptions(ClusterTopologyRefreshOptions.builder()
            .enableAllAdaptiveRefreshTriggers().refreshTriggersReconnectAttempts(1)
            .adaptiveRefreshTriggersTimeout(Duration.ofSeconds(5))
            .enablePeriodicRefresh(refresh.getRefreshPeriod())
            .dynamicRefreshSources(refresh.useDynamicRefreshSources()).build());
        // [topology] Reroutes the calls that wait for a replaced primary.
        options.validateClusterNodeMembership(false).nodeFilter(own.getNodeFilter().and(
            node -> !node.getSlots().isEmpty()
                || (node.isConnected() && !node.is(NodeFlag.FAIL))));

        client.setOptions(options.build());
    }
    // --- dead-connection

    private static SocketOptions withTimeouts(SocketOptions own) {
        if (own.isEnableTcpUserTimeout() || !EpollProvider.isAvailable()) {
            return own;
        }

        var socket = own.mutate()
            .keepAlive(SocketOptions.KeepAliveOptions.builder().enable().count(3)
                .idle(Duration.ofSeconds(4)).interval(Duration.ofSeconds(1)).build())
            .tcpUserTimeout(SocketOptions.TcpUserTimeoutOptions.builder().enable()
                .tcpUserTimeout(Duration.ofSeconds(7)).build());
        if (own.getConnectTimeout().toSeconds() == SocketOptions.DEFAULT_CONNECT_TIMEOUT) {
            socket.connectTimeout(Duration.ofSeconds(2)); // This does not include TLS.
        }
        return socket.build();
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
