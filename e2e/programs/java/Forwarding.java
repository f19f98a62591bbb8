package programs;

import static programs.App.*;

import java.util.*;
import org.apache.rocketmq.client.producer.*;
import org.apache.rocketmq.common.message.*;

/** Programs that send a received message again. */
public final class Forwarding {
    public static void checkAgainLater(App app) throws Exception {
        String topic = app.topic("orders");
        app.send(message(topic, "unpaid", "DELAY", "2"));
        var rounds = new ArrayList<String>();
        for (int round = 1; round <= 2; round++) {
            SendResult sent = app.send(app.read(topic, round).get(round - 1));
            rounds.add(delay(sent, app.read(topic, round + 1).get(round)));
        }
        app.observe("deliveries", rounds);
    }

    public static void forwardDelayed(App app) throws Exception {
        String topic = app.topic("orders");
        app.send(message(topic, "a", "DELAY", "2"));
        app.observe("unchanged", forward(app, app.read(topic, 1).get(0), "parking"));
        MessageExt again = app.read(topic, 1).get(0);
        again.setDelayTimeLevel(2);
        app.observe("with the level set again", forward(app, again, "later"));
    }

    public static void forwardTimer(App app) throws Exception {
        String topic = app.topic("orders");
        app.send(message(topic, "a", "TIMER_DELAY_SEC", "3"));
        app.observe("unchanged", forward(app, app.read(topic, 1).get(0), "parking"));
        MessageExt again = app.read(topic, 1).get(0);
        again.setDelayTimeSec(3);
        app.observe("with a new delay", forward(app, again, "later"));
        SendResult sent = app.send(app.read(topic, 1).get(0));
        app.observe("to the same topic", delay(sent, app.read(topic, 2).get(1)));
    }

    public static void forwardTransactional(App app) throws Exception {
        String topic = app.topic("orders");
        app.commit(message(topic, "a"));
        MessageExt got = app.read(topic, 1).get(0);
        got.setTopic(app.topic("parking"));
        app.send(got);
        app.observe("received", app.readToMarker(got.getTopic(), 0));
    }

    /** Bridges and framework adapters copy all properties into a new message. */
    public static void copyProperties(App app) throws Exception {
        String topic = app.topic("orders");
        app.send(message(topic, "a", "TAGS", "paid", "KEYS", "k1", "trace", "t1"));
        MessageExt got = app.read(topic, 1).get(0);
        Message copy = message(app.topic("mirror"), "copy");
        copy.getProperties().putAll(got.getProperties());
        app.send(copy);
        MessageExt mirrored = app.read(copy.getTopic(), 1).get(0);
        app.observe("fields", List.of(mirrored.getTags(), mirrored.getKeys(), mirrored.getProperty("trace")));
        app.observe("keeps its ID", mirrored.getMsgId().equals(got.getMsgId()));
    }

    /** A consumer parks a message at its first retry, and the consumer of the parking topic fails it once too. */
    public static void parkRetry(App app) throws Exception {
        String topic = app.topic("orders");
        app.send(topic, "a");
        Inbox first = app.consumer("billing", topic).retries(3).start(one -> one.getReconsumeTimes() > 0);
        MessageExt retry = first.await(2).messages.get(1);
        retry.setTopic(app.topic("parking"));
        app.send(retry);
        Inbox second = app.consumer("repair", retry.getTopic()).retries(3);
        second.start(one -> one.getReconsumeTimes() > 0).await(2);
        app.observe("attempts", second.attempts);
        app.observe("topic of each attempt", each(second.messages, MessageExt::getTopic));
    }

    /** The handler of dead letters fails once, and then sends the message to the topic in RETRY_TOPIC. */
    public static void redriveDeadLetter(App app) throws Exception {
        String topic = app.topic("orders");
        app.send(topic, "a");
        Inbox billing = app.consumer("billing", topic).retries(0);
        billing.start(one -> !billing.messages.isEmpty());
        Inbox audit = app.consumer("audit", app.deadLetters("billing", "any")).retries(16);
        MessageExt retry = audit.start(one -> !audit.messages.isEmpty()).await(2).messages.get(1);
        app.observe("RETRY_TOPIC of the retry", retry.getProperty("RETRY_TOPIC"));
        app.observe("DLQ_ORIGIN_TOPIC of the retry", retry.getProperty("DLQ_ORIGIN_TOPIC"));
        retry.setTopic(retry.getProperty("RETRY_TOPIC"));
        app.send(retry);
        app.observe("messages in the original topic", app.readToMarker(topic, retry.getDelayTimeLevel()).size());
    }

    private static String forward(App app, MessageExt message, String to) throws Exception {
        message.setTopic(app.topic(to));
        SendResult sent = app.send(message);
        return delay(sent, app.read(message.getTopic(), 1).get(0));
    }
}
