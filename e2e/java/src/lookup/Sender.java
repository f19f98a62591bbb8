import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;

/** A producer without a namesrvAddr. Each line of input names a topic; it sends one message there and prints the result. */
public final class Sender {
    public static void main(String[] args) throws Exception {
        // Without this property, the client would contact its default domain.
        if (!System.getProperty("rocketmq.namesrv.domain", "").startsWith("127.0.0.1:")) {
            throw new IllegalStateException("rocketmq.namesrv.domain must be a loopback address");
        }
        DefaultMQProducer producer = new DefaultMQProducer("lookup");
        producer.setSendMsgTimeout(30_000);
        producer.setMqClientApiTimeout(30_000);
        producer.start();
        System.out.println("ready");
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String topic = input.readLine(); topic != null; topic = input.readLine()) {
            try {
                System.out.println("result " + producer.send(new Message(topic, new byte[1])).getSendStatus());
            } catch (Exception failure) {
                System.out.println("result " + failure);
            }
        }
        producer.shutdown();
    }
}
