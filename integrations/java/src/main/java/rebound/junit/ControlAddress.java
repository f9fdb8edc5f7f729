package rebound.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;

/** A client of the control address of {@code rebound test --on-request}. */
final class ControlAddress {
    private static final String ADDRESS = System.getenv("REBOUND_CONTROL");

    private ControlAddress() {}

    /** Returns whether this JVM runs in a simulation. */
    static boolean exists() {
        return ADDRESS != null;
    }

    static InetSocketAddress parse(String address) {
        int colon = address.lastIndexOf(':');
        int port = Integer.parseInt(address.substring(colon + 1));
        return InetSocketAddress.createUnresolved(address.substring(0, colon), port);
    }

    /** Sends a command, and waits for its reply. */
    static void send(String... words) {
        InetSocketAddress address = parse(ADDRESS);
        try (Socket socket = new Socket(Proxy.NO_PROXY)) {
            socket.connect(new InetSocketAddress(address.getHostString(), address.getPort()));
            socket.getOutputStream().write(encode(words));

            var replies = new BufferedReader(new InputStreamReader(socket.getInputStream(), UTF_8));
            String reply = replies.readLine();
            if (reply == null) {
                throw new ReboundException("Rebound did not answer " + words[0]);
            }
            if (!reply.startsWith("+")) {
                throw new ReboundException(reply.replaceFirst("^-ERR ", ""));
            }
        } catch (IOException error) {
            throw new ReboundException("Cannot send " + words[0] + " to Rebound", error);
        }
    }

    private static byte[] encode(String... words) {
        var request = new StringBuilder("*" + words.length + "\r\n");
        for (String word : words) {
            request.append('$').append(word.getBytes(UTF_8).length).append("\r\n");
            request.append(word).append("\r\n");
        }
        return request.toString().getBytes(UTF_8);
    }
}
