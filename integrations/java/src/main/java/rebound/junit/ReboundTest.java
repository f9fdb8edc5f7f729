package rebound.junit;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.extension.ExtendWith;

/**
 * Runs a test method, or each test of a class, in a simulation with its own JVM and servers.
 *
 * <p>A method still needs {@code @Test} or {@code @ParameterizedTest}. It can take a
 * {@link Rebound} parameter, and has the tag {@code rebound}. The nearest annotation applies.
 */
@Documented
@Inherited
@Retention(RetentionPolicy.RUNTIME)
@Target({ElementType.TYPE, ElementType.METHOD})
@Tag("rebound")
@ExtendWith(ReboundExtension.class)
public @interface ReboundTest {
    /** The deployment. */
    Mode mode() default Mode.DNS;

    /** The managed service whose failovers to imitate, as in {@code --platform}. */
    String platform() default "";

    /** The seed of the run. */
    long seed() default 1;

    /** The longest acceptable outage, such as {@code "10s"}. By default there is no limit. */
    String maxOutage() default "";

    /** The most lost writes in one failover, or -1 for no limit. */
    long maxLostWrites() default -1;

    /** The harm that some keys may suffer, such as {@code "duplicate-write:visits:*"}. */
    String[] accept() default {};

    /** The virtual time after which a test that hangs fails, including its start-up. */
    int timeoutSeconds() default 300;

    /** Further arguments of {@code rebound test}, such as {@code "--map=redis:6379=db"}. */
    String[] arguments() default {};
}
