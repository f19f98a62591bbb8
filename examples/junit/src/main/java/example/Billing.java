package example;

import java.util.Collections;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.core.RocketMQListener;
import org.springframework.stereotype.Component;

@Component
@RocketMQMessageListener(topic = "orders", consumerGroup = "billing")
public class Billing implements RocketMQListener<String> {
    private final List<String> attempts = new CopyOnWriteArrayList<>();

    @Override
    public void onMessage(String order) {
        attempts.add(order);
        if (order.startsWith("unpayable")) throw new IllegalStateException("cannot bill " + order);
    }

    public int attemptsFor(String order) {
        return Collections.frequency(attempts, order);
    }
}
