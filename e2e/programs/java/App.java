package programs;

import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.concurrent.Callable;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.*;
import org.apache.rocketmq.client.exception.*;
import org.apache.rocketmq.client.impl.MQClientManager;
import org.apache.rocketmq.client.impl.factory.MQClientInstance;
import org.apache.rocketmq.client.producer.*;
import org.apache.rocketmq.common.UtilAll;
import org.apache.rocketmq.common.message.*;
import org.apache.rocketmq.remoting.exception.RemotingException;

/** Creates the remoting clients of one run. Each has its own connections, as if it were a separate application. */
public final class App extends Run {
    private DefaultMQProducer producer;
    private DefaultMQPullConsumer reader;

    <T extends ClientConfig> T configure(T client, AutoCloseable shutdown) throws Exception {
        clients.add(shutdown);
        client.setNamesrvAddr(address);
        client.setInstanceName(name("client" + clients.size()));
        if (client.isVipChannelEnabled() && operator("isProxied").equals("true")) {
            client.setVipChannelEnabled(false);
        }
        try {
            client.setMqClientApiTimeout(REQUEST_TIMEOUT_MS);
        } catch (NoSuchMethodError older) {
            // Early 4.x versions have a fixed timeout.
        }
        return client;
    }

    <T extends DefaultMQProducer> T start(T sender) throws Exception {
        configure(sender, sender::shutdown).setSendMsgTimeout(REQUEST_TIMEOUT_MS);
        sender.start();
        return sender;
    }

    synchronized DefaultMQProducer producer() throws Exception {
        if (producer == null) {
            producer = start(new DefaultMQProducer(name("producer")));
        }
        return producer;
    }

    /** The argument of each send is the outcome of its local transaction. */
    TransactionMQProducer transactional(Function<MessageExt, LocalTransactionState> check) throws Exception {
        var sender = new TransactionMQProducer(name("transactions"));
        sender.setTransactionListener(new TransactionListener() {
            public LocalTransactionState executeLocalTransaction(Message message, Object outcome) {
                return (LocalTransactionState) outcome;
            }

            public LocalTransactionState checkLocalTransaction(MessageExt message) {
                return check.apply(message);
            }
        });
        return start(sender);
    }

    void commit(Message message) throws Exception {
        var commit = LocalTransactionState.COMMIT_MESSAGE;
        transactional(checked -> LocalTransactionState.UNKNOW).sendMessageInTransaction(message, commit);
    }

    SendResult send(Message message) throws Exception {
        return producer().send(message);
    }

    void send(String topic, String... bodies) throws Exception {
        for (String body : bodies) {
            send(message(topic, body));
        }
    }

    /** Sends two messages, and returns a time between them in the format of a starting position. */
    String sendOldAndNew(String topic) throws Exception {
        send(topic, "old");
        long timeMs = (System.currentTimeMillis() / 1000 + 2) * 1000;
        await("the starting time", () -> System.currentTimeMillis() > timeMs);
        send(topic, "new");
        return UtilAll.timeMillisToHumanString3(timeMs);
    }

    static MQClientInstance instanceOf(ClientConfig client) {
        return MQClientManager.getInstance().getOrCreateMQClientInstance(client);
    }

    Inbox consumer(String group, String topic) throws Exception {
        return new Inbox(this, name(group), topic);
    }

    DefaultMQPullConsumer pullConsumer(String group) throws Exception {
        var consumer = new DefaultMQPullConsumer(name(group));
        configure(consumer, consumer::shutdown).setConsumerPullTimeoutMillis(REQUEST_TIMEOUT_MS);
        consumer.start();
        instanceOf(consumer).getMQAdminImpl().setTimeoutMillis(REQUEST_TIMEOUT_MS);
        return consumer;
    }

    /** Returns the queue of a topic that has only one. */
    MessageQueue queue(String topic) throws Exception {
        instanceOf(producer()).getMQAdminImpl().setTimeoutMillis(REQUEST_TIMEOUT_MS);
        return producer().fetchPublishMessageQueues(topic).get(0);
    }

    /** Waits until the only queue of a topic has at least `count` messages, and returns the first 32. */
    List<MessageExt> read(String topic, int count) throws Exception {
        if (reader == null) {
            reader = pullConsumer("reader");
        }
        MessageQueue queue = queue(topic);
        await(count + " messages in " + topic, () -> reader.maxOffset(queue) >= count);
        return found(reader.pull(queue, "*", 0, 32));
    }

    /** Sends a marker with a delay level, waits for it, and returns the other bodies in the topic. */
    List<String> readToMarker(String topic, int delayLevel) throws Exception {
        send(delayLevel == 0 ? message(topic, "marker") : message(topic, "marker", "DELAY", "" + delayLevel));
        await("the marker", () -> bodies(read(topic, 1)).contains("marker"));
        List<String> bodies = bodies(read(topic, 1));
        bodies.remove("marker");
        return bodies;
    }

    /** Observes the result of a call, or its refusal. Remarks are left out, because each product words its own. */
    void attempt(String name, Callable<Object> call) throws Exception {
        try {
            observe(name, call.call());
        } catch (MQBrokerException | MQClientException error) {
            if (error.getCause() instanceof RemotingException) {
                throw error;
            }
            Throwable cause = error.getCause() instanceof MQBrokerException ? error.getCause() : error;
            int code = cause instanceof MQBrokerException
                ? ((MQBrokerException) cause).getResponseCode()
                : ((MQClientException) cause).getResponseCode();
            observe(name, code < 0 ? "client error" : "error " + code);
        }
    }

    /** `properties` alternates names and values. */
    static Message message(String topic, String body, String... properties) {
        var message = new Message(topic, body.getBytes(StandardCharsets.UTF_8));
        for (int at = 0; at < properties.length; at += 2) {
            message.getProperties().put(properties[at], properties[at + 1]);
        }
        return message;
    }

    static String body(Message message) {
        return message.getBody() == null ? "" : new String(message.getBody(), StandardCharsets.UTF_8);
    }

    static List<String> bodies(List<MessageExt> messages) {
        return each(messages, App::body);
    }

    static List<String> each(List<MessageExt> messages, Function<MessageExt, Object> describe) {
        return messages.stream().map(describe).map(String::valueOf).collect(Collectors.toList());
    }

    static List<MessageExt> found(PullResult result) {
        return result.getMsgFoundList() == null ? List.of() : result.getMsgFoundList();
    }

    /**
     * Classifies the delivery of a message that may have a delay of 3 s. A busy machine cannot make it look delayed,
     * because only a message without a delay is the very record that its send stored. Apache's timers round down.
     */
    static String delay(SendResult sent, MessageExt received) {
        if (((MessageClientExt) received).getOffsetMsgId().equals(sent.getOffsetMsgId())) {
            return "at once";
        }
        return received.getStoreTimestamp() - received.getBornTimestamp() >= 1900 ? "delayed" : "early";
    }
}
