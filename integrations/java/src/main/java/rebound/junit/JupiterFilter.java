package rebound.junit;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestDescriptor;
import org.junit.platform.engine.UniqueId;
import org.junit.platform.launcher.PostDiscoveryFilter;

/** Takes the tests of {@link ReboundEngine} away from Jupiter. Only JUnit should use this class. */
public final class JupiterFilter implements PostDiscoveryFilter {
    /** Going by the annotation alone would silently drop tests if a build excluded the engine. */
    private static final Set<UniqueId> CLAIMED = ConcurrentHashMap.newKeySet();

    static void claim(UniqueId test) {
        CLAIMED.add(JupiterIds.standalone(test));
    }

    @Override
    public FilterResult apply(TestDescriptor test) {
        if (test instanceof SimulatedDescriptor) {
            return FilterResult.included("It is simulated");
        }
        return CLAIMED.contains(JupiterIds.standalone(test.getUniqueId()))
                ? FilterResult.excluded("The engine \"rebound\" runs it")
                : FilterResult.included("It has no @ReboundTest");
    }
}
