package programs;

import static programs.App.*;

import java.util.*;
import java.util.concurrent.*;
import org.apache.rocketmq.client.consumer.*;
import org.apache.rocketmq.client.exception.RequestTimeoutException;
import org.apache.rocketmq.client.producer.*;
import org.apache.rocketmq.client.utils.MessageUtil;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.*;

/** The programs of the version matrix. A version that lacks a method fails only the program that calls it. */
public final class Guarantees {
    static final MessageQueueSelector BY_INDEX = (queues, message, index) -> queues.get((int) index % queues.size());

    public static void firstMessage(App app) throws Exception {
        String topic = app.topic("orders");
        SendResult sent = app.send(message(topic, "gr\u00f6\u00dfe \u6f22\u5b57", "TAGS", "paid", "KEYS", "k1", "region", "eu"));
        MessageExt got = app.consumer("billing", topic).start().await(1).messages.get(0);
        app.observe("received", List.of(body(got), got.getTags(), got.getKeys(), got.getProperty("region")));
        app.observe("has the ID of the send", got.getMsgId().equals(sent.getMsgId()));
    }

    public static void newTopic(App app) throws Exception {
        String topic = app.name("orders");
        Inbox inbox = app.consumer("billing", topic).start();
        app.send(topic, "1", "2", "3", "4", "5", "6", "7", "8");
        app.observe("received", sorted(inbox.await(8).bodies()));
    }

    public static void startAtFirst(App app) throws Exception {
        String topic = app.spreadTopic("orders");
        app.send(topic, "old");
        Inbox inbox = app.consumer("billing", topic);
        inbox.consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        inbox.start().await(1);
        app.send(topic, "new");
        app.observe("received", inbox.await(2).bodies());
    }

    public static void startAtTimestamp(App app) throws Exception {
        String topic = app.topic("orders");
        String time = app.sendOldAndNew(topic);
        app.observe("received", app.consumer("billing", topic).from(time).start().await("new").bodies());
    }

    public static void sendModes(App app) throws Exception {
        String topic = app.spreadTopic("orders");
        String large = "large".repeat(4000);
        app.send(topic, "sync", large);
        for (int count = 0; count < 2; count++) {
            sendAsync(app.producer(), message(topic, "async")).get();
        }
        for (int count = 0; count < 2; count++) {
            app.producer().sendOneway(message(topic, "oneway"));
        }
        List<String> bodies = app.consumer("billing", topic).start().await(6).bodies();
        Collections.replaceAll(bodies, large, "compressed");
        app.observe("received", sorted(bodies));
    }

    static CompletableFuture<SendResult> sendAsync(DefaultMQProducer producer, Message message) throws Exception {
        var result = new CompletableFuture<SendResult>();
        producer.send(message, new SendCallback() {
            public void onSuccess(SendResult sent) {
                result.complete(sent);
            }

            public void onException(Throwable error) {
                result.completeExceptionally(error);
            }
        });
        return result;
    }

    public static void batch(App app) throws Exception {
        String topic = app.spreadTopic("orders");
        app.producer().send(List.of(message(topic, "a", "line", "1"), message(topic, "b", "line", "2")));
        var got = app.consumer("billing", topic).start().await(2).messages;
        app.observe("received", each(got, one -> body(one) + one.getProperty("line") + " at " + one.getQueueOffset()));
    }

    /** The first body is empty, which only a batch that the application encodes can have. */
    public static void batchProperties(App app) throws Exception {
        String topic = app.topic("orders");
        var batch = MessageBatch.generateFromList(List.of(message(topic, ""), message(topic, "b", "trace", "own")));
        batch.forEach(MessageClientIDSetter::setUniqID);
        batch.setBody(batch.encode());
        batch.putUserProperty("trace", "shared");
        app.send(batch);
        var got = app.consumer("billing", topic).start().await(2).messages;
        app.observe("property of each message", each(got, one -> one.getProperty("trace")));
        app.observe("distinct IDs", new HashSet<>(each(got, MessageExt::getMsgId)).size());
    }

    public static void order(App app) throws Exception {
        String topic = app.spreadTopic("orders");
        for (int step = 1; step <= 3; step++) {
            app.producer().send(message(topic, "a" + step), BY_INDEX, 0);
            app.producer().send(message(topic, "b" + step), BY_INDEX, 1);
        }
        Inbox inbox = app.consumer("billing", topic);
        inbox.startOrderly(one -> !body(one).equals("a2") || one.getReconsumeTimes() > 0).await(7);
        app.observe("key a", startingWith("a", inbox.bodies()));
        app.observe("key b", startingWith("b", inbox.bodies()));
    }

    public static void retry(App app) throws Exception {
        String topic = app.spreadTopic("orders");
        app.producer().send(message(topic, "a"), BY_INDEX, 0);
        app.producer().send(message(topic, "b"), BY_INDEX, 1);
        Inbox inbox = app.consumer("billing", topic).retries(2).start(one -> false).await(6);
        Inbox dead = app.consumer("audit", app.deadLetters("billing", "all")).start().await(2);
        app.observe("attempts", sorted(inbox.attempts));
        app.observe("dead letters", sorted(dead.bodies()));
    }

