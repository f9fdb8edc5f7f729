package rebound.junit;

import java.io.File;
import java.net.URISyntaxException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.engine.JupiterTestEngine;
import org.junit.platform.engine.TestEngine;
import org.junit.platform.launcher.Launcher;

/** The class path of a simulated JVM. Each test runner keeps a part of it in another place. */
final class ClassPath {
    private ClassPath() {}

    static String of(Class<?> testClass) {
        Set<String> entries = new LinkedHashSet<>();
        entries.add(locationOf(testClass));

        // The console launcher has a class loader for the tests.
        if (testClass.getClassLoader() instanceof URLClassLoader loader) {
            for (URL url : loader.getURLs()) {
                entries.add(pathOf(url));
            }
        }
        for (String property : List.of("jdk.module.path", "java.class.path")) {
            entries.addAll(List.of(System.getProperty(property, "").split(File.pathSeparator)));
        }

        // Surefire adds these itself, and leaves them out of the property.
        for (Class<?> part : List.of(Launcher.class, TestEngine.class, JupiterTestEngine.class)) {
            entries.add(locationOf(part));
        }

        entries.remove("");
        return String.join(File.pathSeparator, entries);
    }

    private static String locationOf(Class<?> type) {
        return pathOf(type.getProtectionDomain().getCodeSource().getLocation());
    }

    private static String pathOf(URL url) {
        try {
            return Path.of(url.toURI()).toString();
        } catch (URISyntaxException unescaped) {
            return url.getPath();
        }
    }
}
