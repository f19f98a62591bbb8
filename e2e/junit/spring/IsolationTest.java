package example;

import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;

import io.apogee.junit.EmbeddedApogee;
import io.apogee.junit.EmbeddedApogeeBroker;
import io.apogee.junit.EmbeddedApogeeException;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.Exchanger;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.core.env.Environment;

/** Two classes with equal annotations. They must run in parallel. */
@SpringBootTest(properties = "rocketmq.producer.endpoints=127.0.0.1:8081")
@EmbeddedApogee
abstract class IsolationTest {
    private static final CyclicBarrier SENT = new CyclicBarrier(2);
    private static final Exchanger<EmbeddedApogeeBroker> DONE = new Exchanger<>();

    @Autowired Shop shop;
    @Autowired Billing billing;
    @Autowired Environment environment;

    /** Returns the broker of the other class. */
    EmbeddedApogeeBroker seesOnlyItsOwnOrder(EmbeddedApogeeBroker broker) throws Exception {
        shop.order(getClass().getName());
        SENT.await(60, TimeUnit.SECONDS);
        await().until(() -> billing.attemptsFor(getClass().getName()) == 1);
        assertEquals(1, broker.getMessages("orders").size());
        return DONE.exchange(broker, 60, TimeUnit.SECONDS);
    }

    static class First extends IsolationTest {
        @Test
        void hasTheAddressesOfItsOwnBroker(EmbeddedApogeeBroker broker, @Autowired EmbeddedApogeeBroker bean) throws Exception {
            seesOnlyItsOwnOrder(broker);
            assertSame(broker, bean);
            assertEquals(broker.getGrpcEndpoint(), environment.getProperty("rocketmq.producer.endpoints"));
            assertNull(environment.getProperty("rocketmq.simple-consumer.endpoints"));
        }
    }

    static class Second extends IsolationTest {
        @Test
        void outlivesTheBrokerOfTheFirst(EmbeddedApogeeBroker broker) throws Exception {
            EmbeddedApogeeBroker other = seesOnlyItsOwnOrder(broker);
            await().atMost(60, TimeUnit.SECONDS).until(() -> isClosed(other));
            shop.order("after the first class");
        }

        private static boolean isClosed(EmbeddedApogeeBroker broker) {
            try {
                broker.now();
                return false;
            } catch (EmbeddedApogeeException error) {
                return error.getCode().equals("CLUSTER_CLOSED");
            }
        }
    }
}
