package rebound.junit;

import java.io.IOException;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import org.opentest4j.TestAbortedException;

/** The checks that skip a test on a machine which cannot simulate it. */
final class HostPlatform {
    private HostPlatform() {}

    static void requireLinux() {
        String system = System.getProperty("os.name");
        String processor = System.getProperty("os.arch");
        if (!system.equals("Linux") || !Set.of("amd64", "x86_64", "aarch64").contains(processor)) {
            throw unsupported("Rebound needs Linux on x86-64 or Arm for virtual time, and this is "
                    + system + " on " + processor + ".");
        }
    }

    /** Checks that any program can run, which is not so in an emulated container. */
    static void requireTracing(String executable) throws IOException, InterruptedException {
        var probe = ReboundProcess.run(List.of(executable, "run", "-q", "--", "true"), name -> {});
        if (probe.couldNotRun()) {
            throw unsupported(probe.lastLines());
        }
    }

    /** In a CI job, nobody would notice a skipped test. */
    private static RuntimeException unsupported(String reason) {
        String ci = System.getenv().getOrDefault("CI", "").toLowerCase(Locale.ROOT);
        if (Set.of("", "0", "false").contains(ci)) {
            return new TestAbortedException(reason);
        }
        return new ReboundException(reason
                + "\nCI is set, so the test fails. To leave it out, exclude the tag \"rebound\".");
    }
}
