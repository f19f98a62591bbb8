package client;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.PullResult;
import org.apache.rocketmq.client.consumer.PullStatus;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;

/** The two pull consumers of the Java client, both reading whole topics from explicit offsets. */
final class Pulls {
    private static final int EMPTY_POLLS_MAX = 120;
    private static final AtomicInteger INSTANCES = new AtomicInteger();

    private Pulls() {
    }

    /**
     * `lite-pull`: topic, group, expected, seek begin|end|committed|NUMBER. Assigns every queue, seeks, polls until
     * `expected` came and then `settleMs` for extra ones, commits, and reports the committed offset of each queue as the
     * broker holds it afterwards.
     *
     * The queues are paused until all seeks are done. A seek interrupts the thread that pulls from the queue, and the
     * client then closes the connection that the other queues use too: their seeks fail, or their messages stay away.
     */
    static Map<String, Object> lite(Options options) throws Exception {
        Collection<MessageQueue> queues = Clients.producer(options).fetchPublishMessageQueues(options.text("topic"));
        DefaultLitePullConsumer consumer = new DefaultLitePullConsumer(options.text("group"), Clients.signer(options));
        prepare(consumer, options);
        consumer.setAutoCommit(false);
        consumer.assign(queues);
        consumer.pause(queues);
        consumer.start();
        try {
            for (MessageQueue queue : queues) {
                seek(consumer, queue, options.text("seek", "begin"));
            }
            consumer.resume(queues);
            List<Map<String, Object>> received = new ArrayList<>();
            int empty = 0;
            while (received.size() < options.number("expected", 0) && empty < EMPTY_POLLS_MAX) {
                List<MessageExt> messages = consumer.poll(250);
                empty = messages.isEmpty() ? empty + 1 : 0;
                messages.forEach(message -> received.add(Received.of(message)));
            }
            consumer.poll(options.number("settleMs", 300)).forEach(message -> received.add(Received.of(message)));
            consumer.commit(new HashSet<>(queues), true);
            return Json.object("received", received, "committed", committed(consumer, queues, options));
        } finally {
            consumer.shutdown();
        }
    }

    /**
     * Pull consumers share a client object by instance name, and no producer keeps it alive: the one that stops last ends
     * it, also for one that is just starting. So each gets its own.
     */
    private static void prepare(ClientConfig consumer, Options options) {
        Clients.prepare(consumer, options);
        consumer.setInstanceName("pull" + INSTANCES.incrementAndGet());
    }

    private static void seek(DefaultLitePullConsumer consumer, MessageQueue queue, String where) throws Exception {
        switch (where) {
            case "begin":
                consumer.seekToBegin(queue);
                break;
            case "end":
                consumer.seekToEnd(queue);
                break;
            case "committed":
                break;
            default:
                consumer.seek(queue, Long.parseLong(where));
        }
    }

    /** Commits travel one-way, and `consumer` answers from its memory. So another consumer asks until the broker has them. */
    private static Map<String, Object> committed(DefaultLitePullConsumer consumer, Collection<MessageQueue> queues,
        Options options) throws Exception {
        DefaultMQPullConsumer reader = new DefaultMQPullConsumer(options.text("group"), Clients.signer(options));
        prepare(reader, options);
        reader.start();
        try {
            Map<String, Object> offsets = Json.object();
            long deadline = System.currentTimeMillis() + 30_000;
            for (MessageQueue queue : queues) {
                long offset = reader.fetchConsumeOffset(queue, true);
                while (offset != consumer.committed(queue) && System.currentTimeMillis() < deadline) {
                    Thread.sleep(10);
                    offset = reader.fetchConsumeOffset(queue, true);
                }
                offsets.put(String.valueOf(queue.getQueueId()), offset);
            }
            return offsets;
        } finally {
            reader.shutdown();
        }
    }

    /** `default-pull`: topic, group, expression, from. Pulls every queue from `from` until NO_NEW_MSG. */
    static Map<String, Object> plain(Options options) throws Exception {
        DefaultMQPullConsumer consumer = new DefaultMQPullConsumer(options.text("group"), Clients.signer(options));
        prepare(consumer, options);
        consumer.start();
        try {
            List<Map<String, Object>> received = new ArrayList<>();
            List<Map<String, Object>> pulls = new ArrayList<>();
            for (MessageQueue queue : consumer.fetchSubscribeMessageQueues(options.text("topic"))) {
                long offset = options.longNumber("from", 0);
                PullResult result;
                do {
                    result = consumer.pull(queue, options.text("expression", "*"), offset, options.number("batch", 8));
                    offset = result.getNextBeginOffset();
                    if (result.getMsgFoundList() != null) {
                        result.getMsgFoundList().forEach(message -> received.add(Received.of(message)));
                    }
                    pulls.add(Json.object("queueId", queue.getQueueId(), "status", result.getPullStatus(),
                        "next", offset, "min", result.getMinOffset(), "max", result.getMaxOffset()));
                } while (result.getPullStatus() == PullStatus.FOUND && pulls.size() < 1000);
                consumer.updateConsumeOffset(queue, offset);
            }
            return Json.object("received", received, "pulls", pulls);
        } finally {
            consumer.shutdown();
        }
    }
}
