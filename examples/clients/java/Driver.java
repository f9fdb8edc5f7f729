/** Usage: Driver LIBRARY defaults|recipe [WORKLOAD,...]. */
final class Driver {
    private Driver() {}

    public static void main(String[] arguments) throws InterruptedException {
        Workloads.run(arguments, usesRecipe -> switch (arguments[0]) {
            case "lettuce" -> new LettuceAdapter(usesRecipe, false);
            case "lettuce-master-replica" -> new LettuceAdapter(usesRecipe, true);
            case "jedis" -> new JedisAdapter(usesRecipe);
            case "redisson" -> new RedissonAdapter(usesRecipe);
            default -> throw new IllegalArgumentException(
                "expected lettuce, lettuce-master-replica, jedis or redisson: " + arguments[0]);
        });
    }
}
