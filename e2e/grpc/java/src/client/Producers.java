package client;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientConfigurationBuilder;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.message.Message;
import org.apache.rocketmq.client.apis.message.MessageBuilder;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.apis.producer.SendReceipt;
import org.apache.rocketmq.client.apis.producer.Transaction;
import org.apache.rocketmq.client.apis.producer.TransactionResolution;

final class Producers {
    static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();
    private static final Map<String, Producer> STARTED = new HashMap<>();

    private Producers() {
    }

    static ClientConfiguration configuration(Options options) {
        return configuring(options).build();
    }

    static ClientConfigurationBuilder configuring(Options options) {
        ClientConfigurationBuilder builder = ClientConfiguration.newBuilder().setEndpoints(options.text("endpoints"));
        if (options.has("accessKey")) {
            builder.setCredentialProvider(
                new StaticSessionCredentialsProvider(options.text("accessKey"), options.text("secretKey")));
        }
        return builder;
    }

    /** Decides what `outcomes` left open: the server asks about it. */
    private static TransactionResolution check(MessageView message) {
        Grpc.show("checked", Consumers.bodyOf(message));
        boolean commits = "commit-later".equals(message.getProperties().get("outcome"));
        return commits ? TransactionResolution.COMMIT : TransactionResolution.ROLLBACK;
    }

    /** One producer for each topic: the server asks about transactions only those that have named it at their start. */
    private static synchronized Producer of(Options options) throws ClientException {
        String topic = options.text("topic");
        Producer known = STARTED.get(topic);
        if (known == null) {
            ClientConfiguration configuration = configuring(options)
                .setRequestTimeout(Duration.ofMillis(Long.parseLong(options.text("sendTimeoutMs")))).build();
            known = PROVIDER.newProducerBuilder().setClientConfiguration(configuration).setTopics(topic)
                .setTransactionChecker(Producers::check).build();
            STARTED.put(topic, known);
        }
        return known;
    }

    private static String nth(String list, int index) {
        String[] values = list.split(",");
        return values[index % values.length];
    }

    private static MessageBuilder message(Options options, String body, int index) {
        String padding = ".".repeat(Math.max(0, options.number("size", 0) - body.length()));
        MessageBuilder message = PROVIDER.newMessageBuilder().setTopic(options.text("topic"))
            .setBody((body + padding).getBytes(StandardCharsets.UTF_8));
        options.startingWith("property.")
            .forEach((key, value) -> message.addProperty(key, value.replace("#", String.valueOf(index))));
        if (options.has("tags")) {
            message.setTag(nth(options.text("tags"), index));
        }
        if (options.has("keys")) {
            message.setKeys(options.text("keys") + "-" + index, options.text("keys") + "-all");
        }
        if (options.has("groups")) {
            message.setMessageGroup(nth(options.text("groups"), index));
        }
        if (options.has("lite")) {
            message.setLiteTopic(nth(options.text("lite"), index));
        }
        if (options.has("priorities")) {
            message.setPriority(Integer.parseInt(nth(options.text("priorities"), index)));
        }
        if (options.has("delayMs")) {
            message.setDeliveryTimestamp(System.currentTimeMillis() + options.longNumber("delayMs", 0));
        }
        return message;
    }

    static Map<String, Object> send(Options options) throws Exception {
        Producer producer = of(options);
        List<Object> sent = new ArrayList<>();
        for (int index = 0; index < options.number("count", 1); index++) {
            String body = options.text("prefix") + "-" + index;
            MessageBuilder message = message(options, body, index);
            if (options.has("outcomes")) {
                SendReceipt receipt = sendInTransaction(producer, message, nth(options.text("outcomes"), index));
                sent.add(Json.object("body", body, "messageId", receipt.getMessageId()));
            } else {
                SendReceipt receipt = producer.send(message.build());
                Object handle = receipt.getRecallHandle();
                sent.add(Json.object("body", body, "messageId", receipt.getMessageId(), "recallHandle", handle));
            }
        }
        return Json.object("sent", sent);
    }

    private static SendReceipt sendInTransaction(Producer producer, MessageBuilder builder, String outcome)
        throws ClientException {
        Message message = builder.addProperty("outcome", outcome).build();
        Transaction transaction = producer.beginTransaction();
        SendReceipt receipt = producer.send(message, transaction);
        if (outcome.equals("commit")) {
            transaction.commit();
        } else if (outcome.equals("rollback")) {
            transaction.rollback();
        }
        return receipt;
    }

    static Map<String, Object> recall(Options options) throws Exception {
        return Json.object("messageId",
            of(options).recallMessage(options.text("topic"), options.text("handle")).getMessageId());
    }
}
