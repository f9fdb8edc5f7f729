import java.util.TreeSet;
import org.springframework.context.annotation.Bean;
import org.springframework.data.redis.connection.RedisClusterConfiguration;
import org.springframework.data.redis.connection.RedisConfiguration;
import org.springframework.data.redis.connection.RedisSentinelConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceClientConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;

/** An application's own connection factory, which Boot's properties and customizers miss. */
final class OwnFactory {
    @Bean
    LettuceConnectionFactory redisConnectionFactory() {
        var client = LettuceClientConfiguration.builder();
        if (Deployment.USES_TLS) {
            client.useSsl();
        }

        var factory = new LettuceConnectionFactory(servers(), client.build());
        // The recipe must also reach a connection that is older than its options.
        factory.setEagerInitialization(true);
        return factory;
    }

    private static RedisConfiguration servers() {
        if (Deployment.isCluster()) {
            var cluster = new RedisClusterConfiguration(Deployment.addresses("NODES"));
            cluster.setPassword(Deployment.PASSWORD);
            return cluster;
        }

        var sentinels = new RedisSentinelConfiguration(
            Deployment.setting("SERVICE"), new TreeSet<>(Deployment.addresses("SENTINELS")));
        sentinels.setPassword(Deployment.PASSWORD);
        sentinels.setSentinelPassword(Deployment.SENTINEL_PASSWORD);
        return sentinels;
    }
}
