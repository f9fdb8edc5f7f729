import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.Socket;
import java.util.UUID;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/** A thread pool that writes to every node. Debian has no client library for Java. */
public class Client {
    static void write(String[] address) {
        try (var socket = new Socket(address[0], Integer.parseInt(address[1]))) {
            socket.setSoTimeout(200);
            var request = "SET " + UUID.randomUUID() + " " + new Object().hashCode() + "\r\n";
            socket.getOutputStream().write(request.getBytes());
            System.out.println(
                    new BufferedReader(new InputStreamReader(socket.getInputStream())).readLine());
        } catch (IOException error) {
            System.out.println(error);
        }
    }

    public static void main(String[] arguments) throws InterruptedException {
        var pool = Executors.newScheduledThreadPool(4);
        for (var node : System.getenv("REBOUND_NODES").split(",")) {
            pool.scheduleAtFixedRate(() -> write(node.split(":")), 0, 100, TimeUnit.MILLISECONDS);
        }
        pool.scheduleAtFixedRate(System::gc, 1, 1, TimeUnit.SECONDS);
        Thread.sleep((long) (1000 * Double.parseDouble(System.getenv("REBOUND_SECONDS"))));
        pool.shutdown();
    }
}
