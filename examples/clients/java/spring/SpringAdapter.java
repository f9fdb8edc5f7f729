import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.function.Consumer;
import org.springframework.boot.Banner;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.data.redis.autoconfigure.DataRedisAutoConfiguration;
import org.springframework.context.ApplicationContext;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.data.redis.listener.ChannelTopic;
import org.springframework.data.redis.listener.RedisMessageListenerContainer;

/** The template and the listener container that Spring Boot configures. */
final class SpringAdapter implements Client {
    private final boolean usesRecipe;
    private final ApplicationContext context;
    private final StringRedisTemplate db;

    @ImportAutoConfiguration(DataRedisAutoConfiguration.class)
    static class RedisOnly {}

    SpringAdapter(boolean usesRecipe) {
        this.usesRecipe = usesRecipe;

        var application = new SpringApplicationBuilder(RedisOnly.class)
            .bannerMode(Banner.Mode.OFF)
            .registerShutdownHook(false)
            .properties("logging.level.root=error")
            .properties(addresses());
        if (usesRecipe) {
            application.sources(SpringBootRecipe.class)
                .properties("spring.config.location=classpath:spring-boot.properties");
        }

        context = application.run();
        db = context.getBean(StringRedisTemplate.class);
    }

    private static Map<String, Object> addresses() {
        return switch (Deployment.mode()) {
            case "cluster" ->
                Map.of("spring.data.redis.cluster.nodes", Deployment.setting("NODES"));
            case "sentinel" -> Map.of(
                "spring.data.redis.sentinel.master", Deployment.setting("SERVICE"),
                "spring.data.redis.sentinel.nodes", Deployment.setting("SENTINELS"));
            default -> Map.of("spring.data.redis.url", "redis://" + Deployment.address());
        };
    }

    @Override
    public long increment(String key) {
        return db.opsForValue().increment(key);
    }

    @Override
    public void push(String queue, String job) {
        db.opsForList().rightPush(queue, job);
    }

    @Override
    public void work(String queue, String taken, Consumer<String> handler) {
        if (usesRecipe) {
            SpringBootRecipe.work(db.opsForList(), queue, taken, handler);
            return;
        }

        String job = db.opsForList().leftPop(queue, Duration.ofSeconds(BLOCK_SECONDS));
        if (job != null) {
            handler.accept(job);
        }
    }

    @Override
    public long publish(String channel, String message) {
        return db.convertAndSend(channel, message);
    }

    @Override
    public void subscribe(String channel, Consumer<String> handler) {
        context.getBean(RedisMessageListenerContainer.class).addMessageListener(
            (message, pattern) ->
                handler.accept(new String(message.getBody(), StandardCharsets.UTF_8)),
            ChannelTopic.of(channel));
    }
}
