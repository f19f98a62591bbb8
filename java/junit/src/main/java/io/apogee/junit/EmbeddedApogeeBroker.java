package io.apogee.junit;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;

/**
 * A NameServer and an in-memory broker for one test, in a child process that ends with this JVM. Use
 * {@link EmbeddedApogee}, or start one yourself:
 *
 * <pre>{@code
 * try (EmbeddedApogeeBroker broker = EmbeddedApogeeBroker.builder().topics("orders").start()) {
 *     producer.setNamesrvAddr(broker.getNamesrvAddr());
 * }
 * }</pre>
 *
 * <p>All methods are thread-safe, and throw {@link EmbeddedApogeeException} if the server rejects them. A wait that times
 * out throws {@link AssertionError}.
 */
public final class EmbeddedApogeeBroker implements AutoCloseable {
    private static final int PROTOCOL_VERSION = 1;
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(60);
    private static final Duration DEFAULT_WAIT = Duration.ofSeconds(30);
    private static final Duration DEFAULT_ADVANCE_WAIT = Duration.ofSeconds(60);
    /** The timeout of advanceTime grows by the duration divided by this, about twenty times the usual real time. */
    private static final int ADVANCE_TIMEOUT_DIVISOR = 400;
    private static final long FIRST_STEP_MS = 1_000;
    private static final long STEP_MAX_MS = 7_200_000;
    private static final long POLL_MS = 20;

    private final ServerProcess server;
    private final String namesrvAddr;
    private final String grpcEndpoint;

    private EmbeddedApogeeBroker(ServerProcess server, Map<?, ?> status) {
        this.server = server;
        this.namesrvAddr = (String) ((List<?>) status.get("nameservers")).get(0);
        this.grpcEndpoint = (String) status.get("grpc");
    }

    public static Builder builder() {
        return new Builder();
    }

    /** Returns the address for {@code setNamesrvAddr}, as {@code host:port}. */
    public String getNamesrvAddr() {
        return namesrvAddr;
    }

    /** Returns the address for {@code setEndpoints} of the gRPC SDK, as {@code host:port}. */
    public String getGrpcEndpoint() {
        return grpcEndpoint;
    }

    /** Creates a topic, or changes its number of queues. */
    public void createTopic(String topic, int queues) {
        call("createTopic", "topic", topic, "queues", queues);
    }

    /** Returns the messages of a topic, oldest first, whether or not they were consumed. Delayed ones appear when due. */
    public List<StoredMessage> getMessages(String topic) {
        List<StoredMessage> messages = new ArrayList<>();
        for (Object fields : (List<?>) call("messages", "topic", topic).get("messages")) {
            messages.add(new StoredMessage((Map<?, ?>) fields));
        }
        return messages;
    }

    /** Returns the dead letters of a consumer group, oldest first. */
    public List<StoredMessage> getDeadLetters(String consumerGroup) {
        return getMessages("%DLQ%" + Objects.requireNonNull(consumerGroup, "consumerGroup"));
    }

    /** Waits up to 30 s until a topic has at least {@code count} messages, and returns all of them. */
    public List<StoredMessage> awaitMessages(String topic, int count) {
        return awaitMessages(topic, count, DEFAULT_WAIT);
    }

    /** Waits until a topic has at least {@code count} messages, and returns all of them. */
    public List<StoredMessage> awaitMessages(String topic, int count, Duration timeout) {
        long startNanos = System.nanoTime();
        while (true) {
            String found;
            try {
                List<StoredMessage> messages = getMessages(topic);
                if (messages.size() >= count) return messages;
                found = "it has " + messages.size();
            } catch (EmbeddedApogeeException error) {
                if (!error.getCode().equals("EMBED_NO_MASTER")) throw error;
                found = "no leader is running";
            }
            pause(startNanos, timeout, count + " messages in " + topic + "; " + found);
        }
    }

    /** Returns the time of the broker's clock, which is ahead of this JVM's after {@link #advanceTime}. */
    public Instant now() {
        return Instant.ofEpochMilli(((Number) call("status").get("nowMs")).longValue());
    }

    /**
     * Moves the broker's clock forward, and runs the delayed deliveries, retries and transaction checks that become due.
     * Consumers receive them asynchronously. A Raft group does not support this.
     */
    public void advanceTime(Duration duration) {
        Duration timeout = REQUEST_TIMEOUT.plus(duration.abs().dividedBy(ADVANCE_TIMEOUT_DIVISOR));
        server.call(request("advance", "ms", duration.toMillis()), timeout);
    }

    /** Like {@link #advanceTimeUntil(BooleanSupplier, Duration)}, with a timeout of 60 s. */
    public void advanceTimeUntil(BooleanSupplier condition) {
        advanceTimeUntil(condition, DEFAULT_ADVANCE_WAIT);
    }

