package rebound.junit;

import java.lang.annotation.Annotation;
import java.lang.reflect.AnnotatedElement;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.engine.TestDescriptor;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.TestSource;
import org.junit.platform.engine.TestTag;
import org.junit.platform.engine.UniqueId;
import org.junit.platform.engine.support.descriptor.AbstractTestDescriptor;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.engine.support.descriptor.MethodSource;

/** A class, method or invocation with Jupiter's names and tags, so that filters work as usual. */
final class SimulatedDescriptor extends AbstractTestDescriptor {
    private final String reportingName;
    private final Set<TestTag> tags;
    private final TestSource originalSource;

    SimulatedDescriptor(TestDescriptor original) {
        this(original, original.getUniqueId(), original.getDisplayName(), "");
    }

    private SimulatedDescriptor(TestDescriptor original, UniqueId id, String name, String suffix) {
        super(id, name, reportedSource(original));
        originalSource = original.getSource().orElse(null);
        reportingName = original.getLegacyReportingName() + suffix;
        tags = original.getTags();
    }

    /**
     * Surefire has one report for each class, with the totals of the engine that ran last. If
     * Jupiter keeps some tests of a class, the simulated ones therefore get a report of their own.
     */
    private static TestSource reportedSource(TestDescriptor original) {
        TestSource source = original.getSource().orElse(null);
        boolean isSurefire = System.getProperty("surefire.test.class.path") != null;
        if (isSurefire && source instanceof ClassSource testClass && hasOrdinaryTest(original)) {
            return ClassSource.from(testClass.getClassName() + "-rebound");
        }
        return source;
    }

    private static boolean hasOrdinaryTest(TestDescriptor container) {
        return container.getDescendants().stream().anyMatch(
                test -> test.getSource().orElse(null) instanceof MethodSource
                        && !test.getTags().contains(TestTag.create("rebound")));
    }

    /** Names the test in a failure of such a report, because Surefire's summary then cannot. */
    TestExecutionResult withName(TestExecutionResult result) {
        boolean isRenamed = pathFromRoot().stream()
                .anyMatch(level -> !level.getSource().orElseThrow().equals(level.originalSource));
        if (!isRenamed || result.getStatus() != TestExecutionResult.Status.FAILED) {
            return result;
        }

        Throwable original = result.getThrowable().orElseThrow();
        String message = method().getJavaClass().getSimpleName() + "." + reportingName + ": "
                + original.getMessage();
        Throwable named = original instanceof AssertionError
                ? new AssertionError(message, original.getCause())
                : new ReboundException(message, original.getCause());

        named.setStackTrace(original.getStackTrace());
        List.of(original.getSuppressed()).forEach(named::addSuppressed);
        return TestExecutionResult.failed(named);
    }

    SimulatedDescriptor addInvocation(int number, String displayName) {
        UniqueId id = JupiterIds.invocation(getUniqueId(), number);
        var invocation = new SimulatedDescriptor(this, id, displayName, "[" + number + "]");
        addChild(invocation);
        return invocation;
    }

    boolean isMethod() {
        return getSource().orElse(null) instanceof MethodSource;
    }

    MethodSource method() {
        return (MethodSource) getSource().orElseThrow();
    }

    /** Returns its method or class. */
    AnnotatedElement element() {
        if (isMethod()) {
            return method().getJavaMethod();
        }
        return ((ClassSource) originalSource).getJavaClass();
    }

    /** Returns its enclosing classes, the outermost first, and then itself. */
    List<SimulatedDescriptor> pathFromRoot() {
        List<SimulatedDescriptor> path = new ArrayList<>();
        if (getParent().orElse(null) instanceof SimulatedDescriptor parent) {
            path.addAll(parent.pathFromRoot());
        }
        path.add(this);
        return path;
    }

    /** Finds an annotation here, or else on the nearest enclosing class. */
    <A extends Annotation> Optional<A> find(Class<A> type) {
        Optional<A> own = AnnotationSupport.findAnnotation(element(), type);
        if (own.isEmpty() && getParent().orElse(null) instanceof SimulatedDescriptor parent) {
            return parent.find(type);
        }
        return own;
    }

    @Override
    public Type getType() {
        return isMethod() && !mayRegisterTests() ? Type.TEST : Type.CONTAINER;
    }

    @Override
    public boolean mayRegisterTests() {
        return JupiterIds.isTemplate(getUniqueId());
    }

    @Override
    public String getLegacyReportingName() {
        return reportingName;
    }

    @Override
    public Set<TestTag> getTags() {
        return tags;
    }
}
