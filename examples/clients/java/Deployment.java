import java.util.List;
import java.util.Objects;

/** The servers, as Rebound's environment variables describe them. */
final class Deployment {
    private Deployment() {}

    /** Returns the value of the variable REBOUND_name. */
    static String setting(String name) {
        String variable = "REBOUND_" + name;
        return Objects.requireNonNull(System.getenv(variable), variable + " is not set");
    }

    /** Returns the mode of `rebound test`. REBOUND_MODE is standalone behind a name too. */
    static String mode() {
        String mode = setting("MODE");
        if (mode.equals("standalone") && !addresses("NODES").contains(address())) {
            return "dns";
        }
        return mode;
    }

    static String address() {
        return setting("HOST") + ":" + setting("PORT");
    }

    static List<String> addresses(String name) {
        return List.of(setting(name).split(","));
    }
}
