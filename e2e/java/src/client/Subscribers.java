package client;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.common.UtilAll;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.MessageExt;

/** The commands `subscribe` and `unsubscribe` of e2e/combinations/application.ts. */
final class Subscribers {
    static final Deliveries<MessageExt> DELIVERIES = new Deliveries<>();
    /** Stops the consumer of a group. */
    private static final Map<String, AutoCloseable> RUNNING = new ConcurrentHashMap<>();
    private static final Map<String, ConsumeFromWhere> STARTS = Map.of(
        "first", ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET,
        "last", ConsumeFromWhere.CONSUME_FROM_LAST_OFFSET,
        "timestamp", ConsumeFromWhere.CONSUME_FROM_TIMESTAMP);
    private static final long POLL_MS = 500;

    private Subscribers() {
    }

    static Map<String, Object> subscribe(Options options) throws Exception {
        boolean isLitePull = options.text("consumer").equals("lite-pull");
        RUNNING.put(options.text("group"), isLitePull ? startLitePull(options) : startPush(options));
        return Json.object();
    }

    static Map<String, Object> unsubscribe(Options options) throws Exception {
        RUNNING.remove(options.text("group")).close();
        return Json.object();
    }

    private static AutoCloseable startPush(Options options) throws Exception {
        String group = options.text("group");
        DefaultMQPushConsumer consumer = PushConsumers.create(options);
        Clients.prepare(consumer, options);
        consumer.setConsumeFromWhere(STARTS.get(options.text("from")));
        consumer.setConsumeTimestamp(timestamp(options));
        consumer.setMaxReconsumeTimes(options.number("retriesMax", consumer.getMaxReconsumeTimes()));
        consumer.subscribe(options.text("topic"), selector(options));
        if (options.text("consumer").equals("ordered")) {
            consumer.registerMessageListener((MessageListenerOrderly) (messages, context) ->
                handle(group, messages.get(0)) ? ConsumeOrderlyStatus.SUCCESS
                    : ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT);
        } else {
            consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) ->
                handle(group, messages.get(0)) ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS
                    : ConsumeConcurrentlyStatus.RECONSUME_LATER);
        }
        if (options.text("consumer").equals("pop")) {
            Compat.letBrokerAssign(consumer);
        } else if (options.text("consumer").equals("broadcast")) {
            Compat.setMessageModel(consumer, "BROADCASTING");
        }
        consumer.start();
        return consumer::shutdown;
    }

    private static AutoCloseable startLitePull(Options options) throws Exception {
        String group = options.text("group");
        DefaultLitePullConsumer consumer = new DefaultLitePullConsumer(group, Clients.signer(options));
        Clients.prepare(consumer, options);
        consumer.setConsumeFromWhere(STARTS.get(options.text("from")));
        consumer.setConsumeTimestamp(timestamp(options));
        consumer.subscribe(options.text("topic"), selector(options));
        consumer.start();
        AtomicBoolean isStopped = new AtomicBoolean();
        Thread poller = new Thread(() -> {
            while (!isStopped.get()) {
                consumer.poll(POLL_MS).forEach(message -> handle(group, message));
            }
        });
        poller.start();
        return () -> {
            isStopped.set(true);
            poller.join();
            consumer.shutdown();
        };
    }

    private static MessageSelector selector(Options options) {
        String expression = options.text("expression");
        return options.text("type").equals("SQL92") ? MessageSelector.bySql(expression) : MessageSelector.byTag(expression);
    }

    private static String timestamp(Options options) {
        return UtilAll.timeMillisToHumanString3(options.longNumber("timestampMs", 0));
    }

    /** Returns whether the message is acknowledged. */
    private static boolean handle(String group, MessageExt message) {
        String outcome = DELIVERIES.handle(message, id -> Main.print(Json.of(Json.object(
            "delivery", id, "group", group, "topic", message.getTopic(), "reconsumeTimes", message.getReconsumeTimes(),
            "atMs", System.currentTimeMillis(), "body", Bodies.digest(message.getBody()), "tag", message.getTags(),
            "keys", message.getKeys(), "properties", message.getProperties()))));
        if (outcome.equals("fail-with-fallback")) {
            // No record starts at this offset, so the broker refuses the send-back request.
            message.setCommitLogOffset(1);
        }
        return outcome.equals("acknowledge");
    }
}
