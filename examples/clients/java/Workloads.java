import java.util.List;
import java.util.concurrent.Executors;
import java.util.function.Function;
import java.util.function.IntConsumer;
import java.util.function.Supplier;

/** The scorecard's workloads. They print each event, and leave the verdict to the scorecard. */
final class Workloads {
    private static final List<String> ALL =
        List.of("sequential", "overlapping", "worker", "subscriber");
    private static final long IDLE_FROM_MS = 5_000;
    private static final long IDLE_UNTIL_MS = 17_000;

    private final long start = System.currentTimeMillis();
    private final boolean isHealthy;

    private interface Task {
        void run() throws InterruptedException;
    }

    private Workloads(boolean isHealthy) {
        this.isHealthy = isHealthy;
    }

    /** Runs a driver's command line. The argument of connect says whether to use the recipe. */
    static void run(String[] arguments, Function<Boolean, Client> connect)
            throws InterruptedException {
        if (arguments.length < 2 || !List.of("defaults", "recipe").contains(arguments[1])) {
            throw new IllegalArgumentException("expected LIBRARY defaults|recipe [WORKLOAD,...]");
        }
        boolean usesRecipe = arguments[1].equals("recipe");
        List<String> chosen = arguments.length > 2 ? List.of(arguments[2].split(",")) : ALL;

        var workloads = new Workloads(chosen.equals(List.of("healthy")));
        for (String name : workloads.isHealthy ? ALL : chosen) {
            workloads.begin(name, () -> connect.apply(usesRecipe));
        }

        Thread.sleep((long) (Double.parseDouble(Deployment.setting("SECONDS")) * 1000));
        // An orderly exit would wait for calls that are stuck.
        Runtime.getRuntime().halt(0);
    }

    private void begin(String name, Supplier<Client> connect) {
        Client client = connect.get();
        switch (name) {
            case "sequential" -> pace(250, number -> increment(client, name, number));
            case "overlapping" -> {
                var threads = Executors.newFixedThreadPool(32);
                pace(250, number -> threads.execute(() -> increment(client, name, number)));
            }
            case "worker" -> worker(client, connect.get());
            case "subscriber" -> subscriber(client, connect.get());
            default -> throw new IllegalArgumentException("expected one of " + ALL + ": " + name);
        }
    }

    private static void increment(Client client, String workload, int number) {
        call(workload, number, () -> client.increment("{bar}:" + workload + ":" + number));
    }

    private void worker(Client producer, Client consumer) {
        spawn(() -> {
            while (true) {
                retry("worker", () -> consumer.work(
                    "{bar}:jobs", "{bar}:taken", job -> report("worker", "received", job, "")));
            }
        });

        pace(500, number -> call("worker", number, () -> {
            producer.push("{bar}:jobs", String.valueOf(number));
            return "";
        }));
    }

    private void subscriber(Client producer, Client consumer) {
        spawn(() -> retry("subscriber", () -> consumer.subscribe(
            "{bar}:news", message -> report("subscriber", "received", message, ""))));

        spawn(() -> {
            // A message that precedes the subscription would count as lost.
            Thread.sleep(400);
            pace(500, number -> call(
                "subscriber", number, () -> producer.publish("{bar}:news", "" + number)));
        });
    }

    /** Makes numbered calls on a new thread. A healthy run idles, and then slows down. */
    private void pace(long pauseMs, IntConsumer call) {
        spawn(() -> {
            for (int number = 1; true; number++) {
                call.accept(number);

                long elapsed = System.currentTimeMillis() - start;
                boolean rests = isHealthy && elapsed > IDLE_FROM_MS;
                Thread.sleep(rests ? Math.max(IDLE_UNTIL_MS - elapsed, 1000) : pauseMs);
            }
        });
    }

    private static void call(String workload, int number, Supplier<Object> command) {
        try {
            report(workload, "ok", number, command.get());
        } catch (RuntimeException error) {
            report(workload, "error", number, error);
        }
    }

    private static void retry(String workload, Task task) throws InterruptedException {
        while (true) {
            try {
                task.run();
                return;
            } catch (RuntimeException error) {
                report(workload, "error", 0, error);
                Thread.sleep(250);
            }
        }
    }

    private static void report(String workload, String outcome, Object number, Object detail) {
        System.out.println("EVENT " + System.currentTimeMillis() + " " + workload + " " + outcome
            + " " + number + " " + detail);
    }

    private static void spawn(Task task) {
        var thread = new Thread(() -> {
            try {
                task.run();
            } catch (InterruptedException interruption) {
                Thread.currentThread().interrupt();
            }
        });
        thread.setDaemon(true);
        thread.start();
    }
}
