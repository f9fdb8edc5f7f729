package sample;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import rebound.junit.Rebound;
import rebound.junit.ReboundTest;

class MixedTest {
    @Test
    void ordinary() {
        assertNull(System.getenv("REBOUND_CONTROL"));
    }

    @ReboundTest
    @ParameterizedTest
    @CsvSource({"crash, :3", "planned, :2"})
    void counts(String failover, String expected, Rebound rebound) throws Exception {
        var counter = new Counter(rebound.host(), rebound.port());
        counter.increment();
        rebound.failover(failover);
        rebound.waitRecovered();
        assertEquals(expected, counter.increment());
    }

    @ReboundTest
    @Test
    void inherits(Rebound rebound) throws Exception {
        assertEquals("a \"b\" \\ #c", System.getProperty("greeting"));
        assertEquals("redis://db", System.getenv("REDIS_URL"));
        counts("crash", ":2", rebound);
    }
}
