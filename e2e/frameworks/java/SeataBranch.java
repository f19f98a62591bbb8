import java.util.HashMap;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.common.message.Message;
import org.apache.seata.integration.rocketmq.SeataMQProducer;
import org.apache.seata.integration.rocketmq.TCCRocketMQImpl;
import org.apache.seata.rm.tcc.api.BusinessActionContext;
import org.apache.seata.rm.tcc.api.BusinessActionContextUtil;

/** Calls the phases of Seata's RocketMQ resource in place of a coordinator, which never contacts the broker itself. */
public class SeataBranch {
    public static void main(String[] args) throws Exception {
        // The clients' threads would keep the process running after a failure.
        Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            System.exit(1);
        });
        // The public factory would register with a coordinator.
        var constructor = SeataMQProducer.class.getDeclaredConstructor(String.class);
        constructor.setAccessible(true);
        var producer = constructor.newInstance("shop");
        producer.setNamesrvAddr(args[0]);
        producer.start();
        var resource = new TCCRocketMQImpl();
        resource.setProducer(producer);
        for (String outcome : List.of("rollback", "commit")) {
            var branch = new BusinessActionContext("xid-" + outcome, "1", new HashMap<>());
            branch.setDelayReport(true);
            BusinessActionContextUtil.setContext(branch);
            resource.prepare(new Message("orders", outcome.getBytes()), 30_000);
            if (outcome.equals("commit")) {
                resource.commit(branch);
            } else {
                resource.rollback(branch);
            }
        }

        var received = new CompletableFuture<String>();
        var consumer = new DefaultMQPushConsumer("billing");
        consumer.setNamesrvAddr(args[0]);
        consumer.subscribe("orders", "*");
        consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            var first = messages.get(0);
            received.complete(new String(first.getBody()) + ", " + first.getProperty(SeataMQProducer.PROPERTY_SEATA_XID));
            return ConsumeOrderlyStatus.SUCCESS;
        });
        consumer.start();
        System.out.println("received " + received.get());
        System.exit(0);
    }
}
