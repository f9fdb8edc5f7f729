package sample;

import java.io.IOException;
import java.net.Socket;
import java.util.Scanner;

/** Code that only simulated tests cover. */
record Counter(String host, int port) {
    String increment() throws IOException {
        return send("INCR visits");
    }

    String send(String command) throws IOException {
        try (var socket = new Socket(host, port)) {
            socket.getOutputStream().write((command + "\r\n").getBytes());
            return new Scanner(socket.getInputStream()).nextLine();
        }
    }
}
