package rebound.junit;

import java.io.FileOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Adds the JaCoCo data of a simulated JVM to the file of the build's own agent. */
final class Coverage {
    private static final Pattern AGENT = Pattern.compile("(-javaagent:.*?jacoco[^/]*\\.jar)=?(.*)");
    private static final String FILE_SETTING = "destfile=";

    private final Path simulatedFile;
    private Path realFile = Path.of("jacoco.exec");

    Coverage(Path simulatedFile) {
        this.simulatedFile = simulatedFile;
    }

    /** Points JaCoCo's option at the simulation's file, and returns any other option unchanged. */
    String redirect(String option) {
        Matcher agent = AGENT.matcher(option);
        if (!agent.matches()) {
            return option;
        }

        var settings = new ArrayList<>(List.of(FILE_SETTING + simulatedFile));
        for (String setting : agent.group(2).split(",(?=\\w+=)")) {
            if (setting.startsWith(FILE_SETTING)) {
                realFile = Path.of(setting.substring(FILE_SETTING.length()));
            } else if (!setting.isEmpty()) {
                settings.add(setting);
            }
        }
        return agent.group(1) + "=" + String.join(",", settings);
    }

    void collect() throws IOException {
        if (!Files.exists(simulatedFile)) {
            return;
        }

        // The agents of parallel forks take the same lock. Closing the file releases it.
        try (var output = new FileOutputStream(realFile.toFile(), true)) {
            output.getChannel().lock();
            Files.copy(simulatedFile, output);
        }
        Files.delete(simulatedFile);
    }
}
