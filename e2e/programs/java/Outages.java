package programs;

import static programs.App.*;

import java.util.*;
import java.util.concurrent.Callable;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.producer.DefaultMQProducer;

/** Programs that need their own cluster. */
public final class Outages {
    public static void masterDies(App app) throws Exception {
        String topic = app.spreadTopic("orders");
        var producer = new DefaultMQProducer(app.name("producer"));
        // The sends must meet the stale route, however slow the machine is.
        producer.setPollNameServerInterval(3_600_000);
        app.start(producer);
        // After a lookup that times out, a send would take the route of the default topic, and keep it for that hour.
        app.await("the route", () -> instanceOf(producer).updateTopicRouteInfoFromNameServer(topic));
        Callable<?> sync = () -> producer.send(message(topic, "sync"));
        app.observe("before", outcome(sync));
        app.operator("kill");
        app.observe("synchronous", outcome(sync));
        app.observe("asynchronous", outcome(() -> Guarantees.sendAsync(producer, message(topic, "async")).get()));
        app.observe("ordered, to the dead master", outcome(() -> producer.send(message(topic, "a"), Guarantees.BY_INDEX, 0)));
        app.observe("ordered, to the other", outcome(() -> producer.send(message(topic, "b"), Guarantees.BY_INDEX, 1)));
    }

    /** One member uses the NameServer, and one the proxy. Their topic is only on the last master. */
    public static void mixedMembers(App app) throws Exception {
        String topic = app.operator("twoQueues", app.name("orders"));
        var members = new ArrayList<DefaultLitePullConsumer>();
        for (String address : List.of(app.address, app.operator("startProxy"))) {
            var member = new DefaultLitePullConsumer(app.name("billing"));
            app.configure(member, member::shutdown).setNamesrvAddr(address);
            member.subscribe(topic, "*");
            member.start();
            members.add(member);
        }
        app.await("one queue each", () -> members.get(0).assignment().size() == 1 && members.get(1).assignment().size() == 1);
        app.send(topic, "a", "b");
        var bodies = new ArrayList<String>();
        members.forEach(member -> bodies.addAll(bodies(member.poll(WAIT_MS))));
        app.observe("received", sorted(bodies));
    }

    private static String outcome(Callable<?> send) {
        int failures = 0;
        for (int count = 0; count < 6; count++) {
            try {
                send.call();
            } catch (Exception error) {
                error.printStackTrace();
                failures++;
            }
        }
        return failures == 0 ? "all succeed" : failures == 6 ? "all fail" : "some fail";
    }

    public static void failBacklog(App app) throws Exception {
        Inbox inbox = app.consumer("billing", app.operator("backlog")).retries(2).start(one -> false).await(3);
        app.observe("attempts", sorted(inbox.attempts));
    }
}
