package client;

import java.util.LinkedHashMap;
import java.util.Map;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.impl.MQClientManager;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.remoting.RPCHook;

/** Producers by group, started once; and what every client in this program has in common. */
final class Clients {
    private static final Map<String, DefaultMQProducer> PRODUCERS = new LinkedHashMap<>();

    private Clients() {
    }

    /** A fixed client address keeps the machine's own out of recorded frames. */
    static void prepare(ClientConfig client, Options options) {
        client.setNamesrvAddr(options.text("namesrv"));
        client.setClientIP("127.0.0.1");
        client.setInstanceName(options.text("instance", "e2e"));
        client.setUseTLS(options.flag("tls"));
        if (options.flag("defaults")) {
            client.setMqClientApiTimeout(options.number("sendTimeoutMs", client.getMqClientApiTimeout()));
            client.setPollNameServerInterval(options.number("pollMs", client.getPollNameServerInterval()));
            return;
        }
        client.setPollNameServerInterval(options.number("pollMs", 1000));
        client.setHeartbeatBrokerInterval(2000);
        client.setPersistConsumerOffsetInterval(500);
        client.setMqClientApiTimeout(options.number("requestTimeoutMs", client.getMqClientApiTimeout()));
        if (options.flag("tls")) {
            // The first request of a connection includes the handshake, which can exceed the default 3 s on a busy machine.
            client.setMqClientApiTimeout(30_000);
        }
    }

    /**
     * Signs with `accessKey` and `secretKey`; null without them. Clients of one `instance` share the hook of the first, so
     * each user needs an instance and a producer group of its own.
     */
    static RPCHook signer(Options options) {
        if (!options.has("accessKey")) {
            return null;
        }
        return new AclClientRPCHook(new SessionCredentials(options.text("accessKey"), options.text("secretKey")));
    }

    static synchronized DefaultMQProducer producer(Options options) throws Exception {
        String group = options.text("producerGroup", "e2e_producer");
        String key = options.text("namesrv") + "/" + group;
        DefaultMQProducer known = PRODUCERS.get(key);
        if (known != null) {
            return known;
        }
        DefaultMQProducer producer = new DefaultMQProducer(group, signer(options), options.flag("trace"), null);
        prepare(producer, options);
        if (options.flag("defaults")) {
            producer.setSendMsgTimeout(options.number("sendTimeoutMs", producer.getSendMsgTimeout()));
        } else {
            producer.setSendMsgTimeout(options.number("requestTimeoutMs", 10_000));
        }
        producer.start();
        awaitHandshake(producer, options);
        PRODUCERS.put(key, producer);
        return producer;
    }

    /**
     * Waits until a producer with TLS has its first response from the NameServer. A started producer looks up a route in
     * the background, under a lock. If the handshake is slow, a send stops waiting for that lock after a fixed 6 s, and
     * fails with "No route info of this topic".
     */
    static void awaitHandshake(DefaultMQProducer producer, Options options) throws Exception {
        if (!options.flag("tls") || options.flag("defaults")) {
            return;
        }
        try {
            MQClientManager.getInstance().getOrCreateMQClientInstance(producer).getMQClientAPIImpl()
                .getTopicRouteInfoFromNameServer(producer.getCreateTopicKey(), producer.getMqClientApiTimeout());
        } catch (MQClientException errorResponse) {
            // An error response also shows that the handshake is complete.
        }
    }

    static synchronized Map<String, Object> shutdown() {
        PRODUCERS.values().forEach(DefaultMQProducer::shutdown);
        int stopped = PRODUCERS.size();
        PRODUCERS.clear();
        return Json.object("stopped", stopped);
    }
}
