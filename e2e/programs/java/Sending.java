package programs;

import static programs.App.*;

import java.util.*;
import org.apache.rocketmq.client.producer.*;
import org.apache.rocketmq.common.message.*;

/** Programs that use the options of a send, and that read the properties of received messages. */
public final class Sending {
    public static void sendResult(App app) throws Exception {
        String topic = app.topic("orders");
        Message message = message(topic, "a", "TAGS", "paid", "KEYS", "k1 k2", "json", "{\"a\": \"b=c\"}");
        message.setFlag(7);
        SendResult sent = app.send(message);
        app.observe("result", List.of(sent.getSendStatus(), sent.getQueueOffset(), sent.getRegionId(), sent.isTraceOn()));
        MessageExt got = app.read(topic, 1).get(0);
        app.observe("fields", List.of(got.getFlag(), got.getSysFlag(), got.getBodyCRC(), got.getBrokerName()));
        observeProperties(app, got, "json", "KEYS", "CLUSTER", "MIN_OFFSET", "MAX_OFFSET", "WAIT");
        SendResult batch = app.producer().send(List.of(message(topic, "b"), message(topic, "c")));
        app.observe("batch", List.of(batch.getQueueOffset(), batch.getOffsetMsgId().split(",").length));
    }

    public static void delayProperties(App app) throws Exception {
        String topic = app.topic("orders");
        app.send(message(topic, "a", "DELAY", "1"));
        MessageExt got = app.read(topic, 1).get(0);
        app.observe("getDelayTimeLevel", got.getDelayTimeLevel());
        observeProperties(app, got, "DELAY", "REAL_TOPIC", "REAL_QID");
    }

    public static void timerProperties(App app) throws Exception {
        String topic = app.topic("orders");
        app.send(message(topic, "a", "TIMER_DELAY_SEC", "3"));
        MessageExt got = app.read(topic, 1).get(0);
        app.observe("getDelayTimeSec", got.getDelayTimeSec());
        observeProperties(app, got, "TIMER_DELAY_SEC", "REAL_TOPIC");
    }

    public static void transactionProperties(App app) throws Exception {
        String topic = app.topic("orders");
        app.commit(message(topic, "a"));
        MessageExt got = app.read(topic, 1).get(0);
        app.observe("the transaction ID is the message ID", got.getMsgId().equals(got.getTransactionId()));
        app.observe("TRAN_MSG", got.getProperty("TRAN_MSG"));
        app.observe("PGROUP", got.getProperty("PGROUP"));
    }

    public static void retryProperties(App app) throws Exception {
        String topic = app.topic("orders");
        SendResult sent = app.send(message(topic, "a", "TAGS", "paid", "trace", "t1"));
        MessageExt retry = app.consumer("billing", topic).retries(1).start(one -> false).await(2).messages.get(1);
        observeProperties(app, retry, "RETRY_TOPIC", "REAL_TOPIC", "DELAY", "trace");
        MessageExt dead = app.read(app.deadLetters("billing", "any"), 1).get(0);
        app.observe("dead letter", List.of(dead.getTags(), dead.getReconsumeTimes(), dead.getProperty("RETRY_TOPIC")));
        app.observe("keeps its ID", each(List.of(retry, dead), one -> one.getMsgId().equals(sent.getMsgId())));
    }

    public static void checkImmunity(App app) throws Exception {
        String topic = app.topic("orders");
        var producer = app.transactional(one -> LocalTransactionState.COMMIT_MESSAGE);
        Message message = message(topic, "a", "CHECK_IMMUNITY_TIME_IN_SECONDS", "8");
        long sentMs = System.currentTimeMillis();
        producer.sendMessageInTransaction(message, LocalTransactionState.UNKNOW);
        app.observe("received", body(app.read(topic, 1).get(0)));
        app.observe("waited 8 s", System.currentTimeMillis() - sentMs >= 8000);
    }

