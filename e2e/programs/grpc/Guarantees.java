package programs;

import static programs.App.*;

import java.util.*;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.rocketmq.client.apis.consumer.*;
import org.apache.rocketmq.client.apis.producer.*;

/** The programs of the version matrix. */
public final class Guarantees {
    public static void firstMessage(App app) throws Exception {
        String topic = app.topic("orders");
        var message = message(topic, "gr\u00f6\u00dfe \u6f22\u5b57").setTag("paid").setKeys("k1").addProperty("region", "eu");
        SendReceipt sent = app.producer(topic).send(message.build());
        app.await(1, app.consume("billing", topic, got -> {
            String keys = String.join(" ", got.getKeys());
            app.observe("received", List.of(body(got), got.getTag().get(), keys, got.getProperties().get("region")));
            app.observe("has the ID of the send", got.getMessageId().equals(sent.getMessageId()));
            return true;
        }));
    }

    /** This SDK needs an existing topic. */
    public static void newTopic(App app) throws Exception {
        String topic = app.spreadTopic("orders");
        Producer producer = app.producer(topic);
        for (int number = 1; number <= 8; number++) {
            producer.send(message(topic, "" + number).build());
        }
        app.observe("received", sorted(app.receive("billing", topic, 8)));
    }

    public static void sendModes(App app) throws Exception {
        String topic = app.spreadTopic("orders");
        Producer producer = app.producer(topic);
        producer.send(message(topic, "sync").build());
        producer.sendAsync(message(topic, "async").build()).get();
        app.observe("received", sorted(app.receive("billing", topic, 2)));
    }

    public static void unspecifiedType(App app) throws Exception {
        String topic = app.typedTopic("UNSPECIFIED");
        app.producer(topic).send(message(topic, "a").build());
        app.observe("received", app.receive("billing", topic, 1));
    }

    public static void order(App app) throws Exception {
        String topic = app.typedTopic("FIFO");
        app.operator("group", app.name("billing"), "ordered");
        Producer producer = app.producer(topic);
        for (String step : List.of("a1", "b1", "a2", "b2", "a3", "b3")) {
            producer.send(message(topic, step).setMessageGroup(step.substring(0, 1)).build());
        }
        var bodies = app.await(7, app.consume("billing", topic, one -> !body(one).equals("a2") || one.getDeliveryAttempt() > 1));
        app.observe("key a", startingWith("a", bodies));
        app.observe("key b", startingWith("b", bodies));
    }

    public static void retry(App app) throws Exception {
        String topic = app.spreadTopic("orders");
        app.operator("group", app.name("billing"), "concurrent");
        Producer producer = app.producer(topic);
        producer.send(message(topic, "a").build());
        producer.send(message(topic, "b").build());
        var attempts = new CopyOnWriteArrayList<String>();
        app.await(6, app.consume("billing", topic, one -> {
            attempts.add(body(one) + " " + (one.getDeliveryAttempt() - 1));
            return false;
        }));
        app.observe("dead letters", sorted(app.receive("audit", app.deadLetters("billing", "all"), 2)));
        app.observe("attempts", sorted(attempts));
    }

    public static void orderedDeadLetter(App app) throws Exception {
        String topic = app.typedTopic("FIFO");
        app.operator("group", app.name("billing"), "ordered");
        Producer producer = app.producer(topic);
        producer.send(message(topic, "poison").setMessageGroup("key").build());
        producer.send(message(topic, "next").setMessageGroup("key").build());
        var bodies = app.consume("billing", topic, one -> body(one).equals("next"));
        app.await("the next message", () -> bodies.contains("next"));
        app.observe("received", new LinkedHashSet<>(bodies));
        app.observe("dead letters", app.receive("audit", app.deadLetters("billing", "any"), 1));
    }

    public static void delay(App app) throws Exception {
        String topic = app.typedTopic("DELAY");
        Producer producer = app.producer(topic);
        var bodies = app.consume("billing", topic, one -> true);
        long now = System.currentTimeMillis();
        producer.send(message(topic, "hour").setDeliveryTimestamp(now + 3_600_000).build());
        producer.send(message(topic, "seconds").setDeliveryTimestamp(now + 3000).build());
        app.observe("received", app.await(1, bodies));
        app.observe("waited 3 s", System.currentTimeMillis() - now >= 3000);
    }

    public static void transaction(App app) throws Exception {
        String topic = app.typedTopic("TRANSACTION");
        Producer producer = app.producer(topic);
        for (String body : List.of("rollback", "rollback at check", "commit", "commit at check")) {
            Transaction transaction = producer.beginTransaction();
            producer.send(message(topic, body).build(), transaction);
            if (body.equals("commit")) {
                transaction.commit();
            } else if (body.equals("rollback")) {
                transaction.rollback();
            }
        }
        app.observe("received", sorted(app.receive("billing", topic, 2)));
    }

    public static void filters(App app) throws Exception {
        String topic = app.topic("orders");
        Producer producer = app.producer(topic);
        producer.send(message(topic, "a").setTag("created").addProperty("amount", "900").build());
        producer.send(message(topic, "b").setTag("paid").addProperty("amount", "9").build());
        producer.send(message(topic, "c").setTag("refunded").addProperty("amount", "900").build());
        var byTag = app.consume("receipts", topic, new FilterExpression("paid || refunded"), one -> true);
        var bySql = app.consume("audit", topic, new FilterExpression("amount > 100", FilterExpressionType.SQL92), one -> true);
        app.observe("by tag", sorted(app.await(2, byTag)));
        app.observe("by SQL", sorted(app.await(2, bySql)));
    }

    public static void undecodable(App app) throws Exception {
        String topic = app.topic("orders");
        app.operator("undecodableBacklog", topic);
        var bodies = app.consume("billing", topic, one -> true);
        app.await("the healthy messages", () -> startingWith("ok", bodies).size() >= 5);
        app.observe("healthy messages", sorted(startingWith("ok", bodies)));
        app.observe("reads zstd", bodies.contains("zstd"));
    }
}
