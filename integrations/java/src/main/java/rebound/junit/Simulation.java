package rebound.junit;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.function.Consumer;
import org.junit.platform.engine.ConfigurationParameters;
import org.junit.platform.engine.TestExecutionResult;
import org.opentest4j.TestAbortedException;

/** One test under {@code rebound test --on-request}, as seen from the build tool's JVM. */
final class Simulation {
    private static final String ARGUMENTS = "arguments";
    private static final String COVERAGE = "coverage";
    private static final String OUTCOME = "outcome";
    private static final String REPORT = "report.txt";

    private final SimulatedDescriptor test;
    private final int invocation;
    private final ConfigurationParameters configuration;
    private final ReboundTest settings;
    private final String executable;
    private final String jupiterId;
    /** The same in every build, because a random name could change the run. */
    private final Path folder;
    private final HarmWarnings warnings;

    private NextInvocation nextInvocation = NextInvocation.UNKNOWN;

    Simulation(
            SimulatedDescriptor test,
            int invocation,
            ConfigurationParameters configuration,
            HarmWarnings warnings) {
        this.warnings = warnings;
        this.test = test;
        this.invocation = invocation;
        this.configuration = configuration;
        settings = test.find(ReboundTest.class).orElseThrow();
        executable = configuration.get("rebound.executable").orElse("rebound");
        jupiterId = JupiterIds.standalone(test.getUniqueId()).toString();

        boolean isGradle = System.getProperty("org.gradle.test.worker") != null;
        String name = Integer.toHexString(jupiterId.hashCode()) + "-" + invocation;
        folder = Path.of(isGradle ? "build" : "target", "rebound", name);
    }

    /** Runs the test. If it is a template, {@code onInvocation} first receives the display name. */
    TestExecutionResult run(Consumer<String> onInvocation) {
        boolean hasStarted = false;
        try {
            HostPlatform.requireLinux();

            var coverage = new Coverage(folder.resolve(COVERAGE));
            prepareFolder();
            writeJvmArguments(coverage);

            ReboundProcess process = ReboundProcess.run(command(), onInvocation);
            if (process.couldNotRun()) {
                HostPlatform.requireTracing(executable);
            }

            hasStarted = true;
            coverage.collect();
            return resultOf(process);
        } catch (TestAbortedException skipped) {
            return TestExecutionResult.aborted(skipped);
        } catch (IOException | ReboundException error) {
            return hasStarted ? TestExecutionResult.failed(error) : failUnlessDisabled(error);
        } catch (InterruptedException error) {
            Thread.currentThread().interrupt();
            return TestExecutionResult.failed(error);
        }
    }

    /** A test that Jupiter would skip needs no simulator. */
    private TestExecutionResult failUnlessDisabled(Exception error) {
        return Conditions.reasonToSkip(test, configuration)
                .map(reason -> TestExecutionResult.aborted(new TestAbortedException(reason)))
                .orElseGet(() -> TestExecutionResult.failed(error));
    }

    NextInvocation nextInvocation() {
        return nextInvocation;
    }

    private void prepareFolder() throws IOException {
        Files.createDirectories(folder);
        // System properties can hold passwords.
        Files.setPosixFilePermissions(folder, PosixFilePermissions.fromString("rwx------"));
        for (String stale : List.of(COVERAGE, OUTCOME, REPORT)) {
            Files.deleteIfExists(folder.resolve(stale));
        }
    }

    /** Writes an argument file, which keeps the class path out of the replay command. */
    private void writeJvmArguments(Coverage coverage) throws IOException {
        List<String> words = JvmOptions.of(test.method().getJavaClass(), configuration);
        words.replaceAll(coverage::redirect);
        words.addAll(List.of(
                SimulatedJvm.class.getName(),
                jupiterId,
                String.valueOf(invocation),
                String.valueOf(settings.timeoutSeconds()),
                folder.resolve(OUTCOME).toString()));

        words.replaceAll(JvmOptions::quote);
        Files.write(folder.resolve(ARGUMENTS), words);
    }

    private List<String> command() {
        var command = new ArrayList<>(List.of(
                executable,
                "test",
                "--on-request",
                "--transparent",
                "--color=never",
                "--seed=" + settings.seed(),
                "--keep=" + folder,
                "--write=" + folder,
                "--out=" + folder.resolve(REPORT)));

        // A drill among the arguments has its own mode.
        if (settings.mode() != Mode.DNS) {
            command.add("--mode=" + settings.mode().name().toLowerCase(Locale.ROOT));
        }
        if (!settings.platform().isEmpty()) {
            command.add("--platform=" + settings.platform());
        }
        if (!settings.maxOutage().isEmpty()) {
            command.add("--max-outage=" + settings.maxOutage());
        }
        if (settings.maxLostWrites() != -1) {
            command.add("--max-lost-writes=" + settings.maxLostWrites());
        }
        for (String statement : settings.accept()) {
            command.add("--accept=" + statement);
        }
        command.addAll(List.of(settings.arguments()));

        Path java = Path.of(System.getProperty("java.home"), "bin", "java");
        command.addAll(List.of("--", java.toString(), "@" + folder.resolve(ARGUMENTS)));
        return command;
    }

    private TestExecutionResult resultOf(ReboundProcess process) throws IOException {
        Path reportFile = folder.resolve(REPORT);
        boolean hasReport = Files.exists(reportFile);
        String report = hasReport ? Files.readString(reportFile) : "";

        Path outcomeFile = folder.resolve(OUTCOME);
        if (!Files.exists(outcomeFile)) {
            throw new ReboundException("The simulation ended with code " + process.exitCode()
                    + " before the test did:\n" + process.lastLines() + "\n" + report);
        }
        TestOutcome outcome = TestOutcome.read(outcomeFile);
        Files.delete(outcomeFile);
        nextInvocation = outcome.nextInvocation();

        String diagnosis = hasReport ? report : process.lastLines();
        if (outcome.failure() != null) {
            return TestExecutionResult.failed(outcome.failure().withReport(diagnosis));
        }
        if (outcome.skipReason() != null) {
            return TestExecutionResult.aborted(new TestAbortedException(outcome.skipReason()));
        }
        // With --transparent, a run without a failover has the exit code of the JVM.
        boolean hasRequestedFailover = outcome.latestFailover().length > 0;
        if (process.exitCode() != 0 || !hasRequestedFailover) {
            var verdict = new AssertionError("The assertions held, but the run did not pass.\n\n"
                    + diagnosis);
            verdict.setStackTrace(outcome.latestFailover());
            return TestExecutionResult.failed(verdict);
        }

        System.out.print(report);
        warnings.collect(test, report);
        return TestExecutionResult.successful();
    }
}
