// Recipe: Spring Boot 4.2.1
// Price: A call whose connection breaks throws an exception, and may have run. Other calls
//   wait for the new primary, up to the command timeout (60 s by default). A reply that
//   takes too long fails all calls on its connection. A job may be delivered twice.
// Limit (standalone): Lettuce does not follow REDIRECT, so it stays with a demoted primary.
// Limit (dns): Without netty-resolver-dns, as in Spring Boot 3, the JVM caches the old
//   address for 30 s. Start Java with -Dsun.net.inetaddr.ttl=1.

// --- all
import io.lettuce.core.RedisConnectionException;
import io.lettuce.core.SocketOptions;
import io.lettuce.core.protocol.CommandHandler;
import io.lettuce.core.resource.Delay;
import io.lettuce.core.resource.NettyCustomizer;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.handler.timeout.IdleStateEvent;
import io.netty.handler.timeout.IdleStateHandler;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
// In Spring Boot 3.5, these two are in org.springframework.boot.autoconfigure.data.redis.
import org.springframework.boot.data.redis.autoconfigure.ClientResourcesBuilderCustomizer;
import org.springframework.boot.data.redis.autoconfigure.LettuceClientOptionsBuilderCustomizer;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
// --- cluster
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.models.partitions.RedisClusterNode.NodeFlag;
// --- subscriber
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.StatusOutput;
import io.lettuce.core.protocol.Command;
import io.lettuce.core.protocol.CommandType;
import io.lettuce.core.pubsub.PubSubCommandHandler;
// --- worker
import java.util.function.Consumer;
import org.springframework.data.redis.connection.RedisListCommands.Direction;
import org.springframework.data.redis.core.ListOperations;
// --- all

/** The settings that have no property. Put this class in your application's package. */
@Configuration(proxyBeanMethods = false)
class SpringBootRecipe {
    // The longest time for which a command blocks or runs.
    private static final int LONGEST_COMMAND_SECONDS = 2;

    @Bean
    ClientResourcesBuilderCustomizer failoverResources() {
        return resources -> resources
            // [reconnect] Tries at least once a second. The default delay grows to 30 s.
            .reconnectDelay(Delay.exponential(
                Duration.ZERO, Duration.ofSeconds(1), 2, TimeUnit.MILLISECONDS))
            // Gives each connection a Watchdog.
            .nettyCustomizer(new NettyCustomizer() {
                @Override
                public void afterChannelInitialized(Channel channel) {
                    channel.pipeline().addFirst(new Watchdog(channel));
                }
            });
    }

    @Bean
    LettuceClientOptionsBuilderCustomizer failoverSocketOptions() {
        return options -> options.socketOptions(options.build().getSocketOptions().mutate()
            // [dead-connection] Notices a dead host even while a command blocks.
            .keepAlive(SocketOptions.KeepAliveOptions.builder().enable().count(3)
                .idle(Duration.ofSeconds(3)).interval(Duration.ofSeconds(1)).build())

            .build());
    }

    // --- cluster
    // [topology] Reroutes the calls that wait for a dead node.
    @Bean
    LettuceClientOptionsBuilderCustomizer failoverNodeFilter() {
        return options -> {
            if (options instanceof ClusterClientOptions.Builder cluster) {
                cluster.nodeFilter(node ->
                    !node.hasNoSlots() || (node.isConnected() && !node.is(NodeFlag.FAIL)));
            }
        };
    }

    // --- worker
    // [job] Keeps each job in the list `taken` until it is done. Each worker has its own
    // list, with the queue's hash tag in a cluster. It blocks only if the queue is empty,
    // because Spring opens a connection for each blocking call unless it has a pool.
    static void work(ListOperations<String, String> lists, String queue, String taken,
            Consumer<String> handler) {
        String job = lists.index(taken, 0);
        if (job == null) {
            job = lists.move(queue, Direction.LEFT, taken, Direction.RIGHT);
        }
        if (job == null) {
            Duration wait = Duration.ofSeconds(LONGEST_COMMAND_SECONDS);
            job = lists.move(queue, Direction.LEFT, taken, Direction.RIGHT, wait);
        }
        if (job != null) {
            handler.accept(job);
            lists.remove(taken, 1, job);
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
