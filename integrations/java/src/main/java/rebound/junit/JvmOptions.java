package rebound.junit;

import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import org.junit.platform.engine.ConfigurationParameters;

/** The options that make a simulated JVM resemble the one that the build tool has started. */
final class JvmOptions {
    /**
     * The heap must fit Rebound's limit, no debugger or IDE can connect, and modules join the
     * class path.
     */
    private static final Pattern OMITTED_OPTION = Pattern.compile(
            "-Xm[nsx]|-XX:\\w*(RAM|HeapSize)|-agentlib:jdwp|-Xrunjdwp|-javaagent:.*idea_rt"
                    + "|--(module-path|patch-module|add-modules|add-reads)|-Dorg\\.gradle\\.");

    /** The properties that a JVM sets itself, and those that vary with the selection of tests. */
    private static final Pattern OMITTED_PROPERTY = Pattern.compile(
            "java\\.(class|home|io\\.tmpdir|library|runtime|specification|vendor|version|vm)"
                    + "|(jdk\\.(module|debug)|sun\\.(arch|boot|cpu|io|java|jnu|management))\\b"
                    + "|(file|line|path)\\.separator|(file|native|std\\w+)\\.encoding"
                    + "|user\\.(dir|home|name|timezone)$|os\\.(arch|name|version)$"
                    + "|(env|maven|surefire|org\\.gradle)\\.|(test|groups|excludedGroups)$");

    private static Map<String, String> properties;

    private JvmOptions() {}

    /** Copies the system properties before any ordinary test can change them. */
    static synchronized void rememberProperties() {
        if (properties != null) {
            return;
        }
        properties = new TreeMap<>();
        for (String name : System.getProperties().stringPropertyNames()) {
            if (!OMITTED_PROPERTY.matcher(name).lookingAt()) {
                properties.put(name, System.getProperty(name));
            }
        }
    }

    static synchronized List<String> of(Class<?> testClass, ConfigurationParameters configuration) {
        // A test ends before the optimizing compiler pays off. A compiler in the background would
        // get no turn while another thread computes.
        var options = new ArrayList<>(List.of("-XX:TieredStopAtLevel=1", "-Xbatch"));
        options.addAll(List.of("-XX:CompileThresholdScaling=10", "-XX:-UsePerfData"));

        // Surefire enables assertions and sets properties after the JVM has started.
        if (testClass.desiredAssertionStatus()) {
            options.add("-ea");
        }
        for (String option : ManagementFactory.getRuntimeMXBean().getInputArguments()) {
            if (!OMITTED_OPTION.matcher(option).lookingAt()) {
                options.add(option);
            }
        }

        Map<String, String> settings = new TreeMap<>(properties);
        for (String name : configuration.keySet()) {
            if (name.startsWith("junit.jupiter.")) {
                configuration.get(name).ifPresent(value -> settings.put(name, value));
            }
        }
        settings.forEach((name, value) -> options.add("-D" + name + "=" + value));

        options.addAll(List.of("-cp", ClassPath.of(testClass)));
        return options;
    }

    /** Quotes a word for an argument file of {@code java}. */
    static String quote(String word) {
        String escaped = word.replace("\\", "\\\\").replace("\"", "\\\"");
        return '"' + escaped.replace("\n", "\\n").replace("\r", "\\r") + '"';
    }
}
