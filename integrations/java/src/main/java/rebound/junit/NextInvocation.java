package rebound.junit;

/** A simulation's knowledge of whether a template, such as a parameterized test, continues. */
enum NextInvocation {
    PRESENT,
    ABSENT,
    /** The test hung or ended its JVM before Jupiter could ask for further arguments. */
    UNKNOWN
}
