package example;

import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.apogee.junit.EmbeddedApogee;
import io.apogee.junit.EmbeddedApogeeBroker;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;

@SpringBootTest
@EmbeddedApogee(raft = true)
class FailoverTest {
    @Autowired Shop shop;
    @Autowired Billing billing;
    @Autowired EmbeddedApogeeBroker broker;

    @Test
    void ordersSurviveTheLossOfTheLeader() {
        shop.order("before");
        broker.killLeader();
        shop.order("after");

        // Delivery is at least once, so a failover can repeat a message.
        await().until(() -> billing.attemptsFor("before") >= 1 && billing.attemptsFor("after") >= 1);
        assertEquals("before", broker.getMessages("orders").get(0).getBodyAsString());
    }
}
