import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.springframework.boot.Banner;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.annotation.DeferredImportSelector;
import org.springframework.context.annotation.Import;
import org.springframework.core.type.AnnotationMetadata;
import org.springframework.data.redis.core.RedisCallback;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.data.redis.listener.ChannelTopic;
import org.springframework.data.redis.listener.RedisMessageListenerContainer;
import org.springframework.util.ClassUtils;

/** The template that Spring Boot 3 or 4 configures, and a listener container. */
final class SpringAdapter implements Client {
    private final StringRedisTemplate db;

    @Import(RedisSelector.class)
    static class RedisOnly {}

    /** Selects the one auto-configuration that matters, because the others slow every start. */
    static class RedisSelector implements DeferredImportSelector {
        private static final String BOOT_3 =
            "org.springframework.boot.autoconfigure.data.redis.RedisAutoConfiguration";
        private static final String BOOT_4 =
            "org.springframework.boot.data.redis.autoconfigure.DataRedisAutoConfiguration";

        @Override
        public String[] selectImports(AnnotationMetadata metadata) {
            return new String[] {ClassUtils.isPresent(BOOT_4, null) ? BOOT_4 : BOOT_3};
        }
    }

    SpringAdapter(boolean usesRecipe, Class<?>... configurations) {
        var application = new SpringApplicationBuilder(RedisOnly.class)
            .sources(configurations)
            .bannerMode(Banner.Mode.OFF)
            .registerShutdownHook(false)
            .properties("logging.level.root=error")
            .properties(addresses());
        if (Deployment.USES_TLS) {
            application.properties(
                "spring.data.redis.ssl.enabled=true",
                "spring.data.redis.password=" + Deployment.PASSWORD);
        }
        if (usesRecipe) {
            application.sources(SpringBootRecipe.class);
        }

        db = application.run().getBean(StringRedisTemplate.class);
    }

    private static Map<String, Object> addresses() {
        return switch (Deployment.mode()) {
            case "cluster" ->
                Map.of("spring.data.redis.cluster.nodes", Deployment.setting("NODES"));
            case "sentinel" -> Map.of(
                "spring.data.redis.sentinel.master", Deployment.setting("SERVICE"),
                "spring.data.redis.sentinel.password", "${REBOUND_SENTINEL_PASSWORD:}",
                "spring.data.redis.sentinel.nodes", Deployment.setting("SENTINELS"));
            default -> Map.of(
                "spring.data.redis.host", Deployment.setting("HOST"),
                "spring.data.redis.port", Deployment.setting("PORT"));
        };
    }

    @Override
    public boolean isShared() {
        return true;
    }

    @Override
    public long increment(String key) {
        return db.opsForValue().increment(key);
    }

    @Override
    public long pipeline(String key) {
        RedisCallback<?> commands = connection -> {
            connection.stringCommands().get(encode(key));
            return connection.stringCommands().incrBy(encode(key), 1);
        };
        return (Long) db.executePipelined(commands).get(1);
    }

    @Override
    public long transaction(String key) {
        RedisCallback<List<Object>> commands = connection -> {
            connection.multi();
            connection.stringCommands().get(encode(key));
            connection.stringCommands().incrBy(encode(key), 1);
            return connection.exec();
        };
        return (Long) db.execute(commands).get(1);
    }

    @Override
    public void set(String key, String value) {
        db.opsForValue().set(key, value);
    }

    @Override
    public List<Supplier<?>> getMany(String key, int count) {
        RedisCallback<?> reads = connection -> {
            for (int index = 0; index < count; index++) {
                connection.stringCommands().get(encode(key));
            }
            return null;
        };
        return db.executePipelined(reads).stream().<Supplier<?>>map(reply -> () -> reply).toList();
    }

    private static byte[] encode(String key) {
        return key.getBytes(StandardCharsets.UTF_8);
    }

    @Override
    public void push(String queue, String job) {
        db.opsForList().rightPush(queue, job);
    }

    @Override
    public String pop(String queue, int seconds) {
        return db.opsForList().leftPop(queue, Duration.ofSeconds(seconds));
    }

    @Override
    public long publish(String channel, String message) {
        return db.convertAndSend(channel, message);
    }

    @Override
    public void subscribe(String channel, Consumer<String> handler) {
        var container = new RedisMessageListenerContainer();
        container.setConnectionFactory(db.getRequiredConnectionFactory());
        container.addMessageListener(
            (message, pattern) ->
                handler.accept(new String(message.getBody(), StandardCharsets.UTF_8)),
            ChannelTopic.of(channel));

        container.afterPropertiesSet();
        container.start();
    }
}
