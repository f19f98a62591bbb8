import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.function.Consumer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/** Commits each message in its own transaction. The API is synchronous, so each send in flight needs a thread. */
final class TransactionDriver extends RemotingDriver implements TransactionListener {
    private final Executor senders = Executors.newFixedThreadPool(inFlightMax());

    @Override
    protected TransactionMQProducer newProducer(String group) {
        TransactionMQProducer created = new TransactionMQProducer(group);
        created.setTransactionListener(this);
        return created;
    }

    @Override
    public void send(String topic, byte[] body, Consumer<Throwable> done) {
        senders.execute(() -> {
            try {
                done.accept(errorOf(producer.sendMessageInTransaction(new Message(topic, body), null)));
            } catch (Exception error) {
                done.accept(error);
            }
        });
    }

    @Override
    public LocalTransactionState executeLocalTransaction(Message message, Object argument) {
        return LocalTransactionState.COMMIT_MESSAGE;
    }

    @Override
    public LocalTransactionState checkLocalTransaction(MessageExt message) {
        return LocalTransactionState.COMMIT_MESSAGE;
    }

    @Override
    public int inFlightMax() {
        return 64;
    }
}
