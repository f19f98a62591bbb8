package checks;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.apogee.junit.EmbeddedApogee;
import io.apogee.junit.EmbeddedApogeeBroker;
import io.apogee.junit.StoredMessage;
import java.time.Duration;
import java.util.Arrays;
import org.apache.rocketmq.common.message.Message;
import org.junit.jupiter.api.Test;

@EmbeddedApogee
class RemotingTest {
    @Test
    void aStoredMessageHasWhatWasSent(EmbeddedApogeeBroker broker) throws Exception {
        broker.createTopic("fields", 1);
        try (Clients clients = new Clients(broker, "fields", "readers")) {
            String text = "订单 \"17\" \\ \t\n\u0003 \uD83D\uDE00";
            // The client compresses a body of this size.
            byte[] body = Arrays.copyOf(text.getBytes(UTF_8), 100_000);
            Message message = new Message("fields", "created", "k1 k2", body);
            message.putUserProperty("note", text);
            String id = clients.producer.send(message).getMsgId();

            StoredMessage stored = broker.awaitMessages("fields", 1).get(0);
            assertArrayEquals(body, stored.getBody());
            assertEquals(id, stored.getMessageId());
            assertEquals("created", stored.getTags());
            assertEquals(Arrays.asList("k1", "k2"), stored.getKeys());
            assertEquals(text, stored.getProperties().get("note"));
            assertEquals(0, stored.getQueueId());
        }
    }

    @Test
    void theFirstRetryNeedsNoRouteRefresh(EmbeddedApogeeBroker broker) throws Exception {
        try (Clients clients = new Clients(broker, "first", "first")) {
            clients.send("bad");
            clients.expect("bad");
            broker.advanceTimeUntil(() -> !broker.getMessages("%RETRY%first").isEmpty());
            clients.expect("bad");
        }
    }

    @Test
    void sixteenRetriesEndInADeadLetterThatAConsumerReceives(EmbeddedApogeeBroker broker) throws Exception {
        try (Clients billing = new Clients(broker, "orders", "billing");
            Clients audit = new Clients(broker, "%DLQ%billing", "audit")) {
            billing.send("bad");
            broker.advanceTimeUntil(() -> !broker.getDeadLetters("billing").isEmpty());
            assertEquals(17, billing.received.size());
            assertEquals("orders", broker.getDeadLetters("billing").get(0).getProperties().get("RETRY_TOPIC"));
            audit.expect("bad");
        }
    }

    @Test
    void aConsumerReceivesADelayedMessageAfterAnAdvance(EmbeddedApogeeBroker broker) throws Exception {
        try (Clients clients = new Clients(broker, "reminders", "mail")) {
            Message message = new Message("reminders", "later".getBytes(UTF_8));
            message.setDelayTimeLevel(18);
            clients.producer.send(message);
            broker.advanceTime(Duration.ofHours(2));
            clients.expect("later");
        }
    }
}
