package programs;

import static programs.App.*;

import java.time.Duration;
import java.util.TreeSet;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.rocketmq.client.apis.producer.Producer;

/** Programs that need their own cluster. */
public final class Outages {
    public static void election(App app) throws Exception {
        String topic = app.topic("orders");
        Producer producer = app.producer(topic);
        producer.send(message(topic, "before").build());
        var simple = app.simpleConsumer("audit", topic);
        var held = simple.receive(1, Duration.ofMinutes(5)).get(0);
        app.operator("kill");
        var acknowledgment = simple.ackAsync(held);
        var next = simple.receiveAsync(1, Duration.ofMinutes(5));
        var async = producer.sendAsync(message(topic, "async").build());
        producer.send(message(topic, "sync").build());
        async.get();
        acknowledgment.get();
        app.observe("received by the waiting call", next.get().size());
        // A send that is repeated at the new leader can be stored twice.
        var bodies = app.consume("billing", topic, one -> true);
        app.await("three messages", () -> new TreeSet<>(bodies).size() == 3);
        app.observe("received", new TreeSet<>(bodies));
    }

    public static void failBacklog(App app) throws Exception {
        app.operator("group", app.name("billing"), "concurrent");
        var attempts = new CopyOnWriteArrayList<String>();
        app.await(3, app.consume("billing", app.operator("backlog"), one -> {
            attempts.add(body(one) + " " + (one.getDeliveryAttempt() - 1));
            return false;
        }));
        app.observe("attempts", sorted(attempts));
    }
}
