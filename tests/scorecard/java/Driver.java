/** Usage: Driver lettuce|jedis|redisson defaults|recipe CASE. */
final class Driver {
    private Driver() {}

    public static void main(String[] arguments) throws InterruptedException {
        Workloads.run(arguments, (usesRecipe, subscribes) -> switch (arguments[0]) {
            case "lettuce" -> new LettuceAdapter(usesRecipe);
            case "jedis" -> new JedisAdapter(usesRecipe, subscribes);
            case "redisson" -> new RedissonAdapter(usesRecipe);
            default -> throw new IllegalArgumentException(
                "expected lettuce, jedis or redisson: " + arguments[0]);
        });
    }
}
