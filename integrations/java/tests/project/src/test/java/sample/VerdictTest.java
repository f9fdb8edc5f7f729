package sample;

import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Disabled;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import rebound.junit.Rebound;
import rebound.junit.ReboundTest;

/** None of these tests may pass. */
@ReboundTest
class VerdictTest {
    private static Counter counter;

    @BeforeAll
    static void runsOnlyInside(Rebound rebound) {
        assertNotNull(System.getenv("REBOUND_CONTROL"));
        counter = new Counter(rebound.host(), rebound.port());
    }

    /** The built-in deployment would recover after 2 s. */
    @ReboundTest(platform = "azure", maxOutage = "10s")
    @Test
    void exceedsLimit(Rebound rebound) throws Exception {
        counter.increment();
        rebound.failoverAfter("crash", "INCR visits");
        counter.increment();
        rebound.waitRecovered();
    }

    @Test
    void sendsNothing(Rebound rebound) {
        rebound.failover("crash");
        rebound.waitRecovered();
    }

    @Test
    void asksForNothing() throws Exception {
        counter.increment();
    }

    @ReboundTest(timeoutSeconds = 20)
    @ParameterizedTest
    @ValueSource(booleans = {true, false, false})
    void neverReturns(boolean hangs) throws Exception {
        if (hangs) {
            counter.send("BLPOP empty 0");
        }
        System.exit(0);
    }

    @ReboundTest(maxOutage = "soon")
    @Test
    void hasBadLimit() {}

    @ReboundTest(accept = {"duplicate-write:visits", "lost-write"})
    @Test
    void hasBadStatement() {}

    @Test
    void assumes() {
        assumeTrue(false, "not today");
    }

    @Disabled("not ready")
    @Test
    void isDisabled() {}

    @Nested
    @TestInstance(TestInstance.Lifecycle.PER_CLASS)
    class Inner {
        @AfterAll
        void cleanUp() {
            throw new IllegalStateException("in the clean-up");
        }

        @Test
        void failsAfterwards(Rebound rebound) throws Exception {
            new MixedTest().counts("crash", ":2", rebound);
        }
    }
}
