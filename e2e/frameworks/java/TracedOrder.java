import io.opentelemetry.api.GlobalOpenTelemetry;
import io.opentelemetry.api.trace.Span;
import java.util.concurrent.CompletableFuture;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;

public class TracedOrder {
    public static void main(String[] args) throws Exception {
        var producer = new DefaultMQProducer("shop");
        producer.setNamesrvAddr(args[0]);
        producer.start();
        Span checkout = GlobalOpenTelemetry.getTracer("shop").spanBuilder("checkout").startSpan();
        try (var scope = checkout.makeCurrent()) {
            producer.send(new Message("orders", "order 1".getBytes()), 30_000);
        }
        checkout.end();

        var received = new CompletableFuture<String>();
        var consumer = new DefaultMQPushConsumer("billing");
        consumer.setNamesrvAddr(args[0]);
        consumer.subscribe("orders", "*");
        consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            var span = Span.current().getSpanContext();
            boolean isSame = span.isValid() && span.getTraceId().equals(checkout.getSpanContext().getTraceId());
            received.complete(new String(messages.get(0).getBody()) + ", in the same trace: " + isSame);
            return ConsumeOrderlyStatus.SUCCESS;
        });
        consumer.start();
        System.out.println("received " + received.get());
        System.exit(0);
    }
}
