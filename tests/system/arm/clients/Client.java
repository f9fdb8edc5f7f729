import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.Socket;
import java.security.Security;
import java.util.UUID;

/** A socket client that writes random values, rarely enough for an emulated machine. */
public class Client {
    static void write(String host, int port) {
        try (var socket = new Socket(host, port)) {
            socket.setSoTimeout(1000);
            var request = "SET " + UUID.randomUUID() + " " + System.nanoTime() + "\r\n";
            socket.getOutputStream().write(request.getBytes());
            new BufferedReader(new InputStreamReader(socket.getInputStream())).readLine();
        } catch (IOException error) {
            System.out.println(error);
        }
    }

    public static void main(String[] arguments) throws InterruptedException {
        Security.setProperty("networkaddress.cache.ttl", "1");
        double seconds = Double.parseDouble(System.getenv("REBOUND_SECONDS"));
        long end = System.currentTimeMillis() + (long) (1000 * seconds);
        while (System.currentTimeMillis() < end) {
            write(System.getenv("REBOUND_HOST"), Integer.parseInt(System.getenv("REBOUND_PORT")));
            Thread.sleep(500);
        }
    }
}
