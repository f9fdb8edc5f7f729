import java.util.List;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** The operations of the workloads, as each library spells them. */
interface Client {
    /** A constructor of clients. */
    interface Factory {
        Client connect(boolean usesRecipe, boolean subscribes);
    }

    /** Returns whether an application has one such client, which manages all its connections. */
    default boolean isShared() {
        return false;
    }

    long increment(String key);

    /** Sends GET and INCRBY together, and returns the latter's reply. */
    long pipeline(String key);

    /** Does the same between MULTI and EXEC. */
    long transaction(String key);

    void set(String key, String value);

    /** Issues the reads together. Each result waits for its reply. */
    List<Supplier<?>> getMany(String key, int count);

    void push(String queue, String job);

    /** Returns a job, or null after the timeout. Zero stands for no limit. */
    String pop(String queue, int seconds);

    long publish(String channel, String message);

    /** Subscribes. A library without threads of its own blocks until it fails. */
    void subscribe(String channel, Consumer<String> handler);
}
