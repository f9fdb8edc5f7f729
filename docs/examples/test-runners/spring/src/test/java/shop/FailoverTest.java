package shop;

import static org.awaitility.Awaitility.await;
import static rebound.junit.Mode.SENTINEL;

import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import rebound.junit.Rebound;
import rebound.junit.ReboundTest;

@ReboundTest(mode = SENTINEL)
@SpringBootTest({
    "spring.data.redis.sentinel.master=${REBOUND_SERVICE}",
    "spring.data.redis.sentinel.nodes=${REBOUND_SENTINELS}"
})
class FailoverTest {
    @Test
    void noOrderIsLost(Rebound rebound, @Autowired Shop shop) {
        shop.order("book");
        rebound.failover("silent-host");
        rebound.waitRecovered();
        await().ignoreExceptions().until(() -> shop.orders().contains("book"));
    }
}
