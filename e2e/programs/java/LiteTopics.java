package programs;

import static programs.App.*;

import java.util.List;
import org.apache.rocketmq.common.message.MessageConst;

/** Programs that send to a topic of type LITE. */
public final class LiteTopics {
    public static void liteOptions(App app) throws Exception {
        String topic = app.operator("topic", app.name("chats"), "last", "LITE");
        String lite = MessageConst.PROPERTY_LITE_TOPIC;
        app.attempt("alone", () -> app.send(message(topic, "a", lite, "session")).getSendStatus());
        app.attempt("with a delay", () -> app.send(message(topic, "b", lite, "session", "DELAY", "1")).getSendStatus());
        app.attempt("in a batch", () -> app.producer().send(List.of(message(topic, "c", lite, "session"))).getSendStatus());
    }
}
