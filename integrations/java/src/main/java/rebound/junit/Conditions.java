package rebound.junit;

import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.commons.support.ReflectionSupport;
import org.junit.platform.engine.ConfigurationParameters;

/**
 * Jupiter's conditions, such as {@code @EnabledIfEnvironmentVariable}, for a test that cannot be
 * simulated here. Otherwise Jupiter evaluates them in the simulation, where the test would run.
 *
 * <p>Jupiter itself cannot evaluate them outside: it would first create the test's instance, and
 * with it the application.
 */
final class Conditions {
    private static final String DEACTIVATED = "junit.jupiter.conditions.deactivate";

    private Conditions() {}

    /** Returns the reason why a test or one of its classes is disabled. */
    static Optional<String> reasonToSkip(
            SimulatedDescriptor test, ConfigurationParameters configuration) {
        if (configuration.get(DEACTIVATED).isPresent()) {
            return Optional.empty();
        }

        // A condition that a class registers also applies to its methods.
        Set<Class<?>> extensions = new LinkedHashSet<>();
        for (SimulatedDescriptor level : test.pathFromRoot()) {
            AnnotationSupport.findRepeatableAnnotations(level.element(), ExtendWith.class)
                    .forEach(annotation -> extensions.addAll(List.of(annotation.value())));

            for (Class<?> extension : extensions) {
                Optional<String> reason = evaluate(extension, contextOf(level, configuration));
                if (reason.isPresent()) {
                    return reason;
                }
            }
        }
        return Optional.empty();
    }

    private static Optional<String> evaluate(Class<?> extension, ExtensionContext context) {
        if (!ExecutionCondition.class.isAssignableFrom(extension)) {
            return Optional.empty();
        }

        try {
            var condition = (ExecutionCondition) ReflectionSupport.newInstance(extension);
            ConditionEvaluationResult result = condition.evaluateExecutionCondition(context);
            return result.isDisabled()
                    ? Optional.of(result.getReason().orElse("It is disabled"))
                    : Optional.empty();
        } catch (RuntimeException needsMore) {
            // A condition that needs an instance or a store cannot excuse the test.
            return Optional.empty();
        }
    }

    /** Returns a context with only the facts that discovery knows. */
    private static ExtensionContext contextOf(
            SimulatedDescriptor level, ConfigurationParameters configuration) {
        AnnotatedElement element = level.element();
        Class<?> testClass = level.isMethod() ? level.method().getJavaClass() : (Class<?>) element;

        InvocationHandler handler = (proxy, method, arguments) -> switch (method.getName()) {
            case "getElement" -> Optional.of(element);
            case "getTestClass" -> Optional.of(testClass);
            case "getTestMethod" -> Optional.of(element).filter(Method.class::isInstance);
            case "getTestInstance", "getTestInstances" -> Optional.empty();
            case "getDisplayName" -> level.getDisplayName();
            default -> {
                if (method.getName().equals("getConfigurationParameter") && arguments.length == 1) {
                    yield configuration.get((String) arguments[0]);
                }
                if (method.isDefault()) {
                    yield InvocationHandler.invokeDefault(proxy, method, arguments);
                }
                throw new UnsupportedOperationException(method.getName());
            }
        };

        Class<ExtensionContext> type = ExtensionContext.class;
        Class<?>[] interfaces = {type};
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), interfaces, handler));
    }
}
