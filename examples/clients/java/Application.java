import com.google.gson.Gson;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;

/** The application of all Java examples: it issues commands, reports them and checks the replies. */
final class Application {
    private static final long INTERVAL_NS = 10_000_000;

    /** Rebound's code for an error whose message matches. The first match counts. */
    private static final List<Map.Entry<String, Pattern>> CODES = List.of(
            Map.entry("READONLY", Pattern.compile("READONLY")),
            Map.entry("CLUSTERDOWN", Pattern.compile("CLUSTERDOWN")),
            Map.entry("LOADING", Pattern.compile("LOADING")),
            Map.entry("REDIRECT", Pattern.compile("MOVED")),
            Map.entry("UNREACHABLE", Pattern.compile("(Failed|Unable) to connect|Could not get a resource")),
            Map.entry("TIMEOUT", Pattern.compile("timed out")),
            Map.entry("DISCONNECTED", Pattern.compile("end of stream|reset|Broken pipe|closed|Cancellation")));

    private Application() {}

    /** Returns the value of the variable REBOUND_name. */
    static String setting(String name) {
        String value = System.getenv("REBOUND_" + name);
        return Objects.requireNonNull(value, "expected to be started by `rebound serve`");
    }

    private static String codeOf(RuntimeException error) {
        // A cluster client that runs out of attempts attaches the last failure.
        String text = error + " " + error.getCause() + " " + List.of(error.getSuppressed());
        return CODES.stream()
                .filter(entry -> entry.getValue().matcher(text).find())
                .map(Map.Entry::getKey)
                .findFirst()
                .orElse(text);
    }

    /** Calls set and get in turn until the time is up. No two commands are the same. */
    static void run(UnaryOperator<String> set, UnaryOperator<String> get) throws IOException, InterruptedException {
        String path = Objects.requireNonNullElse(System.getenv("REBOUND_CALLS"), "/dev/null");
        var calls = new PrintStream(new FileOutputStream(path, true), true);
        var json = new Gson();
        // The scenario's clock starts with the first connection, which a pool makes lazily.
        calls.println(json.toJson(Map.of("call", "first", "kind", "read")));
        get.apply("first");
        calls.println(json.toJson(Map.of("call", "first", "ok", true)));
        long due = System.nanoTime();
        long end = due + (long) (Double.parseDouble(setting("SECONDS")) * 1e9);
        for (int number = 0; System.nanoTime() < end; number++) {
            boolean writes = number % 2 == 0;
            String key = "key:" + number / 2;
            calls.println(json.toJson(Map.of("call", number, "kind", writes ? "write" : "read", "key", key)));
            try {
                String reply = (writes ? set : get).apply(key);
                if (reply != null && !reply.equals(writes ? "OK" : key)) {
                    throw new AssertionError(key + " got the reply " + reply);
                }
                calls.println(json.toJson(Map.of("call", number, "ok", true)));
            } catch (RuntimeException error) {
                calls.println(json.toJson(Map.of("call", number, "error", codeOf(error))));
            }
            long now = System.nanoTime();
            // Short delays are made up for.
            due = (now - due < 10 * INTERVAL_NS ? due : now) + INTERVAL_NS;
            TimeUnit.NANOSECONDS.sleep(due - now);
        }
    }
}
