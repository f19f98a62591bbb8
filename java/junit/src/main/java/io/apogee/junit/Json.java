package io.apogee.junit;

import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;

/** JSON as maps, lists, strings, numbers and booleans. A JSON library could conflict with the application's version. */
final class Json {
    private static final String ESCAPES = "\"\\/bfnrt";
    private static final String ESCAPED = "\"\\/\b\f\n\r\t";

    private final String text;
    private int at;

    private Json(String text) {
        this.text = text;
    }

    static String write(Object value) {
        if (value instanceof String) return quote((String) value);
        if (value instanceof List) {
            StringJoiner items = new StringJoiner(",", "[", "]");
            for (Object item : (List<?>) value) items.add(write(item));
            return items.toString();
        }
        if (value instanceof Map) {
            StringJoiner fields = new StringJoiner(",", "{", "}");
            ((Map<?, ?>) value).forEach((name, item) -> fields.add(write(name) + ":" + write(item)));
            return fields.toString();
        }
        return String.valueOf(value);
    }

    /** Parses a response of the server, which has no white space. */
    static Object parse(String text) {
        return new Json(text).value();
    }

    private static String quote(String value) {
        StringBuilder quoted = new StringBuilder("\"");
        for (char c : value.toCharArray()) {
            if (c < ' ' || c == '"' || c == '\\') quoted.append(String.format("\\u%04x", (int) c));
            else quoted.append(c);
        }
        return quoted.append('"').toString();
    }

    private Object value() {
        if (skip("{")) return object();
        if (skip("[")) return array();
        if (skip("\"")) return string();
        if (skip("true")) return true;
        if (skip("false")) return false;
        if (skip("null")) return null;
        int start = at;
        while ("+-.0123456789eE".indexOf(text.charAt(at)) >= 0) at++;
        return new BigDecimal(text.substring(start, at));
    }

    private Map<String, Object> object() {
        Map<String, Object> fields = new LinkedHashMap<>();
        while (!skip("}")) {
            if (!fields.isEmpty()) expect(",");
            expect("\"");
            String name = string();
            expect(":");
            fields.put(name, value());
        }
        return fields;
    }

    private List<Object> array() {
        List<Object> items = new ArrayList<>();
        while (!skip("]")) {
            if (!items.isEmpty()) expect(",");
            items.add(value());
        }
        return items;
    }

    private String string() {
        StringBuilder value = new StringBuilder();
        for (char c = text.charAt(at++); c != '"'; c = text.charAt(at++)) {
            value.append(c == '\\' ? escaped() : c);
        }
        return value.toString();
    }

    private char escaped() {
        if (!skip("u")) return ESCAPED.charAt(ESCAPES.indexOf(text.charAt(at++)));
        at += 4;
        return (char) Integer.parseInt(text.substring(at - 4, at), 16);
    }

    private boolean skip(String token) {
        if (!text.startsWith(token, at)) return false;
        at += token.length();
        return true;
    }

    private void expect(String token) {
        if (!skip(token)) throw new IllegalArgumentException("expected " + token + " at position " + at);
    }
}