    public static void deliveryTimes(App app) throws Exception {
        long now = System.currentTimeMillis();
        option(app, "a time in the past", "TIMER_DELIVER_MS", "" + (now - 60_000));
        option(app, "a time in an hour", "TIMER_DELIVER_MS", "" + (now + 3_600_000));
        option(app, "a delay of a year", "TIMER_DELAY_SEC", "31536000");
        option(app, "__STARTDELIVERTIME in an hour", "__STARTDELIVERTIME", "" + (now + 3_600_000));
        option(app, "level 1 and a delay of an hour", "DELAY", "1", "TIMER_DELAY_SEC", "3600");
        option(app, "level 0", "DELAY", "0");
        option(app, "level -1", "DELAY", "-1");
        option(app, "level 99", "DELAY", "99");
    }

    public static void unusualOptions(App app) throws Exception {
        option(app, "a delay that is not a number", "TIMER_DELAY_SEC", "soon");
        option(app, "a __STARTDELIVERTIME that is not a number", "__STARTDELIVERTIME", "soon");
        option(app, "a priority and a sharding key", MessageConst.PROPERTY_PRIORITY, "1", "__SHARDINGKEY", "k");
        option(app, "INNER_MULTI_DISPATCH", "INNER_MULTI_DISPATCH", "%LMQ%a");
        option(app, "a lite topic on a normal topic", MessageConst.PROPERTY_LITE_TOPIC, "session");
        option(app, "TRAN_MSG=false", "TRAN_MSG", "false");
        option(app, "40,000 bytes of properties", "stack", "x".repeat(40_000));
    }

    public static void batchOptions(App app) throws Exception {
        String inAnHour = "" + (System.currentTimeMillis() + 3_600_000);
        String[][] options = {
            {"DELAY", "18"}, {"TIMER_DELAY_SEC", "3600"}, {"__STARTDELIVERTIME", inAnHour},
            {"TRAN_MSG", "true"}, {MessageConst.PROPERTY_PRIORITY, "1"},
        };
        for (String[] option : options) {
            String topic = app.topic(option[0]);
            Message second = message(topic, "b");
            var batch = MessageBatch.generateFromList(List.of(message(topic, "a"), second));
            // This client version rejects some options itself, but earlier ones and Go send them.
            second.getProperties().put(option[0], option[1]);
            batch.setBody(batch.encode());
            app.attempt(option[0], () -> {
                app.send(batch);
                return app.readToMarker(topic, 0);
            });
        }
    }

    public static void recall(App app) throws Exception {
        String topic = app.topic("orders");
        SendResult sent = app.send(message(topic, "a", "TIMER_DELAY_SEC", "3600"));
        app.attempt("returns the ID", () -> app.producer().recallMessage(topic, sent.getRecallHandle()).equals(sent.getMsgId()));
        app.attempt("in another topic", () -> app.producer().recallMessage(app.topic("other"), sent.getRecallHandle()));
    }

    public static void wrongDestination(App app) throws Exception {
        String topic = app.topic("orders");
        var missing = new MessageQueue(topic, app.queue(topic).getBrokerName(), 99);
        app.attempt("a missing queue", () -> app.producer().send(message(topic, "a"), missing).getSendStatus());
        app.attempt("queues of a missing topic", () -> app.producer().fetchPublishMessageQueues(app.name("missing")));
    }

    /** Observes whether a message with these properties arrives before a later one with delay level 1. */
    private static void option(App app, String name, String... properties) throws Exception {
        String topic = app.topic(name.replaceAll("\\W", "_"));
        app.attempt(name, () -> {
            app.send(message(topic, "a", properties));
            return app.readToMarker(topic, 1).isEmpty() ? "pending" : "delivered";
        });
    }

    private static void observeProperties(App app, MessageExt message, String... names) {
        // The client sets this property when it calls a listener.
        var others = new TreeSet<>(message.getProperties().keySet());
        others.remove(MessageConst.PROPERTY_CONSUME_START_TIMESTAMP);
        for (String name : names) {
            app.observe(name, message.getProperty(name));
            others.remove(name);
        }
        others.forEach(name -> app.observe(name, "present"));
    }
}
