package io.apogee.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.logging.Logger;

/** A process of {@code apogee embed}, which answers each line of JSON with one line. */
final class ServerProcess {
    private static final Logger LOG = Logger.getLogger("io.apogee.junit");
    private static final int LOG_LINES_KEPT = 40;
    private static final long EXIT_TIMEOUT_MS = 5_000;

    private final Process process;
    private final BufferedReader responses;
    /** One thread does all exchanges, so a caller that gives up leaves no unread response for the next one. */
    private final ExecutorService exchanges = Executors.newSingleThreadExecutor(task -> daemon("apogee-requests", task));
    private final Thread logReader = daemon("apogee-log", this::readLog);
    private final Deque<String> lastLogLines = new ArrayDeque<>();

    ServerProcess(List<String> command) {
        ProcessBuilder builder = new ProcessBuilder(command);
        // These are meant for the developer's own Node.js programs, and could keep the server from starting.
        builder.environment().keySet().removeIf(name -> name.startsWith("NODE_"));
        try {
            process = builder.start();
        } catch (IOException error) {
            String hint = "; if that directory does not allow programs, set the system property " + ServerFiles.CACHE_PROPERTY;
            throw new EmbeddedApogeeException("SERVER_UNAVAILABLE", error.getMessage() + hint, error);
        }
        responses = linesOf(process.getInputStream());
        logReader.start();
    }

    /** Returns the fields of a successful response. */
    Map<?, ?> call(Map<String, Object> request, Duration timeout) {
        Map<?, ?> response = awaitResponse(request, timeout);
        if (Boolean.TRUE.equals(response.get("ok"))) return response;
        Map<?, ?> error = (Map<?, ?>) response.get("error");
        throw new EmbeddedApogeeException((String) error.get("code"), (String) error.get("message"), null);
    }

    /** Closes the server's input, so that it saves its compiled code for the next start. Kills it if it is still busy. */
    void close() {
        synchronized (exchanges) {
            if (exchanges.isShutdown()) return;
            exchanges.submit(() -> {
                process.getOutputStream().close();
                return null;
            });
            exchanges.shutdown();
        }
        try {
            if (process.waitFor(EXIT_TIMEOUT_MS, TimeUnit.MILLISECONDS)) return;
            process.destroyForcibly().waitFor(EXIT_TIMEOUT_MS, TimeUnit.MILLISECONDS);
        } catch (InterruptedException error) {
            process.destroyForcibly();
            Thread.currentThread().interrupt();
        }
    }

    private Map<?, ?> awaitResponse(Map<String, Object> request, Duration timeout) {
        byte[] line = (Json.write(request) + "\n").getBytes(UTF_8);
        try {
            return exchanges.submit(() -> exchange(line)).get(timeout.toMillis(), TimeUnit.MILLISECONDS);
        } catch (RejectedExecutionException error) {
            throw new EmbeddedApogeeException("CLUSTER_CLOSED", "the broker is closed", null);
        } catch (TimeoutException error) {
            String text = "the server did not answer " + request.get("op") + " within " + timeout.getSeconds() + " s";
            throw new EmbeddedApogeeException("SERVER_UNAVAILABLE", text + log(), null);
        } catch (ExecutionException error) {
            throw new EmbeddedApogeeException("SERVER_UNAVAILABLE", describeFailure() + log(), error.getCause());
        } catch (InterruptedException error) {
            throw EmbeddedApogeeException.interrupted(error);
        }
    }

    private Map<?, ?> exchange(byte[] request) throws IOException {
        process.getOutputStream().write(request);
        process.getOutputStream().flush();
        String line = responses.readLine();
        if (line == null) throw new IOException("the server closed its output");
        return (Map<?, ?>) Json.parse(line.trim());
    }

    private String describeFailure() {
        try {
            if (!process.waitFor(EXIT_TIMEOUT_MS, TimeUnit.MILLISECONDS)) return "the server's response is unreadable";
            logReader.join(EXIT_TIMEOUT_MS);
            return "the server exited with code " + process.exitValue();
        } catch (InterruptedException error) {
            throw EmbeddedApogeeException.interrupted(error);
        }
    }

    private void readLog() {
        try (BufferedReader lines = linesOf(process.getErrorStream())) {
            for (String line = lines.readLine(); line != null; line = lines.readLine()) keep(line);
        } catch (IOException error) {
            keep("the rest of the log is unreadable: " + error.getMessage());
        }
    }

    private synchronized void keep(String line) {
        LOG.fine(line);
        if (lastLogLines.size() == LOG_LINES_KEPT) lastLogLines.removeFirst();
        lastLogLines.addLast(line);
    }

    private synchronized String log() {
        return lastLogLines.isEmpty() ? "" : ":\n" + String.join("\n", lastLogLines);
    }

    private static BufferedReader linesOf(InputStream stream) {
        return new BufferedReader(new InputStreamReader(stream, UTF_8));
    }

    private static Thread daemon(String name, Runnable task) {
        Thread thread = new Thread(task, name);
        thread.setDaemon(true);
        return thread;
    }
}
