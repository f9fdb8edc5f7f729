package rebound.junit;

import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.AfterTestExecutionCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.opentest4j.TestAbortedException;

/** Tells Rebound the stages of a simulated test, and supplies its {@link Rebound} parameter. */
final class ReboundExtension implements ExecutionCondition, ParameterResolver, BeforeEachCallback,
        AfterTestExecutionCallback, AfterEachCallback {
    /** The configuration parameter with the ID of a test that belongs to the next simulation. */
    static final String DEFERRED_TEST = "rebound.deferred";

    private static final AtomicBoolean HAS_RUN_TEST = new AtomicBoolean();
    private static volatile StackTraceElement[] latestFailover = {};

    /** Returns the stack that asked for the latest failover. */
    static StackTraceElement[] latestFailover() {
        return latestFailover;
    }

    @Override
    public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
        // Outside the simulation, the test's addresses could lead to real servers.
        if (!ControlAddress.exists()) {
            throw new ReboundException("@ReboundTest needs the JUnit engine \"rebound\": add it to"
                    + " includeEngines, or leave these tests out by their tag \"rebound\"");
        }

        String deferred = context.getConfigurationParameter(DEFERRED_TEST).orElse("");
        return context.getUniqueId().equals(deferred)
                ? ConditionEvaluationResult.disabled("It has its own simulation")
                : ConditionEvaluationResult.enabled("It is in a simulation");
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        return parameter.getParameter().getType() == Rebound.class;
    }

    @Override
    public Rebound resolveParameter(ParameterContext parameter, ExtensionContext context) {
        return new Rebound(() -> latestFailover = new Throwable().getStackTrace());
    }

    @Override
    public void beforeEach(ExtensionContext context) {
        // The invocations of a parameterized class share a simulation.
        if (HAS_RUN_TEST.getAndSet(true)) {
            ControlAddress.send("RESET");
        }
        ControlAddress.send("TEST", context.getRequiredTestMethod().getName());
    }

    @Override
    public void afterTestExecution(ExtensionContext context) {
        ControlAddress.send("TEARDOWN");
    }

    @Override
    public void afterEach(ExtensionContext context) {
        context.getExecutionException()
                .filter(error -> !(error instanceof TestAbortedException))
                .flatMap(error -> error.toString().lines().findFirst())
                .ifPresent(message -> ControlAddress.send("FAILED", message));
    }
}
