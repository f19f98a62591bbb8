package checks;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.apogee.junit.EmbeddedApogee;
import io.apogee.junit.EmbeddedApogeeBroker;
import io.apogee.junit.EmbeddedApogeeException;
import java.net.ConnectException;
import java.net.Socket;
import java.time.Duration;
import java.time.Instant;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

@EmbeddedApogee(topics = "declared", brokerProperties = "autoCreateTopicEnable=false")
class LifecycleTest {
    private final EmbeddedApogeeBroker broker;

    LifecycleTest(EmbeddedApogeeBroker broker) {
        this.broker = broker;
    }

    @Test
    void theAnnotationCreatesTopicsAndAppliesSettings() throws Exception {
        try (Clients declared = new Clients(broker, "declared", "one"); Clients other = new Clients(broker, "other", "two")) {
            declared.send("one");
            declared.expect("one");
            assertThrows(Exception.class, () -> other.send("two"));
        }
    }

    @Test
    void aFailedStartHasTheMessageOfTheServer() {
        Executable start = () -> EmbeddedApogeeBroker.builder().brokerProperty("flushDiskTyp", "SYNC_FLUSH").start();
        assertFails("CLUSTER_OPTION_INVALID", "did you mean flushDiskType?", start);
        assertFails("CLUSTER_TOPIC_REFUSED", "a \"b\"\n", () -> broker.createTopic("a \"b\"\n", 1));
    }

    @Test
    void aWaitThatTimesOutSaysWhatItFound() {
        AssertionError error = assertThrows(AssertionError.class, () -> broker.awaitMessages("empty", 2, Duration.ZERO));
        assertEquals("timed out after 0 ms waiting for 2 messages in empty; it has 0", error.getMessage());
        assertThrows(AssertionError.class, () -> broker.advanceTimeUntil(() -> false, Duration.ofMillis(50)));
    }

    @Test
    void anInterruptedCallDoesNotConfuseTheNext() {
        Instant before = broker.now();
        Thread.currentThread().interrupt();
        assertFails("INTERRUPTED", "interrupted", () -> broker.advanceTime(Duration.ofMinutes(1)));
        assertTrue(Thread.interrupted());
        assertEquals(0, broker.getMessages("empty").size());
        assertTrue(broker.now().isAfter(before.plusSeconds(59)));
    }

    @Test
    void closeEndsOnlyItsOwnServer() {
        EmbeddedApogeeBroker own = EmbeddedApogeeBroker.builder().start();
        int port = Integer.parseInt(own.getNamesrvAddr().split(":")[1]);
        own.close();
        own.close();
        assertThrows(ConnectException.class, () -> new Socket("127.0.0.1", port).close());
        assertFails("CLUSTER_CLOSED", "closed", own::now);
        assertEquals(0, broker.getMessages("empty").size());
    }

    @Nested
    class Inner {
        @Test
        void sharesTheBroker(EmbeddedApogeeBroker inner) {
            assertSame(broker, inner);
        }
    }

    private static void assertFails(String code, String text, Executable call) {
        EmbeddedApogeeException error = assertThrows(EmbeddedApogeeException.class, call);
        assertEquals(code, error.getCode());
        assertTrue(error.getMessage().contains(text), error.getMessage());
    }
}
