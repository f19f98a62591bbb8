package example;

import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.apogee.junit.EmbeddedApogee;
import io.apogee.junit.EmbeddedApogeeBroker;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;

@SpringBootTest
@EmbeddedApogee
class ShopTest {
    @Autowired Shop shop;
    @Autowired Billing billing;
    @Autowired EmbeddedApogeeBroker broker;

    @Test
    void theListenerReceivesAnOrder() {
        shop.order("order 17");
        await().until(() -> billing.attemptsFor("order 17") == 1);
    }

    @Test
    void aReminderArrivesAfterTwoHours() {
        shop.remindInTwoHours("order 18");
        broker.advanceTime(Duration.ofMinutes(119));
        assertEquals(0, broker.getMessages("reminders").size());

        broker.advanceTime(Duration.ofMinutes(1));
        assertEquals("order 18", broker.awaitMessages("reminders", 1).get(0).getBodyAsString());
    }

    @Test
    void anOrderThatFailsSixteenRetriesBecomesADeadLetter() {
        shop.order("unpayable 19");
        broker.advanceTimeUntil(() -> !broker.getDeadLetters("billing").isEmpty());

        assertEquals(17, billing.attemptsFor("unpayable 19"));
        assertEquals("unpayable 19", broker.getDeadLetters("billing").get(0).getBodyAsString());
    }
}
