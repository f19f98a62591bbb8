package io.apogee.junit;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** A message as the broker has stored it. */
public final class StoredMessage {
    private final Map<?, ?> fields;
    private final byte[] body;

    StoredMessage(Map<?, ?> fields) {
        this.fields = fields;
        this.body = Base64.getDecoder().decode((String) fields.get("bodyBase64"));
    }

    /** Returns the ID that the producer got in its send result. */
    public String getMessageId() {
        return (String) fields.get("messageId");
    }

    /** Returns the bytes that the producer sent, decompressed if necessary. */
    public byte[] getBody() {
        return body.clone();
    }

    /** Returns the body, decoded as UTF-8. */
    public String getBodyAsString() {
        return new String(body, StandardCharsets.UTF_8);
    }

    /** Returns the tag, or null. */
    public String getTags() {
        return (String) fields.get("tags");
    }

    public List<String> getKeys() {
        List<String> keys = new ArrayList<>();
        for (Object key : (List<?>) fields.get("keys")) keys.add((String) key);
        return Collections.unmodifiableList(keys);
    }

    /** Returns user and system properties. The original topic of a dead letter is in {@code RETRY_TOPIC}. */
    public Map<String, String> getProperties() {
        Map<String, String> properties = new LinkedHashMap<>();
        ((Map<?, ?>) fields.get("properties")).forEach((name, value) -> properties.put((String) name, (String) value));
        return Collections.unmodifiableMap(properties);
    }

    public int getQueueId() {
        return number("queueId").intValue();
    }

    public long getQueueOffset() {
        return number("queueOffset").longValue();
    }

    public int getReconsumeTimes() {
        return number("reconsumeTimes").intValue();
    }

    /** Returns the time of the broker's clock at which it stored the message, in epoch milliseconds. */
    public long getStoreTimestamp() {
        return number("storeTimestamp").longValue();
    }

    @Override
    public String toString() {
        return "StoredMessage[id=" + getMessageId() + ", tags=" + getTags() + ", keys=" + getKeys()
            + ", body=" + body.length + " bytes]";
    }

    private Number number(String name) {
        return (Number) fields.get(name);
    }
}
