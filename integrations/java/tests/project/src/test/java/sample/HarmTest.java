package sample;

import org.junit.jupiter.api.Test;
import rebound.junit.Mode;
import rebound.junit.Rebound;
import rebound.junit.ReboundTest;

/** The counter has no timeout, so it waits for a frozen primary. A standalone client has to. */
class HarmTest {
    @ReboundTest(mode = Mode.STANDALONE)
    @Test
    void warns(Rebound rebound) throws Exception {
        rebound.failover("frozen-primary");
        new Counter(rebound.host(), rebound.port()).send("GET visits");
    }

    @ReboundTest
    @Test
    void fails(Rebound rebound) throws Exception {
        warns(rebound);
    }
}
