package rebound.junit;

/** The way in which an application finds its primary, as in {@code rebound test --mode}. */
public enum Mode {
    /** One address, which follows the primary. */
    DNS,
    /** One address of a pair that sends {@code REDIRECT}. */
    STANDALONE,
    /** A pair with three Sentinels. */
    SENTINEL,
    /** Three shards, each with a replica. */
    CLUSTER
}
