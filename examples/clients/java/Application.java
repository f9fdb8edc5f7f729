import com.google.gson.Gson;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.regex.Pattern;

/** The application of all Java examples: it issues commands, and prints what it saw. */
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
    static void run(Consumer<String> set, Consumer<String> get) throws InterruptedException {
        // The scenario's clock starts with the first connection, which a pool makes lazily.
        get.accept("first");
        int served = 1;
        Map<String, Integer> errors = new TreeMap<>();
        // An outage lasts from the issue of a command until one of the same kind is served.
        long outage = 0;
        Long[] waitingSince = new Long[2];
        long due = System.nanoTime();
        long end = due + (long) (Double.parseDouble(setting("SECONDS")) * 1e9);
        for (int number = 0; System.nanoTime() < end; number++) {
            int kind = number % 2;
            long since = Objects.requireNonNullElse(waitingSince[kind], System.nanoTime());
            try {
                (kind == 0 ? set : get).accept("key:" + number / 2);
                served++;
                waitingSince[kind] = null;
            } catch (RuntimeException error) {
                errors.merge(codeOf(error), 1, Integer::sum);
                waitingSince[kind] = since;
            }
            long now = System.nanoTime();
            outage = Math.max(outage, now - since);
            // Short delays are made up for.
            due = (now - due < 10 * INTERVAL_NS ? due : now) + INTERVAL_NS;
            TimeUnit.NANOSECONDS.sleep(due - now);
        }
        Map<String, Object> tally = new LinkedHashMap<>();
        tally.put("served", served);
        tally.put("errors", errors);
        tally.put("outage_ms", outage / 1_000_000);
        System.out.println(new Gson().toJson(tally));
    }
}
