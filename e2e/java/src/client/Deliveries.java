package client;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/** The messages whose handlers wait for the test's `settle` command. */
final class Deliveries<M> {
    private final AtomicInteger ids = new AtomicInteger();
    private final Map<Integer, M> messages = new ConcurrentHashMap<>();
    private final Map<Integer, CompletableFuture<String>> outcomes = new ConcurrentHashMap<>();

    /** Passes the id of the delivery to `report`, and returns the outcome once the test has chosen it. */
    String handle(M message, Consumer<Integer> report) {
        int id = ids.incrementAndGet();
        CompletableFuture<String> outcome = new CompletableFuture<>();
        messages.put(id, message);
        outcomes.put(id, outcome);
        report.accept(id);
        return outcome.join();
    }

    M message(Options options) {
        return messages.get(options.number("delivery", 0));
    }

    Map<String, Object> settle(Options options) {
        int id = options.number("delivery", 0);
        messages.remove(id);
        outcomes.remove(id).complete(options.text("outcome"));
        return Json.object();
    }
}
