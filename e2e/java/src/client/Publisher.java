package client;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/**
 * The command `publish` of e2e/combinations/application.ts. One producer sends everything, so a forwarded transactional
 * message comes from the producer group of its original.
 */
final class Publisher implements TransactionListener {
    private static final Map<String, LocalTransactionState> DECISIONS = Map.of(
        "commit", LocalTransactionState.COMMIT_MESSAGE,
        "rollback", LocalTransactionState.ROLLBACK_MESSAGE,
        "unknown", LocalTransactionState.UNKNOW);
    private static final Map<String, TransactionMQProducer> STARTED = new ConcurrentHashMap<>();

    private Publisher() {
    }

    @Override
    public LocalTransactionState executeLocalTransaction(Message message, Object decision) {
        return DECISIONS.get(decision);
    }

    @Override
    public LocalTransactionState checkLocalTransaction(MessageExt message) {
        return DECISIONS.get(message.getUserProperty("outcome"));
    }

    static Map<String, Object> publish(Options options) throws Exception {
        TransactionMQProducer producer = producer(options);
        if (options.has("delivery")) {
            forward(producer, Subscribers.DELIVERIES.message(options), options);
            return Json.object();
        }
        List<Message> messages = new ArrayList<>();
        for (int i = 0; i < options.number("count", 1); i++) {
            messages.add(message(options.text("topic"), options.item(i)));
        }
        Message last = messages.get(messages.size() - 1);
        schedule(last, options);
        if (messages.size() > 1) {
            check(producer.send(messages));
        } else {
            send(producer, last, options);
        }
        return Json.object();
    }

    static Map<String, Object> stop(Options options) {
        STARTED.remove(options.text("publisher")).shutdown();
        return Json.object();
    }

    private static void forward(TransactionMQProducer producer, MessageExt received, Options options) throws Exception {
        String topic = received.getTopic();
        received.setTopic(options.text("topic"));
        try {
            schedule(received, options);
            send(producer, received, options);
        } finally {
            // A POP consumer takes the topic of its acknowledgment from this object.
            received.setTopic(topic);
        }
    }

    private static Message message(String topic, Options options) throws Exception {
        Message message = new Message(topic, options.text("tag"), options.text("keys"), Bodies.of(options));
        options.startingWith("property.").forEach(message::putUserProperty);
        return message;
    }

    private static void schedule(Message message, Options options) throws Exception {
        if (options.has("delayLevel")) {
            message.setDelayTimeLevel(options.number("delayLevel", 0));
        } else if (options.has("delaySeconds")) {
            Compat.setTimer(message, "setDelayTimeSec", options.longNumber("delaySeconds", 0));
        } else if (options.has("deliverAtMs")) {
            Compat.setTimer(message, "setDeliverTimeMs", options.longNumber("deliverAtMs", 0));
        }
    }

    private static void send(TransactionMQProducer producer, Message message, Options options) throws Exception {
        if (options.has("decisions")) {
            for (String decision : options.text("decisions").split(",")) {
                check(producer.sendMessageInTransaction(message, decision));
            }
        } else if (options.flag("oneway")) {
            producer.sendOneway(message);
        } else if (options.has("shardingKey")) {
            check(producer.send(message, new SelectMessageQueueByHash(), options.text("shardingKey")));
        } else {
            for (int i = 0; i < options.number("times", 1); i++) {
                check(producer.send(message));
            }
        }
    }

    private static void check(SendResult result) {
        if (result.getSendStatus() != SendStatus.SEND_OK) {
            throw new IllegalStateException("the send status is " + result.getSendStatus());
        }
    }

    private static synchronized TransactionMQProducer producer(Options options) throws Exception {
        String name = options.text("publisher", "java");
        if (!STARTED.containsKey(name)) {
            TransactionMQProducer producer = new TransactionMQProducer(name + "_publisher", Clients.signer(options));
            Clients.prepare(producer, options);
            producer.setSendMsgTimeout(options.number("sendTimeoutMs", producer.getSendMsgTimeout()));
            producer.setTransactionListener(new Publisher());
            producer.start();
            STARTED.put(name, producer);
        }
        return STARTED.get(name);
    }
}
