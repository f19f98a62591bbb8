import java.nio.ByteBuffer;
import java.util.List;
import java.util.function.Consumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;

/** RocketMQ's remoting client: asynchronous sends and a push consumer. */
class RemotingDriver implements Driver {
    protected DefaultMQProducer producer;
    private DefaultMQPushConsumer consumer;

    protected DefaultMQProducer newProducer(String group) {
        return new DefaultMQProducer(group);
    }

    @Override
    public void open(String address, String group, List<String> topics, int queues, Consumer<ByteBuffer> handler) throws Exception {
        producer = newProducer(group);
        producer.setNamesrvAddr(address);
        producer.start();
        consumer = new DefaultMQPushConsumer(group);
        consumer.setNamesrvAddr(address);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        for (String topic : topics) consumer.subscribe(topic, "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            for (Message message : messages) handler.accept(ByteBuffer.wrap(message.getBody()));
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
    }

    @Override
    public void send(String topic, byte[] body, Consumer<Throwable> done) throws Exception {
        Message message = new Message(topic, body);
        if (delayMs() > 0) message.setDelayTimeMs(delayMs());
        producer.send(message, new SendCallback() {
            @Override
            public void onSuccess(SendResult result) {
                done.accept(errorOf(result));
            }

            @Override
            public void onException(Throwable error) {
                done.accept(error);
            }
        });
    }

    protected static Throwable errorOf(SendResult result) {
        SendStatus status = result.getSendStatus();
        return status == SendStatus.SEND_OK ? null : new IllegalStateException(status.name());
    }

    @Override
    public void close() {
        producer.shutdown();
        consumer.shutdown();
    }

    @Override
    public int inFlightMax() {
        return 256;
    }
}