    public static void immediateDeadLetter(App app) throws Exception {
        String topic = app.topic("orders");
        app.send(topic, "a");
        Inbox inbox = app.consumer("billing", topic).retries(1);
        inbox.retryLevel = -1;
        inbox.start(one -> false);
        app.observe("dead letters", app.consumer("audit", app.deadLetters("billing", "any")).start().await(1).bodies());
        app.observe("attempts", inbox.attempts);
    }

    public static void orderedDeadLetter(App app) throws Exception {
        String topic = app.topic("orders");
        app.send(topic, "poison", "next");
        Inbox inbox = app.consumer("billing", topic).retries(2).startOrderly(one -> body(one).equals("next"));
        app.observe("received", new LinkedHashSet<>(inbox.await("next").bodies()));
        app.observe("dead letters", app.consumer("audit", app.deadLetters("billing", "any")).start().await(1).bodies());
    }

    public static void delay(App app) throws Exception {
        String topic = app.topic("orders");
        app.send(message(topic, "hour", "DELAY", "18"));
        app.send(message(topic, "seconds", "DELAY", "2"));
        Inbox inbox = app.consumer("billing", topic).start().await("seconds");
        MessageExt got = inbox.messages.get(0);
        app.observe("received", inbox.bodies());
        app.observe("waited 3 s", got.getStoreTimestamp() - got.getBornTimestamp() >= 3000);
    }

    public static void transaction(App app) throws Exception {
        String topic = app.spreadTopic("orders");
        var producer = app.transactional(one -> {
            if (!body(one).endsWith("check")) {
                return LocalTransactionState.UNKNOW;
            }
            return body(one).startsWith("commit") ? LocalTransactionState.COMMIT_MESSAGE : LocalTransactionState.ROLLBACK_MESSAGE;
        });
        producer.sendMessageInTransaction(message(topic, "rollback"), LocalTransactionState.ROLLBACK_MESSAGE);
        producer.sendMessageInTransaction(message(topic, "rollback at check"), LocalTransactionState.UNKNOW);
        producer.sendMessageInTransaction(message(topic, "commit"), LocalTransactionState.COMMIT_MESSAGE);
        producer.sendMessageInTransaction(message(topic, "commit at check"), LocalTransactionState.UNKNOW);
        Inbox inbox = app.consumer("billing", topic).start().await("commit").await("commit at check");
        // Apache's broker delivers a message twice if two checks commit it.
        app.observe("received", new TreeSet<>(inbox.bodies()));
    }

    public static void filters(App app) throws Exception {
        String topic = app.topic("orders");
        app.send(message(topic, "a", "TAGS", "created", "amount", "900"));
        app.send(message(topic, "b", "TAGS", "paid", "amount", "9"));
        app.send(message(topic, "c", "TAGS", "refunded", "amount", "900"));
        Inbox byTag = app.consumer("receipts", topic);
        byTag.consumer.subscribe(topic, "paid || refunded");
        Inbox bySql = app.consumer("audit", topic);
        bySql.consumer.subscribe(topic, MessageSelector.bySql("amount > 100"));
        app.observe("by tag", byTag.start().await("c").bodies());
        app.observe("by SQL", bySql.start().await("c").bodies());
    }

    /** The request topic is on one master, and the responder alternates between the masters of the reply topic. */
    public static void requestReply(App app) throws Exception {
        String topic = startResponder(app, 0);
        var requester = app.start(new DefaultMQProducer(app.name("requester")));
        var replies = new CopyOnWriteArrayList<String>();
        for (int count : List.of(1, 2, 3, 4)) {
            requester.request(message(topic, "" + count), new RequestCallback() {
                public void onSuccess(Message reply) {
                    // Some versions also call this method without a reply, when the request is stored.
                    if (reply != null) {
                        replies.addIfAbsent(body(reply));
                    }
                }

                public void onException(Throwable error) {
                    replies.add(error.getClass().getSimpleName());
                }
            }, REQUEST_TIMEOUT_MS);
            app.await("a reply", () -> replies.size() >= count);
        }
        app.observe("replies", replies);
    }

    public static void blockingRequest(App app) throws Exception {
        String topic = startResponder(app, 10_000);
        var requester = app.start(new DefaultMQProducer(app.name("requester")));
        var request = new FutureTask<>(() -> requester.request(message(topic, "1"), 2 * WAIT_MS));
        new Thread(request).start();
        app.await("the end of the request", request::isDone);
        try {
            app.observe("reply", body(request.get()));
        } catch (ExecutionException failure) {
            if (!(failure.getCause() instanceof RequestTimeoutException)) {
                throw failure;
            }
            app.observe("reply", "times out early");
        }
    }

    /** Returns the topic of its requests. */
    private static String startResponder(App app, int processingMs) throws Exception {
        String topic = app.topic("questions");
        var responder = app.start(new DefaultMQProducer(app.name("responder")));
        app.send(topic, "ready");
        app.consumer("service", topic).start(one -> {
            if (!body(one).equals("ready")) {
                Thread.sleep(processingMs);
                responder.send(MessageUtil.createReplyMessage(one, ("re " + body(one)).getBytes()));
            }
            return true;
        }).await(1);
        return topic;
    }

    public static void undecodable(App app) throws Exception {
        String topic = app.topic("orders");
        app.operator("undecodableBacklog", topic);
        Inbox inbox = app.consumer("billing", topic).start().await(1);
        app.send(topic, "marker");
        app.observe("healthy messages", startingWith("ok", inbox.await("marker").bodies()));
        app.observe("reads zstd", inbox.bodies().contains("zstd"));
    }
}
