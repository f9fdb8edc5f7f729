import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;

/** Applies the whole recipe to a factory, without connecting it. */
final class SpringProbe {
    public static void main(String[] arguments) {
        var factory = new LettuceConnectionFactory("127.0.0.1", 1);
        factory.afterPropertiesSet();
        new SpringBootRecipe().postProcessAfterInitialization(factory, "factory");

        var options = factory.getNativeClient().getOptions();
        System.out.println("the recipe works: " + options.getDisconnectedBehavior());
        System.exit(0);
    }
}
