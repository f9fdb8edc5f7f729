package sample;

import org.junit.jupiter.api.Test;
import rebound.junit.Rebound;
import rebound.junit.ReboundTest;

/** The counter has no timeout, so it waits for a frozen primary. */
class HarmTest {
    @ReboundTest
    @Test
    void warns(Rebound rebound) throws Exception {
        rebound.failover("frozen-primary");
        new Counter(rebound.host(), rebound.port()).send("GET visits");
    }

    @ReboundTest(failOn = "client")
    @Test
    void fails(Rebound rebound) throws Exception {
        warns(rebound);
    }
}
