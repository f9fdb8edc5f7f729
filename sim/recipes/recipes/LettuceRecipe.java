// Recipe: Lettuce 7.9.0
// Price: A call whose connection breaks throws an exception, and may have run. Other calls
//   wait for the new primary, up to the command timeout (60 s by default). A reply that
//   takes too long fails all calls on its connection. A job may be delivered twice.
// Limit (standalone): Lettuce does not follow REDIRECT, so it stays with a demoted primary.
// Limit (dns): Without netty-resolver-dns, as in Lettuce 6, the JVM caches the old
//   address for 30 s. Start Java with -Dsun.net.inetaddr.ttl=1.

// --- all
import io.lettuce.core.RedisConnectionException;
import io.lettuce.core.RedisURI;
import io.lettuce.core.SocketOptions;
import io.lettuce.core.protocol.CommandHandler;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.Delay;
import io.lettuce.core.resource.NettyCustomizer;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.handler.timeout.IdleStateEvent;
import io.netty.handler.timeout.IdleStateHandler;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
// --- dns, standalone, sentinel
import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
// --- cluster
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.ClusterTopologyRefreshOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.models.partitions.RedisClusterNode.NodeFlag;
import java.util.List;
// --- subscriber
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.StatusOutput;
import io.lettuce.core.protocol.Command;
import io.lettuce.core.protocol.CommandType;
import io.lettuce.core.pubsub.PubSubCommandHandler;
// --- worker
import io.lettuce.core.LMoveArgs;
import io.lettuce.core.api.sync.RedisListCommands;
import java.util.function.Consumer;
// --- all

final class LettuceRecipe {
    // The longest time for which a command blocks or runs.
    private static final int LONGEST_COMMAND_SECONDS = 2;

    private static final ClientResources RESOURCES = ClientResources.builder()
        // [reconnect] Tries at least once a second. The default delay grows to 30 s.
        .reconnectDelay(Delay.exponential(
            Duration.ZERO, Duration.ofSeconds(1), 2, TimeUnit.MILLISECONDS))
        // Gives each connection a Watchdog.
        .nettyCustomizer(new NettyCustomizer() {
            @Override
            public void afterChannelInitialized(Channel channel) {
                channel.pipeline().addFirst(new Watchdog(channel));
            }
        })
        .build();

    private static final SocketOptions SOCKET = SocketOptions.builder()
        // [connect] Gives up on a host that does not answer.
        .connectTimeout(Duration.ofSeconds(1))
        // [dead-connection] Notices a dead host even while a command blocks.
        .keepAlive(SocketOptions.KeepAliveOptions.builder().enable().count(3)
            .idle(Duration.ofSeconds(3)).interval(Duration.ofSeconds(1)).build())

        .build();

    private LettuceRecipe() {}

    // --- dns, standalone, sentinel
    static RedisClient client(RedisURI uri) {
        RedisClient client = RedisClient.create(RESOURCES, uri);
        client.setOptions(ClientOptions.builder().socketOptions(SOCKET).build());
        return client;
    }

    // --- cluster
    static RedisClusterClient clusterClient(List<RedisURI> seeds) {
        RedisClusterClient client = RedisClusterClient.create(RESOURCES, seeds);
        client.setOptions(ClusterClientOptions.builder()
            // [topology] Polls all nodes, and reroutes the calls that wait for a dead one.
            .topologyRefreshOptions(ClusterTopologyRefreshOptions.builder()
                .enablePeriodicRefresh(Duration.ofSeconds(3)).build())
            .nodeFilter(node ->
                !node.hasNoSlots() || (node.isConnected() && !node.is(NodeFlag.FAIL)))

            .socketOptions(SOCKET)
            .build());
        return client;
    }

    // --- worker
    // [job] Keeps each job in the list `taken` until it is done. Each worker has its own
    // list, with the queue's hash tag in a cluster.
    static void work(RedisListCommands<String, String> db, String queue, String taken,
            Consumer<String> handler) {
        String job = db.lindex(taken, 0);
        if (job == null) {
            var direction = LMoveArgs.Builder.leftRight();
            job = db.blmove(queue, taken, direction, LONGEST_COMMAND_SECONDS);
        }
        if (job != null) {
            handler.accept(job);
            db.lrem(taken, 1, job);
        }
    }

    // --- all
    /** Closes a useless connection, which Lettuce would keep even after a timeout. */
    private static final class Watchdog extends IdleStateHandler {
        private final CommandHandler handler;
        private int silentSeconds;

        Watchdog(Channel channel) {
            super(1, 0, 0);
            handler = channel.pipeline().get(CommandHandler.class);
        }

        @Override
        protected void channelIdle(ChannelHandlerContext context, IdleStateEvent event) {
            if (!handler.getStack().isEmpty() && context.channel().config().isAutoRead()) {
                silentSeconds++;
            }

            // [timeout, sentinel] The Watchdog leaves a server that does not reply.
            if (silentSeconds > LONGEST_COMMAND_SECONDS + 1) {
                context.close();
            }
            // --- subscriber

            // [subscriber] The Watchdog pings, so that a subscriber notices a dead server.
            if (handler instanceof PubSubCommandHandler) {
                if (handler.getStack().isEmpty()) {
                    var pong = new StatusOutput<>(StringCodec.UTF8);
                    context.channel().writeAndFlush(new Command<>(CommandType.PING, pong));
                } else if (silentSeconds > LONGEST_COMMAND_SECONDS) {
                    context.close();
                }
            }
            // --- all
        }

        @Override
        public void channelRead(ChannelHandlerContext context, Object bytes)
                throws Exception {
            silentSeconds = 0;
            var command = handler.getStack().peek();
            super.channelRead(context, bytes);

            // [readonly] The Watchdog leaves a demoted primary.
            var reply = command == null ? null : command.getOutput();
            if (reply != null && String.valueOf(reply.getError()).startsWith("READONLY")) {
                context.close();
            }
        }

        @Override
        public void channelInactive(ChannelHandlerContext context) throws Exception {
            // [resend] The Watchdog fails unanswered commands, which Lettuce would repeat.
            for (var command : handler.drainQueue()) {
                command.completeExceptionally(
                    new RedisConnectionException("Disconnected; the command may have run"));
            }

            super.channelInactive(context);
        }
    }
}
