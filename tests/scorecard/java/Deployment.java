import java.util.List;
import java.util.Objects;

/** The servers, as Rebound's environment variables describe them. */
final class Deployment {
    static final String PASSWORD = System.getenv("REBOUND_PASSWORD");
    static final String SENTINEL_PASSWORD = System.getenv("REBOUND_SENTINEL_PASSWORD");
    static final boolean USES_TLS = PASSWORD != null;

    private Deployment() {}

    /** Returns the value of the variable REBOUND_name. */
    static String setting(String name) {
        String variable = "REBOUND_" + name;
        return Objects.requireNonNull(System.getenv(variable), variable + " is not set");
    }

    static String mode() {
        return setting("MODE");
    }

    static boolean isCluster() {
        return mode().equals("cluster");
    }

    static String url(String address) {
        return (USES_TLS ? "rediss://" : "redis://") + address;
    }

    static String address() {
        return setting("HOST") + ":" + setting("PORT");
    }

    static List<String> addresses(String name) {
        return List.of(setting(name).split(","));
    }
}
