package rebound.junit;

import org.junit.platform.engine.UniqueId;

/** The structure of Jupiter's unique IDs, which Rebound's engine shares. */
final class JupiterIds {
    static final String ENGINE = "junit-jupiter";

    private JupiterIds() {}

    /** Returns the ID that Jupiter has for the same test when it runs alone, outside any suite. */
    static UniqueId standalone(UniqueId id) {
        UniqueId root = UniqueId.forEngine(ENGINE);
        UniqueId result = root;
        for (UniqueId.Segment segment : id.getSegments()) {
            result = segment.getType().equals("engine") ? root : result.append(segment);
        }
        return result;
    }

    /** Returns whether a method has invocations that an ID can select, as a repeated test does. */
    static boolean isTemplate(UniqueId method) {
        boolean isInClassTemplate = method.getSegments().stream()
                .anyMatch(segment -> segment.getType().endsWith("class-template"));
        return method.getLastSegment().getType().equals("test-template") && !isInClassTemplate;
    }

    /** Returns the ID of a template's invocation. They are numbered from 1. */
    static UniqueId invocation(UniqueId template, int number) {
        return template.append("test-template-invocation", "#" + number);
    }
}
