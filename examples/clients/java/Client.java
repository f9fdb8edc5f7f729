import java.util.function.Consumer;

/** The operations of the workloads, as each library spells them. */
interface Client {
    /** The longest time for which a pop blocks. */
    int BLOCK_SECONDS = 2;

    long increment(String key);

    void push(String queue, String job);

    /** Handles one job, if one comes in time. Recipes keep it in the list taken meanwhile. */
    void work(String queue, String taken, Consumer<String> handler);

    long publish(String channel, String message);

    /** Subscribes. A library without threads of its own blocks until it fails. */
    void subscribe(String channel, Consumer<String> handler) throws InterruptedException;
}
