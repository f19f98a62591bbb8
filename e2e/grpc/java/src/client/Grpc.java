package client;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/**
 * The unmodified Java client of RocketMQ 5, driven over standard input: `id TAB command TAB key=value ...` lines, JSON
 * answers. e2e/grpc/README.md describes the commands, which are the same for every language.
 */
public final class Grpc {
    private static final PrintStream OUT = System.out;

    private interface Command {
        Map<String, Object> run(Options options) throws Exception;
    }

    private static final Map<String, Command> COMMANDS = Map.ofEntries(
        Map.entry("send", Producers::send),
        Map.entry("recall", Producers::recall),
        Map.entry("start-consumer", Consumers::start),
        Map.entry("stop-consumer", Consumers::stop),
        Map.entry("receive", Consumers::receive),
        Map.entry("acknowledge", Consumers::acknowledge),
        Map.entry("hide", Consumers::hide),
        Map.entry("start-publisher", Application::startPublisher),
        Map.entry("publish", Application::publish),
        Map.entry("subscribe", Application::subscribe),
        Map.entry("stop-publisher", Application::stopPublisher),
        Map.entry("unsubscribe", Application::unsubscribe),
        Map.entry("settle", Application.DELIVERIES::settle));

    private Grpc() {
    }

    public static void main(String[] args) throws Exception {
        // The client's log may go to standard output, which belongs to the answers.
        System.setOut(System.err);
        ExecutorService pool = Executors.newCachedThreadPool();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        show("ready", true);
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] parts = line.split("\t");
            pool.submit(() -> answer(parts[0], parts[1], Arrays.copyOfRange(parts, 2, parts.length)));
        }
        System.exit(0);
    }

    private static void answer(String id, String command, String[] pairs) {
        try {
            show("id", id, "ok", true, "result", COMMANDS.get(command).run(new Options(pairs)));
        } catch (Throwable error) {
            StringBuilder text = new StringBuilder();
            for (Throwable cause = error; cause != null; cause = cause.getCause()) {
                text.append(cause).append("; ");
            }
            show("id", id, "ok", false, "error", text);
        }
    }

    static synchronized void show(Object... pairs) {
        OUT.println(Json.of(Json.object(pairs)));
        OUT.flush();
    }
}
