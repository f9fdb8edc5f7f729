import java.util.List;
import java.util.concurrent.Executors;
import java.util.function.IntConsumer;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** The scorecard's workloads. They print each event, and leave the verdict to the scorecard. */
final class Workloads {
    private static final long IDLE_FROM_MS = 5_000;
    private static final long IDLE_UNTIL_MS = 30_000;
    private static final int BLOCK_SECONDS = 2;
    private static final int BACKLOG_CALLS = 300;
    private static final int HERD_CLIENTS = 20;

    private final long start = System.currentTimeMillis();
    private final Client.Factory factory;
    private final boolean usesRecipe;
    private final boolean idles;
    private Client latest;

    private interface Task {
        void run() throws InterruptedException;
    }

    private Workloads(Client.Factory factory, boolean usesRecipe, boolean idles) {
        this.factory = factory;
        this.usesRecipe = usesRecipe;
        this.idles = idles;
    }

    /** Runs a driver's command line until the process is killed. */
    static void run(String[] arguments, Client.Factory factory) throws InterruptedException {
        if (arguments.length != 3 || !List.of("defaults", "recipe").contains(arguments[1])) {
            throw new IllegalArgumentException("expected LIBRARY defaults|recipe CASE");
        }

        String name = arguments[2];
        var workloads = new Workloads(factory, arguments[1].equals("recipe"), name.equals("idle"));
        switch (name) {
            case "steady", "idle" -> workloads.steady();
            case "backlog" -> workloads.backlog();
            case "endless" -> workloads.endless();
            case "herd" -> workloads.herd();
            default -> throw new IllegalArgumentException(
                "expected steady, idle, backlog, endless or herd: " + name);
        }
        Thread.currentThread().join();
    }

    private Client connect() {
        return connect(false);
    }

    private Client connect(boolean subscribes) {
        if (latest == null || !latest.isShared()) {
            latest = factory.connect(usesRecipe, subscribes);
        }
        return latest;
    }

    private void steady() {
        Client sequential = connect();
        pace(250, number -> increment(sequential, "sequential", number));

        Client concurrent = connect();
        var threads = Executors.newFixedThreadPool(32);
        pace(250, number -> threads.execute(() -> increment(concurrent, "overlapping", number)));

        Client batches = connect();
        pace(500, number -> call("batch", number, () -> sendBatch(batches, number)));

        Client producer = connect();
        consumeJobs(BLOCK_SECONDS);
        pace(500, number -> pushJob(producer, number));

        subscriber(connect(), connect(true));
    }

    private void backlog() {
        Client client = connect();
        client.set("{bar}:large", "x".repeat(100_000));

        var replies = client.getMany("{bar}:large", BACKLOG_CALLS);
        for (int number = 1; number <= BACKLOG_CALLS; number++) {
            var reply = replies.get(number - 1);
            call("backlog", number, () -> reply.get().toString().length());
        }
    }

    private void endless() throws InterruptedException {
        Client producer = connect();
        consumeJobs(0);

        Thread.sleep(500);
        pushJob(producer, 1);
        Thread.sleep(19_500);
        pushJob(producer, 2);
    }

    private void herd() throws InterruptedException {
        var clients = Stream.generate(() -> factory.connect(usesRecipe, false))
            .limit(HERD_CLIENTS)
            .toList();
        for (Client client : clients) {
            int index = clients.indexOf(client);
            String prefix = "{bar}:herd:" + index + ":";
            pace(1000, number -> call("herd", index, () -> client.increment(prefix + number)));
            Thread.sleep(1000 / HERD_CLIENTS);
        }
    }

    private static void increment(Client client, String workload, int number) {
        call(workload, number, () -> client.increment("{bar}:" + workload + ":" + number));
    }

    /** Lettuce and Jedis have no transactions in a cluster, so it gets only pipelines. */
    private static long sendBatch(Client client, int number) {
        String key = "{bar}:batch:" + number;
        boolean isTransaction = number % 2 == 0 && !Deployment.isCluster();
        return isTransaction ? client.transaction(key) : client.pipeline(key);
    }

    private static void pushJob(Client producer, int number) {
        call("worker", number, () -> {
            producer.push("{bar}:jobs", String.valueOf(number));
            return "";
        });
    }

    private void consumeJobs(int blockSeconds) {
        Client consumer = connect();
        spawn(() -> retry("worker", () -> {
            while (true) {
                String job = consumer.pop("{bar}:jobs", blockSeconds);
                if (job != null) {
                    report("worker", "received", job, "");
                }
            }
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

    /** Makes numbered calls on a new thread. The case `idle` rests, and then slows down. */
    private void pace(long pauseMs, IntConsumer call) {
        spawn(() -> {
            for (int number = 1; true; number++) {
                call.accept(number);

                long elapsed = System.currentTimeMillis() - start;
                boolean rests = idles && elapsed > IDLE_FROM_MS;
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
