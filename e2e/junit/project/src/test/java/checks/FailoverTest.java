package checks;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.apogee.junit.EmbeddedApogee;
import io.apogee.junit.EmbeddedApogeeBroker;
import io.apogee.junit.EmbeddedApogeeException;
import java.time.Duration;
import org.junit.jupiter.api.Test;

@EmbeddedApogee(raft = true)
class FailoverTest {
    @Test
    void defaultClientsFollowEveryElection(EmbeddedApogeeBroker broker) throws Exception {
        try (Clients clients = new Clients(broker, "orders", "billing")) {
            clients.send("first");
            clients.expect("first");
            for (int round = 0; round < 3; round++) {
                String killed = broker.killLeader();
                clients.send("round " + round);
                clients.expect("round " + round);
                broker.restart(killed);
            }
            assertEquals("first", broker.awaitMessages("orders", 4).get(0).getBodyAsString());
        }
    }

    @Test
    void timeCannotBeAdvanced(EmbeddedApogeeBroker broker) {
        EmbeddedApogeeException error =
            assertThrows(EmbeddedApogeeException.class, () -> broker.advanceTime(Duration.ofSeconds(1)));
        assertEquals("CLUSTER_TIME_REAL", error.getCode());
    }
}
