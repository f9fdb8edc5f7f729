package sample;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledIf;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;
import rebound.junit.ReboundTest;

class OptInTest {
    static boolean isHoliday() {
        return true;
    }

    @Test
    @ReboundTest
    @EnabledIfEnvironmentVariable(named = "FAILOVER_TESTS", matches = "yes")
    void byVariable() {}

    @Test
    @ReboundTest
    @DisabledIf("isHoliday")
    void byMethod() {}

    @Test
    @ReboundTest
    @EnabledIfEnvironmentVariable(named = "REDIS_URL", matches = ".+")
    void enabled() {}

    @Test
    void ordinary() {}
}
