package rebound.junit;

import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.Set;

/** The text and the stack of a throwable, whose own fields may not be serializable. */
final class ThrowableCopy extends Exception {
    private static final long serialVersionUID = 1;

    private final boolean isAssertion;

    ThrowableCopy(Throwable original) {
        this(original, Collections.newSetFromMap(new IdentityHashMap<>()));
    }

    private ThrowableCopy(Throwable original, Set<Throwable> seen) {
        super(original.toString());
        isAssertion = original instanceof AssertionError;
        setStackTrace(original.getStackTrace());

        // Causes can form a cycle.
        if (!seen.add(original)) {
            return;
        }
        if (original.getCause() != null) {
            initCause(new ThrowableCopy(original.getCause(), seen));
        }
        for (Throwable suppressed : original.getSuppressed()) {
            addSuppressed(new ThrowableCopy(suppressed, seen));
        }
    }

    /** Returns a failure or an error, as the original was, whose message ends with a report. */
    Throwable withReport(String report) {
        String message = getMessage() + "\n\n" + report;
        Throwable result = isAssertion
                ? new AssertionError(message, getCause())
                : new ReboundException(message, getCause());

        result.setStackTrace(getStackTrace());
        for (Throwable suppressed : getSuppressed()) {
            result.addSuppressed(suppressed);
        }
        return result;
    }

    @Override
    public String toString() {
        return getMessage();
    }
}
