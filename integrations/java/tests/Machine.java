import java.nio.file.Files;
import java.nio.file.Path;

/** Keeps 400 MiB alive while it replaces them, as a cache does, and asks for its file store. */
class Machine {
    public static void main(String[] arguments) throws Exception {
        byte[][] live = new byte[16 * 400][];
        for (int index = 0; index < 8 * live.length; index++) {
            live[index % live.length] = new byte[65536];
            if (index % 100 == 0) {
                Thread.sleep(1);
            }
        }
        System.out.println(Files.getFileStore(Path.of(".")).type());
    }
}
