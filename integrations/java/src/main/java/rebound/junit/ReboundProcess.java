package rebound.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.net.URLDecoder;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.function.Consumer;

/**
 * A finished run of the {@code rebound} binary.
 *
 * @param exitCode zero if Rebound has no objection to the run
 * @param lastLines the end of its output, which explains a run without a report
 */
record ReboundProcess(int exitCode, String lastLines) {
    private static final int KEPT_LINES = 20;
    private static final int USAGE_EXIT_CODE = 2;

    /** The simulated JVM has the options of these variables among its arguments. */
    private static final List<String> OPTION_VARIABLES =
            List.of("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS");

    /** Runs a command, and prints its output from this thread, where the build tool captures it. */
    static ReboundProcess run(List<String> command, Consumer<String> onInvocation)
            throws IOException, InterruptedException {
        Process process = start(command);
        var terminator = new Thread(process::destroy);
        Runtime.getRuntime().addShutdownHook(terminator);

        Deque<String> lastLines = new ArrayDeque<>();
        try (BufferedReader output = process.inputReader(UTF_8)) {
            for (String line = output.readLine(); line != null; line = output.readLine()) {
                String[] parts = line.split(SimulatedJvm.ANNOUNCEMENT, 2);
                if (parts.length == 2) {
                    System.out.print(parts[0]);
                    onInvocation.accept(URLDecoder.decode(parts[1], UTF_8));
                    continue;
                }

                System.out.println(line);
                lastLines.addLast(line);
                if (lastLines.size() > KEPT_LINES) {
                    lastLines.removeFirst();
                }
            }
            return new ReboundProcess(process.waitFor(), String.join("\n", lastLines));
        } finally {
            process.destroy();
            Runtime.getRuntime().removeShutdownHook(terminator);
        }
    }

    boolean couldNotRun() {
        return exitCode == USAGE_EXIT_CODE;
    }

    private static Process start(List<String> command) {
        var builder = new ProcessBuilder(command).redirectErrorStream(true);
        OPTION_VARIABLES.forEach(builder.environment()::remove);
        // A test must have the same environment however it was selected.
        builder.environment().remove("MAVEN_CMD_LINE_ARGS");
        try {
            return builder.start();
        } catch (IOException error) {
            throw new ReboundException("Cannot run " + command.get(0) + ": put rebound in PATH, or"
                    + " set the property rebound.executable to its path", error);
        }
    }
}
