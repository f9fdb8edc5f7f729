package rebound.junit;

import java.io.IOException;
import java.io.ObjectInputFilter;
import java.io.ObjectInputStream;
import java.io.ObjectOutputStream;
import java.io.Serializable;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Jupiter's result in a simulated JVM, before Rebound has judged the run.
 *
 * @param failure the first failure of the test or its containers, or null
 * @param skipReason the reason why the test was disabled or aborted, or null
 * @param latestFailover the stack to show if only Rebound's verdict fails the test
 * @param nextInvocation whether the method is a template with a further invocation
 */
record TestOutcome(
        ThrowableCopy failure,
        String skipReason,
        StackTraceElement[] latestFailover,
        NextInvocation nextInvocation) implements Serializable {

    private static final String CLASSES = "rebound.junit.*;java.lang.*;java.util.*;!*";

    static TestOutcome read(Path file) throws IOException {
        try (var input = new ObjectInputStream(Files.newInputStream(file))) {
            input.setObjectInputFilter(ObjectInputFilter.Config.createFilter(CLASSES));
            return (TestOutcome) input.readObject();
        } catch (ClassNotFoundException error) {
            throw new IOException(file + " is from another version of rebound-junit", error);
        }
    }

    void write(Path file) throws IOException {
        try (var output = new ObjectOutputStream(Files.newOutputStream(file))) {
            output.writeObject(this);
        }
    }
}
