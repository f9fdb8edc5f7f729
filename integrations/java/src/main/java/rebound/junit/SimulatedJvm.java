package rebound.junit;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectUniqueId;

import java.io.IOException;
import java.io.PrintStream;
import java.net.URLEncoder;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.engine.JupiterTestEngine;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.UniqueId;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;
import org.junit.platform.launcher.core.LauncherConfig;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** The main class inside a simulation. It runs one test with Jupiter, and saves the outcome. */
final class SimulatedJvm implements TestExecutionListener {
    /** Precedes the URL-encoded display name of an invocation on standard output. */
    static final String ANNOUNCEMENT = "rebound-junit starts ";

    /** A test may replace {@code System.out}. */
    private final PrintStream output = System.out;
    private final UniqueId test;
    /** The template's next invocation, which is selected only to learn whether it exists. */
    private final UniqueId next;

    private ThrowableCopy failure;
    private String skipReason;
    private boolean hasPassed;
    private NextInvocation nextInvocation = NextInvocation.UNKNOWN;

    private SimulatedJvm(UniqueId method, int invocation) {
        boolean isTemplate = JupiterIds.isTemplate(method);
        test = isTemplate ? JupiterIds.invocation(method, invocation) : method;
        next = isTemplate ? JupiterIds.invocation(method, invocation + 1) : null;
    }

    /** Takes a method's ID, its invocation, the timeout in seconds and the outcome's file. */
    public static void main(String[] arguments) throws InterruptedException {
        var jvm = new SimulatedJvm(UniqueId.parse(arguments[0]), Integer.parseInt(arguments[1]));
        jvm.runWithin(Integer.parseInt(arguments[2]));

        // The application's threads would keep the JVM alive.
        try {
            jvm.outcome().write(Path.of(arguments[3]));
            System.exit(0);
        } catch (IOException error) {
            error.printStackTrace();
            System.exit(1);
        }
    }

    /** Jupiter's own timeout only interrupts, which does not end a read from a socket. */
    private void runWithin(int seconds) throws InterruptedException {
        var runner = new Thread(this::run, "test");
        runner.setUncaughtExceptionHandler((thread, error) -> fail(error));
        runner.start();
        TimeUnit.SECONDS.timedJoin(runner, seconds);

        if (runner.isAlive()) {
            var hang = new AssertionError("The test was still running after " + seconds
                    + " s of virtual time (timeoutSeconds of @ReboundTest)");
            hang.setStackTrace(runner.getStackTrace());
            fail(hang);
            ControlAddress.send("FAILED", hang.getMessage());
        }
    }

    private void run() {
        var request = LauncherDiscoveryRequestBuilder.request()
                .selectors(selectUniqueId(test))
                .configurationParameter("junit.jupiter.execution.parallel.enabled", "false");
        if (next != null) {
            request.selectors(selectUniqueId(next))
                    .configurationParameter(ReboundExtension.DEFERRED_TEST, next.toString());
        }

        // The project's other engines, its filters and its reporters have their turn outside.
        var config = LauncherConfig.builder()
                .enableTestEngineAutoRegistration(false)
                .enablePostDiscoveryFilterAutoRegistration(false)
                .enableTestExecutionListenerAutoRegistration(false)
                .addTestEngines(new JupiterTestEngine());
        LauncherFactory.create(config.build()).execute(request.build(), this);
    }

    @Override
    public synchronized void dynamicTestRegistered(TestIdentifier registered) {
        if (isNext(registered)) {
            nextInvocation = NextInvocation.PRESENT;
        } else if (registered.getUniqueIdObject().equals(test)) {
            output.println(ANNOUNCEMENT + URLEncoder.encode(registered.getDisplayName(), UTF_8));
        }
    }

    @Override
    public synchronized void executionSkipped(TestIdentifier skipped, String reason) {
        if (!isNext(skipped)) {
            skipReason = reason;
        }
    }

    @Override
    public synchronized void executionFinished(TestIdentifier ended, TestExecutionResult result) {
        if (isNext(ended)) {
            return;
        }
        switch (result.getStatus()) {
            case SUCCESSFUL -> hasPassed |= ended.isTest();
            case ABORTED -> skipReason =
                    result.getThrowable().map(Throwable::getMessage).orElse("It was aborted");
            case FAILED -> fail(result.getThrowable().orElseThrow());
        }
    }

    @Override
    public synchronized void testPlanExecutionFinished(TestPlan plan) {
        if (nextInvocation == NextInvocation.UNKNOWN) {
            nextInvocation = NextInvocation.ABSENT;
        }
    }

    private boolean isNext(TestIdentifier identifier) {
        return identifier.getUniqueIdObject().equals(next);
    }

    private synchronized void fail(Throwable error) {
        if (failure == null) {
            failure = new ThrowableCopy(error);
        } else {
            failure.addSuppressed(new ThrowableCopy(error));
        }
    }

    private synchronized TestOutcome outcome() {
        if (!hasPassed && failure == null && skipReason == null) {
            fail(new ReboundException("The simulated JVM found no test for " + test));
        }

        // One aborted test of a factory must not hide the verdict on the others.
        String reason = hasPassed ? null : skipReason;
        return new TestOutcome(failure, reason, ReboundExtension.latestFailover(), nextInvocation);
    }
}
