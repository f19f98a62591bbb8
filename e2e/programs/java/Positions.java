package programs;

import static programs.App.*;

import java.util.*;
import org.apache.rocketmq.client.consumer.*;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.*;

/** Programs that manage offsets, or that depend on where a group starts. */
public final class Positions {
    public static void pullFromStoredOffset(App app) throws Exception {
        String topic = app.topic("orders");
        app.send(topic, "a", "b");
        app.read(topic, 2);
        MessageQueue queue = app.queue(topic);
        var consumer = app.pullConsumer("billing");
        long offset = consumer.fetchConsumeOffset(queue, true);
        app.observe("offset of a new group", offset);
        app.attempt("received", () -> bodies(found(consumer.pull(queue, "*", offset, 32))));
        consumer.getOffsetStore().updateConsumeOffsetToBroker(queue, 2, false);
        app.observe("offset after a commit", consumer.fetchConsumeOffset(queue, true));
    }

    public static void pullEmptyQueue(App app) throws Exception {
        MessageQueue queue = app.queue(app.topic("orders"));
        var consumer = app.pullConsumer("billing");
        app.observe("offset of a new group", consumer.fetchConsumeOffset(queue, true));
        app.observe("pull", status(consumer.pull(queue, "*", 0, 32)));
        app.observe("offset of the current time", consumer.searchOffset(queue, System.currentTimeMillis()));
    }

    public static void pullStatuses(App app) throws Exception {
        String topic = app.topic("orders");
        app.send(topic, "a", "b", "c");
        app.read(topic, 3);
        MessageQueue queue = app.queue(topic);
        var consumer = app.pullConsumer("billing");
        app.observe("two of three", status(consumer.pull(queue, "*", 0, 2)));
        app.observe("at the end", status(consumer.pull(queue, "*", 3, 2)));
        app.observe("beyond the end", status(consumer.pull(queue, "*", 1000, 2)));
        app.observe("without a match", status(consumer.pull(queue, "grey", 0, 32)));
        app.observe("without a limit", status(consumer.pull(queue, "*", 0, Integer.MAX_VALUE)));
    }

    /** A monitor queries the offsets of a group, which later starts at a time between two messages. */
    public static void lagMonitor(App app) throws Exception {
        String topic = app.topic("orders");
        String time = app.sendOldAndNew(topic);
        app.read(topic, 2);
        // The lowest client ID gets the queue. Apache's broker keeps a member for two minutes if its last heartbeat is late.
        Inbox inbox = app.consumer("billing", topic).from(time);
        var monitor = app.pullConsumer("billing");
        app.observe("offset of a new group", monitor.fetchConsumeOffset(app.queue(topic), true));
        app.observe("maxOffset", monitor.maxOffset(app.queue(topic)));
        monitor.shutdown();
        // The monitor can still count as a member, and a rebalance can redeliver messages.
        app.observe("received", new LinkedHashSet<>(inbox.start().await("new").bodies()));
    }

    public static void litePullFromTimestamp(App app) throws Exception {
        String topic = app.topic("orders");
        var consumer = new DefaultLitePullConsumer(app.name("billing"));
        app.configure(consumer, consumer::shutdown).setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_TIMESTAMP);
        consumer.setConsumeTimestamp(app.sendOldAndNew(topic));
        app.read(topic, 2);
        consumer.start();
        consumer.assign(consumer.fetchMessageQueues(topic));
        app.observe("received", bodies(consumer.poll(WAIT_MS)));
    }

    public static void litePull(App app) throws Exception {
        String topic = app.topic("orders");
        app.send(topic, "a", "b");
        app.read(topic, 2);
        var consumer = new DefaultLitePullConsumer(app.name("billing"));
        app.configure(consumer, consumer::shutdown).setAutoCommit(false);
        consumer.start();
        MessageQueue queue = app.queue(topic);
        app.observe("offset of a new group", consumer.committed(queue));
        consumer.assign(List.of(queue));
        app.observe("received", bodies(consumer.poll(WAIT_MS)));
        consumer.commitSync();
        app.observe("offset after a commit", consumer.committed(queue));
    }

    public static void newPopGroup(App app) throws Exception {
        String topic = app.topic("orders");
        app.send(topic, "a", "b", "c");
        app.read(topic, 3);
        app.observe("received", pop(app, topic).start().await("c").bodies());
    }

    /** Java asks for the last offset in this mode, and the rule for new queues does not apply. */
    public static void popFromTimestamp(App app) throws Exception {
        String topic = app.topic("orders");
        app.send(topic, "old1", "old2");
        Inbox inbox = pop(app, topic);
        inbox.consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_TIMESTAMP);
        inbox.start();
        app.await("a new message", () -> {
            app.send(topic, "new");
            return inbox.bodies().contains("new");
        });
        app.observe("earlier messages", startingWith("old", inbox.bodies()));
    }

    private static Inbox pop(App app, String topic) throws Exception {
        app.operator("popMode", topic, app.name("billing"));
        Inbox inbox = app.consumer("billing", topic);
        inbox.consumer.setClientRebalance(false);
        return inbox;
    }

    private static String status(PullResult result) {
        return result.getPullStatus() + ", next " + result.getNextBeginOffset() + " of " + result.getMaxOffset();
    }
}
