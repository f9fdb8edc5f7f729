import com.sun.tools.attach.VirtualMachine;
import java.lang.instrument.Instrumentation;
import java.nio.file.Path;

/** Loads itself as an agent: directly if the JVM allows that, or else through a child JVM. */
public class Attach {
    private static final String JAR = "attach.jar";

    public static void agentmain(String argument, Instrumentation instrumentation) {
        System.out.println("attached by " + argument);
    }

    public static void main(String[] arguments) throws Exception {
        String pid = Long.toString(ProcessHandle.current().pid());
        if (arguments.length > 0) {
            load(arguments[0], "a child");
        } else if (Boolean.getBoolean("jdk.attach.allowAttachSelf")) {
            load(pid, "itself");
        } else {
            String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
            var child = new ProcessBuilder(java, "-cp", JAR, "Attach", pid);
            System.exit(child.inheritIO().start().waitFor());
        }
    }

    private static void load(String pid, String argument) throws Exception {
        VirtualMachine machine = VirtualMachine.attach(pid);
        machine.loadAgent(JAR, argument);
        machine.detach();
    }
}
