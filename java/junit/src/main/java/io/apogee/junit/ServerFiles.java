package io.apogee.junit;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.WRITE;

import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.nio.file.StandardCopyOption;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * Unpacks the server from the class path into the user's cache. Each build has a directory of its own, named by the hash
 * in files.txt. Every start checks the size of every file, so it completes an interrupted or partly deleted directory.
 */
final class ServerFiles {
    static final String CACHE_PROPERTY = "apogee.cache.dir";
    private static final long LOCK_TIMEOUT_S = 300;
    private static final long LOCK_POLL_MS = 50;

    private final String platform = platform();
    private final String node = platform.startsWith("win") ? "node/node.exe" : "node/bin/node";
    private final Map<String, Long> sizes = new LinkedHashMap<>();
    private final Path directory;

    private ServerFiles() throws IOException {
        try (BufferedReader list = new BufferedReader(new InputStreamReader(open("files.txt"), UTF_8))) {
            directory = cacheDirectory().resolve(platform + "-" + list.readLine()).toAbsolutePath();
            for (String line = list.readLine(); line != null; line = list.readLine()) {
                String[] sizeAndPath = line.split(" ", 2);
                sizes.put(sizeAndPath[1], Long.valueOf(sizeAndPath[0]));
            }
        }
    }

    /** Returns the command line of {@code apogee embed}. */
    static List<String> command() {
        try {
            ServerFiles files = new ServerFiles();
            // A JVM must open only one channel on the lock file. A string literal is one object in all class loaders.
            synchronized ("io.apogee.junit.ServerFiles") {
                if (!files.sizes.keySet().stream().allMatch(files::isUnpacked)) files.unpack();
            }
            String program = files.directory.resolve("lib/apogee/bin/apogee.js").toString();
            String node = files.directory.resolve(files.node).toString();
            // Many servers can run at once, so these flags make V8 collect garbage earlier than by default.
            return Arrays.asList(node, "--max-semi-space-size=2", "--heap-growing-percent=20", program, "embed");
        } catch (IOException error) {
            String text = "cannot unpack the server into " + cacheDirectory() + ": " + error
                + "; the system property " + CACHE_PROPERTY + " selects another directory";
            throw new EmbeddedApogeeException("SERVER_UNAVAILABLE", text, error);
        } catch (InterruptedException error) {
            throw EmbeddedApogeeException.interrupted(error);
        }
    }

    private boolean isUnpacked(String path) {
        File file = directory.resolve(path).toFile();
        return file.isFile() && file.length() == sizes.get(path) && (!path.equals(node) || file.canExecute());
    }

    private void unpack() throws IOException, InterruptedException {
        Files.createDirectories(directory);
        // After a failure, closing the channel releases the lock. So does the end of a killed JVM.
        try (FileChannel channel = FileChannel.open(directory.resolve("unpack.lock"), CREATE, WRITE)) {
            FileLock lock = lock(channel);
            for (String path : sizes.keySet()) {
                if (!isUnpacked(path)) unpack(path);
            }
            lock.release();
        }
    }

    /** The rename keeps other JVMs, which check without the lock, from running a file that is still open for writing. */
    private void unpack(String path) throws IOException {
        Path partial = directory.resolve("unpack.partial");
        Path target = directory.resolve(path);
        try (InputStream content = open(path)) {
            Files.copy(content, partial, StandardCopyOption.REPLACE_EXISTING);
        }
        if (path.equals(node) && !partial.toFile().setExecutable(true, false)) {
            throw new IOException("cannot make " + target + " executable");
        }
        Files.createDirectories(target.getParent());
        Files.move(partial, target, StandardCopyOption.ATOMIC_MOVE);
    }

    private static FileLock lock(FileChannel channel) throws IOException, InterruptedException {
        long startNanos = System.nanoTime();
        while (System.nanoTime() - startNanos < TimeUnit.SECONDS.toNanos(LOCK_TIMEOUT_S)) {
            FileLock lock = channel.tryLock();
            if (lock != null) return lock;
            Thread.sleep(LOCK_POLL_MS);
        }
        throw new IOException("another process has held unpack.lock for " + LOCK_TIMEOUT_S + " s");
    }

    private InputStream open(String path) {
        InputStream content = ServerFiles.class.getResourceAsStream("/io/apogee/server/" + platform + "/" + path);
        if (content != null) return content;
        String text = "the class path has no server for " + platform + " (" + path + " is missing); add the test dependency"
            + " io.apogee:apogee-server with the classifier " + platform;
        throw new EmbeddedApogeeException("SERVER_UNAVAILABLE", text, null);
    }

    private static String platform() {
        String name = System.getProperty("os.name").toLowerCase(Locale.ROOT);
        String os = name.startsWith("windows") ? "win" : name.startsWith("mac") ? "darwin" : name;
        String arch = System.getProperty("os.arch");
        if (arch.equals("amd64") || arch.equals("x86_64")) return os + "-x64";
        return os + "-" + (arch.equals("aarch64") ? "arm64" : arch);
    }

    private static Path cacheDirectory() {
        String chosen = System.getProperty(CACHE_PROPERTY, "");
        if (!chosen.isEmpty()) return Paths.get(chosen);
        String home = System.getProperty("user.home");
        if (platform().startsWith("darwin")) return Paths.get(home, "Library", "Caches", "apogee");
        boolean isWindows = platform().startsWith("win");
        String base = System.getenv(isWindows ? "LOCALAPPDATA" : "XDG_CACHE_HOME");
        if (base != null && !base.isEmpty()) return Paths.get(base, "apogee");
        return Paths.get(home, isWindows ? "AppData/Local" : ".cache", "apogee");
    }
}
