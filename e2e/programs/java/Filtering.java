package programs;

import static programs.App.*;

import java.util.*;
import org.apache.rocketmq.client.consumer.*;
import org.apache.rocketmq.common.message.*;

/** Programs that select messages by tag or with SQL92. */
public final class Filtering {
    public static void sqlOnOptions(App app) throws Exception {
        String topic = app.topic("orders");
        app.commit(message(topic, "transactional"));
        app.send(message(topic, "level", "DELAY", "1"));
        app.send(message(topic, "timer", "TIMER_DELAY_SEC", "3"));
        app.read(topic, 3);
        select(app, topic, "DELAY = '1'", "DELAY > 0", "DELAY IS NULL", "TRAN_MSG = 'true'", "TIMER_DELAY_SEC IN ('3')");
        select(app, topic, "DELAY = '+1'", "TRAN_MSG = 'TRUE'");
    }

    public static void sqlExpressions(App app) throws Exception {
        select(app, orders(app),
            "region = 'eu' AND amount BETWEEN 3 AND 10", "region IN ('eu', 'us') and amount > 100", "amount > 100.0",
            "region IS NULL", "TAGS = 'Aa' AND NOT (amount < 9)", "region <> 'eu' AND (amount = 1 OR amount = 900)",
            "region STARTSWITH 'e'", "region NOT IN ('eu')", "TAGS is not null and TAGS in ('Aa', 'paid')", "1 = 1");
    }

    public static void invalidSql(App app) throws Exception {
        select(app, orders(app), "amount = = 1", "amount = 9 region = 'us'", "region LIKE 'e%'", "amount = 9;", "amount = 9)");
    }

    public static void tagExpressions(App app) throws Exception {
        MessageQueue queue = app.queue(orders(app));
        var consumer = app.pullConsumer("billing");
        for (String tags : List.of("", "Aa", " Aa||paid ", "paid || *", "paid ||", "Aa | paid", " || ")) {
            app.attempt("'" + tags + "'", () -> bodies(found(consumer.pull(queue, tags, 0, 32))));
        }
    }

    /** The tags Aa and BB have the same hash code. */
    private static String orders(App app) throws Exception {
        String topic = app.topic("orders");
        app.send(message(topic, "a", "TAGS", "Aa", "region", "eu", "amount", "9"));
        app.send(message(topic, "b", "TAGS", "BB", "region", "us", "amount", "900"));
        app.send(message(topic, "c", "TAGS", "paid", "region", "eu", "amount", "250.5"));
        app.send(topic, "d");
        app.read(topic, 4);
        return topic;
    }

    private static void select(App app, String topic, String... conditions) throws Exception {
        MessageQueue queue = app.queue(topic);
        var consumer = app.pullConsumer("audit" + app.clients.size());
        // The client sends SQL92 only after a heartbeat has told it the broker's version.
        instanceOf(consumer).updateTopicRouteInfoFromNameServer(topic);
        app.await("a heartbeat", instanceOf(consumer)::sendHeartbeatToAllBrokerWithLock);
        for (String sql : conditions) {
            app.attempt(sql, () -> sorted(bodies(found(consumer.pull(queue, MessageSelector.bySql(sql), 0, 32)))));
        }
    }
}
