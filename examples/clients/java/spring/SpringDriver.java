/** Usage: SpringDriver spring-boot defaults|recipe [WORKLOAD,...]. */
final class SpringDriver {
    private SpringDriver() {}

    public static void main(String[] arguments) throws InterruptedException {
        Workloads.run(arguments, SpringAdapter::new);
    }
}
