import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisURI;

/** Creates a client with the whole recipe, without connecting it. */
final class LettuceProbe {
    public static void main(String[] arguments) {
        var client = LettuceRecipe.client(RedisURI.create("127.0.0.1", 1), ClientOptions.builder());
        System.out.println("the recipe works: " + client.getOptions().getDisconnectedBehavior());
        System.exit(0);
    }
}
