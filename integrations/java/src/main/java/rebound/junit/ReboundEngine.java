package rebound.junit;

import java.lang.reflect.Method;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Disabled;
import org.junit.jupiter.engine.JupiterTestEngine;
import org.junit.platform.commons.annotation.Testable;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.commons.support.HierarchyTraversalMode;
import org.junit.platform.engine.EngineDiscoveryRequest;
import org.junit.platform.engine.EngineExecutionListener;
import org.junit.platform.engine.ExecutionRequest;
import org.junit.platform.engine.TestDescriptor;
import org.junit.platform.engine.TestEngine;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.UniqueId;
import org.junit.platform.engine.discovery.ClassSelector;
import org.junit.platform.engine.support.descriptor.EngineDescriptor;

/**
 * The engine that runs tests with {@link ReboundTest}. Only JUnit should use this class.
 *
 * <p>A Jupiter extension could not do this: other extensions, such as Spring's, would start the
 * application outside the simulation too.
 */
public final class ReboundEngine implements TestEngine {
    @Override
    public String getId() {
        return "rebound";
    }

    @Override
    public TestDescriptor discover(EngineDiscoveryRequest request, UniqueId id) {
        var root = new EngineDescriptor(id, "Rebound");
        // If the whole build runs in a simulation, Jupiter can run the tests itself.
        if (ControlAddress.exists()) {
            return root;
        }

        JvmOptions.rememberProperties();
        for (ClassSelector selector : request.getSelectorsByType(ClassSelector.class)) {
            requireTestAnnotations(selector.getJavaClass());
        }
        copyAnnotated(new JupiterTestEngine().discover(request, id), root);
        return root;
    }

    /** Rejects a method that looks like a test, but that Jupiter would silently ignore. */
    private static void requireTestAnnotations(Class<?> testClass) {
        List<Method> methods = AnnotationSupport.findAnnotatedMethods(
                testClass, ReboundTest.class, HierarchyTraversalMode.TOP_DOWN);
        for (Method method : methods) {
            if (!AnnotationSupport.isAnnotated(method, Testable.class)) {
                throw new ReboundException(testClass.getName() + "#" + method.getName()
                        + " has only @ReboundTest: add @Test or @ParameterizedTest");
            }
        }
    }

    private static void copyAnnotated(TestDescriptor original, TestDescriptor parent) {
        for (TestDescriptor child : original.getChildren()) {
            var copy = new SimulatedDescriptor(child);
            parent.addChild(copy);
            copyAnnotated(child, copy);

            if (copy.isMethod() && copy.find(ReboundTest.class).isPresent()) {
                JupiterFilter.claim(copy.getUniqueId());
            } else if (copy.getChildren().isEmpty()) {
                parent.removeChild(copy);
            }
        }
    }

    @Override
    public void execute(ExecutionRequest request) {
        var warnings = new HarmWarnings(request.getEngineExecutionListener());
        executeContainer(request.getRootTestDescriptor(), request, warnings);
        warnings.printSummary();
    }

    private static void executeContainer(
            TestDescriptor container, ExecutionRequest request, HarmWarnings warnings) {
        EngineExecutionListener events = request.getEngineExecutionListener();
        events.executionStarted(container);
        for (TestDescriptor child : container.getChildren()) {
            if (child instanceof SimulatedDescriptor test && test.isMethod()) {
                executeMethod(test, request, warnings);
            } else {
                executeContainer(child, request, warnings);
            }
        }
        events.executionFinished(container, TestExecutionResult.successful());
    }

    private static void executeMethod(
            SimulatedDescriptor test, ExecutionRequest request, HarmWarnings warnings) {
        EngineExecutionListener events = request.getEngineExecutionListener();
        Optional<String> disabled = test.find(Disabled.class).map(Disabled::value);
        if (disabled.isPresent()) {
            events.executionSkipped(test, disabled.get().isBlank() ? "@Disabled" : disabled.get());
            return;
        }

        events.executionStarted(test);
        TestExecutionResult result;
        if (test.mayRegisterTests()) {
            result = executeTemplate(test, request, warnings);
        } else {
            var simulation =
                    new Simulation(test, 1, request.getConfigurationParameters(), warnings);
            result = simulation.run(name -> {});
        }
        events.executionFinished(test, test.withName(result));
    }

    /** Simulates each invocation. Even the source of their arguments runs only in simulations. */
    private static TestExecutionResult executeTemplate(
            SimulatedDescriptor template, ExecutionRequest request, HarmWarnings warnings) {
        EngineExecutionListener events = request.getEngineExecutionListener();
        NextInvocation next = NextInvocation.PRESENT;
        while (next != NextInvocation.ABSENT) {
            int number = template.getChildren().size() + 1;
            var simulation = new Simulation(
                    template, number, request.getConfigurationParameters(), warnings);
            TestExecutionResult result = simulation.run(name -> {
                TestDescriptor invocation = template.addInvocation(number, name);
                events.dynamicTestRegistered(invocation);
                events.executionStarted(invocation);
            });

            UniqueId id = JupiterIds.invocation(template.getUniqueId(), number);
            Optional<? extends TestDescriptor> invocation = template.findByUniqueId(id);
            if (invocation.isEmpty()) {
                // The previous invocation has failed without revealing that it was the last.
                return next == NextInvocation.UNKNOWN ? TestExecutionResult.successful() : result;
            }

            events.executionFinished(invocation.get(), template.withName(result));
            next = simulation.nextInvocation();
        }
        return TestExecutionResult.successful();
    }
}