    /**
     * Advances time in growing steps until the condition holds. Use it when clients must act in between, as they do
     * between retries. The clock can end hours later than necessary.
     *
     * @param timeout in real time
     */
    public void advanceTimeUntil(BooleanSupplier condition, Duration timeout) {
        long startNanos = System.nanoTime();
        long stepMs = FIRST_STEP_MS;
        while (!condition.getAsBoolean()) {
            pause(startNanos, timeout, "the condition of advanceTimeUntil");
            advanceTime(Duration.ofMillis(stepMs));
            stepMs = Math.min(2 * stepMs, STEP_MAX_MS);
        }
    }

    /**
     * Kills the Raft leader, or the only broker, like {@code kill -9}. If a majority is left, waits until it has elected a
     * new leader.
     *
     * @return the name of the killed broker, for {@link #restart}
     */
    public String killLeader() {
        String leader = awaitLeader();
        List<Map<?, ?>> brokers = brokersOf(call("kill", "node", leader));
        long running = brokers.stream().filter(EmbeddedApogeeBroker::isRunning).count();
        if (2 * running > brokers.size()) awaitLeader();
        return leader;
    }

    /** Starts a killed broker again, with its ports and messages. */
    public void restart(String name) {
        call("restart", "node", name);
    }

    /** Stops the server and discards its messages. Further calls have no effect. */
    @Override
    public void close() {
        server.close();
    }

    private String awaitLeader() {
        long startNanos = System.nanoTime();
        while (true) {
            List<Map<?, ?>> brokers = brokersOf(call("status"));
            if (brokers.stream().noneMatch(EmbeddedApogeeBroker::isRunning)) {
                throw new AssertionError("there is no leader, because no broker is running");
            }
            for (Map<?, ?> broker : brokers) {
                if (isRunning(broker) && "master".equals(broker.get("role"))) return (String) broker.get("name");
            }
            pause(startNanos, DEFAULT_WAIT, "a leader");
        }
    }

    private static List<Map<?, ?>> brokersOf(Map<?, ?> status) {
        return ((List<?>) status.get("nodes")).stream()
            .<Map<?, ?>>map(node -> (Map<?, ?>) node)
            .filter(node -> !"nameserver".equals(node.get("role")))
            .collect(Collectors.toList());
    }

    private static boolean isRunning(Map<?, ?> node) {
        return Boolean.TRUE.equals(node.get("running"));
    }

    /** Sleeps between two checks of a condition, or fails if the timeout has passed. */
    private static void pause(long startNanos, Duration timeout, String awaited) {
        if (Duration.ofNanos(System.nanoTime() - startNanos).compareTo(timeout) > 0) {
            throw new AssertionError("timed out after " + timeout.toMillis() + " ms waiting for " + awaited);
        }
        try {
            Thread.sleep(POLL_MS);
        } catch (InterruptedException error) {
            throw EmbeddedApogeeException.interrupted(error);
        }
    }

    private Map<?, ?> call(String op, Object... namesAndValues) {
        return server.call(request(op, namesAndValues), REQUEST_TIMEOUT);
    }

    private static Map<String, Object> request(String op, Object... namesAndValues) {
        Map<String, Object> request = new LinkedHashMap<>();
        request.put("op", op);
        for (int at = 0; at < namesAndValues.length; at += 2) {
            request.put((String) namesAndValues[at], namesAndValues[at + 1]);
        }
        return request;
    }

    /** Has the same options as {@link EmbeddedApogee}. */
    public static final class Builder {
        private final List<String> topics = new ArrayList<>();
        private final Map<String, String> properties = new LinkedHashMap<>();
        private boolean raft;

        private Builder() {}

        /** Adds topics to create at the start. Other topics are created when a client first asks for them. */
        public Builder topics(String... names) {
            topics.addAll(Arrays.asList(names));
            return this;
        }

        /** Selects a Raft group of three brokers instead of one broker. Its time cannot be advanced. */
        public Builder raft(boolean raft) {
            this.raft = raft;
            return this;
        }

        /** Adds a setting as in broker.conf. An unknown setting fails the start. */
        public Builder brokerProperty(String name, String value) {
            properties.put(name, value);
            return this;
        }

        /** Starts the server, and returns when clients can send. */
        public EmbeddedApogeeBroker start() {
            shortenRebalances();
            Map<String, Object> request =
                request("start", "version", PROTOCOL_VERSION, "topics", topics, "config", properties);
            if (raft) request.put("mode", "raft");
            else request.put("time", "virtual");
            ServerProcess server = new ServerProcess(ServerFiles.command());
            try {
                return new EmbeddedApogeeBroker(server, server.call(request, REQUEST_TIMEOUT));
            } catch (RuntimeException error) {
                server.close();
                throw error;
            }
        }

        /** The Java client reads these settings once, when the JVM's first client starts, so they apply to all brokers. */
        private static void shortenRebalances() {
            System.getProperties().putIfAbsent("rocketmq.client.rebalance.waitInterval", "1000");
            System.getProperties().putIfAbsent("rocketmq.client.rebalance.minInterval", "50");
        }
    }
}
