package rebound.junit;

import java.net.InetSocketAddress;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;

/**
 * The addresses of the simulated deployment, and the commands that disturb it.
 *
 * <p>A command that Rebound refuses throws {@link ReboundException}.
 */
public final class Rebound {
    private final Runnable onFailover;

    Rebound(Runnable onFailover) {
        this.onFailover = onFailover;
    }

    /** Returns the host at which clients start. */
    public String host() {
        return System.getenv("REBOUND_HOST");
    }

    /** Returns the port of {@link #host}. */
    public int port() {
        return Integer.parseInt(System.getenv("REBOUND_PORT"));
    }

    /** Returns the unresolved addresses of the primaries and replicas. */
    public List<InetSocketAddress> nodes() {
        return addresses("REBOUND_NODES");
    }

    /** Returns the unresolved addresses of the Sentinels, which only one mode has. */
    public List<InetSocketAddress> sentinels() {
        return addresses("REBOUND_SENTINELS");
    }

    /** Returns the name under which the Sentinels know the primary. */
    public String service() {
        return System.getenv("REBOUND_SERVICE");
    }

    /** Returns the password of the user {@code default}, if the nodes require one. */
    public Optional<String> password() {
        return Optional.ofNullable(System.getenv("REBOUND_PASSWORD"));
    }

    /** Starts a failover, such as {@code "crash"}, in the shard of the latest request. */
    public void failover(String name) {
        request("FAILOVER", name);
    }

    /** Starts a failover in the shard of {@code key}. */
    public void failover(String name, String key) {
        request("FAILOVER", name, key);
    }

    /** Arms a failover to strike before a request such as {@code "SET lock:*"} executes. */
    public void failoverBefore(String name, String pattern) {
        request("FAILOVER", name, "BEFORE", pattern);
    }

    /** Arms a failover to strike between the execution of a matching request and its reply. */
    public void failoverDuring(String name, String pattern) {
        request("FAILOVER", name, "DURING", pattern);
    }

    /** Arms a failover to strike after the reply to a matching request. */
    public void failoverAfter(String name, String pattern) {
        request("FAILOVER", name, "AFTER", pattern);
    }

    /** Blocks this thread, in virtual time, until a new client could write to every shard. */
    public void waitRecovered() {
        ControlAddress.send("WAIT-RECOVERED");
    }

    /** Ends all faults, and deletes all data. */
    public void reset() {
        ControlAddress.send("RESET");
    }

    private void request(String... words) {
        onFailover.run();
        ControlAddress.send(words);
    }

    private static List<InetSocketAddress> addresses(String variable) {
        return Arrays.stream(System.getenv(variable).split(","))
                .filter(address -> !address.isEmpty())
                .map(ControlAddress::parse)
                .toList();
    }
}
