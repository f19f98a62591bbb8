package example;

import org.apache.rocketmq.spring.core.RocketMQTemplate;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.messaging.support.MessageBuilder;

@SpringBootApplication
public class Shop {
    private static final int TWO_HOURS = 18;
    private static final long SEND_TIMEOUT_MS = 3000;

    private final RocketMQTemplate template;

    public Shop(RocketMQTemplate template) {
        this.template = template;
    }

    public static void main(String[] args) {
        SpringApplication.run(Shop.class, args);
    }

    public void order(String id) {
        template.syncSend("orders", id);
    }

    public void remindInTwoHours(String id) {
        template.syncSend("reminders", MessageBuilder.withPayload(id).build(), SEND_TIMEOUT_MS, TWO_HOURS);
    }
}
