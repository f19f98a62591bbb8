package programs;

import java.util.*;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.rocketmq.client.consumer.*;
import org.apache.rocketmq.client.consumer.listener.*;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.*;

/** A push consumer that records its deliveries. It has one thread, so a marker is delivered after its predecessors. */
final class Inbox {
    interface Handler {
        /** Returns whether the message was processed. */
        boolean handle(MessageExt message) throws Exception;
    }

    final DefaultMQPushConsumer consumer;
    final List<MessageExt> messages = new CopyOnWriteArrayList<>();
    /** The body and the retry count of each delivery. The client changes the count of a message that it retries itself. */
    final List<String> attempts = new CopyOnWriteArrayList<>();
    int retryLevel;
    private final App app;

    Inbox(App app, String group, String topic) throws Exception {
        this.app = app;
        consumer = new DefaultMQPushConsumer(group);
        app.configure(consumer, consumer::shutdown);
        consumer.setConsumeThreadMin(1);
        consumer.subscribe(topic, "*");
    }

    /** Also creates the retry topic, which the client would otherwise discover only after 30 s. */
    Inbox retries(int limit) throws Exception {
        app.operator("retryTopic", consumer.getConsumerGroup());
        consumer.setMaxReconsumeTimes(limit);
        return this;
    }

    Inbox from(String time) {
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_TIMESTAMP);
        consumer.setConsumeTimestamp(time);
        return this;
    }

    Inbox start() throws Exception {
        return start(message -> true);
    }

    Inbox start(Handler handler) throws Exception {
        consumer.registerMessageListener((MessageListenerConcurrently) (batch, context) -> {
            context.setDelayLevelWhenNextConsume(retryLevel);
            return deliver(batch.get(0), handler)
                ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS
                : ConsumeConcurrentlyStatus.RECONSUME_LATER;
        });
        consumer.start();
        return this;
    }

    Inbox startOrderly(Handler handler) throws Exception {
        consumer.registerMessageListener((MessageListenerOrderly) (batch, context) -> deliver(batch.get(0), handler)
            ? ConsumeOrderlyStatus.SUCCESS
            : ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT);
        consumer.start();
        return this;
    }

    private boolean deliver(MessageExt message, Handler handler) {
        attempts.add(App.body(message) + " " + message.getReconsumeTimes());
        try {
            return handler.handle(message);
        } catch (Exception error) {
            app.observe("error", Run.causes(error));
            return true;
        } finally {
            messages.add(message);
        }
    }

    Inbox await(int count) throws Exception {
        app.await(count + " deliveries", () -> messages.size() >= count);
        return this;
    }

    Inbox await(String body) throws Exception {
        app.await("the delivery of " + body, () -> bodies().contains(body));
        return this;
    }

    List<String> bodies() {
        return App.bodies(messages);
    }
}
