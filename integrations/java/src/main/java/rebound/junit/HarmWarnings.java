package rebound.junit;

import java.util.ArrayList;
import java.util.List;
import org.junit.platform.engine.EngineExecutionListener;
import org.junit.platform.engine.reporting.ReportEntry;

/**
 * The harm in the tests that have passed. JUnit and its build tools have no summary of warnings, so
 * each is an entry of its test's report, and all are printed again after the last simulated test.
 */
final class HarmWarnings {
    /** The start of such a line in Rebound's report. */
    private static final String PREFIX = "warning: in ";

    private final EngineExecutionListener events;
    private final List<String> lines = new ArrayList<>();

    HarmWarnings(EngineExecutionListener events) {
        this.events = events;
    }

    void collect(SimulatedDescriptor test, String report) {
        for (String line : report.lines().filter(text -> text.startsWith(PREFIX)).toList()) {
            String warning = line.substring(PREFIX.length());
            events.reportingEntryPublished(test, ReportEntry.from("warning", warning));
            lines.add("[WARNING] Rebound: in " + test.method().getClassName() + "." + warning);
        }
    }

    void printSummary() {
        lines.forEach(System.err::println);
    }
}
