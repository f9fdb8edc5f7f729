/** Usage: SpringDriver boot-factory|own-factory defaults|recipe CASE. */
final class SpringDriver {
    private SpringDriver() {}

    public static void main(String[] arguments) throws InterruptedException {
        Workloads.run(arguments, (usesRecipe, subscribes) -> switch (arguments[0]) {
            case "boot-factory" -> new SpringAdapter(usesRecipe);
            case "own-factory" -> new SpringAdapter(usesRecipe, OwnFactory.class);
            default -> throw new IllegalArgumentException(
                "expected boot-factory or own-factory: " + arguments[0]);
        });
    }
}
