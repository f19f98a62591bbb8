package programs;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.InvocationTargetException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.Collectors;

/** One run of a program, and the main class that starts each run in a thread. See ../driver.ts for the protocol. */
public abstract class Run {
    /** A client on default settings can need 50 s to discover a topic. */
    static final int WAIT_MS = 100_000;
    static final int REQUEST_TIMEOUT_MS = 30_000;
    private static final Map<String, Run> RUNS = new ConcurrentHashMap<>();

    String id;
    String address;
    final List<AutoCloseable> clients = new ArrayList<>();
    private final BlockingQueue<String> responses = new LinkedBlockingQueue<>();

    public static void main(String[] args) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] fields = line.split("\t", -1);
            if (fields[0].equals("response")) {
                RUNS.get(fields[1]).responses.add(fields[2]);
                continue;
            }
            Run run = (Run) Class.forName("programs.App").getConstructor().newInstance();
            run.id = fields[1];
            run.address = fields[2];
            RUNS.put(run.id, run);
            new Thread(() -> run.execute(fields[3], fields[4])).start();
        }
        Runtime.getRuntime().halt(0);
    }

    private void execute(String file, String program) {
        try {
            Class.forName("programs." + file).getMethod(program, getClass()).invoke(null, this);
        } catch (Throwable error) {
            error.printStackTrace();
            observe("error", causes(error instanceof InvocationTargetException ? error.getCause() : error));
        }
        print("done");
        for (AutoCloseable client : clients) {
            try {
                client.close();
            } catch (Exception error) {
                error.printStackTrace();
            }
        }
    }

    static String causes(Throwable error) {
        return error + (error.getCause() == null ? "" : ": " + causes(error.getCause()));
    }

    private void print(String kind, String... fields) {
        System.out.println(kind + "\t" + id + "\t" + String.join("\t", fields));
    }

    void observe(String name, Object value) {
        String text = String.valueOf(value);
        if (value instanceof Collection) {
            Collection<?> items = (Collection<?>) value;
            text = items.isEmpty() ? "nothing" : items.stream().map(String::valueOf).collect(Collectors.joining(", "));
        }
        print("observe", name, text.replaceAll("\\s", " "));
    }

    /** Has the test perform an action of ../operator.ts, and returns its result. */
    String operator(String... words) throws InterruptedException {
        print("request", words);
        return responses.take();
    }

    /** Returns a topic or group name that no other run uses. */
    String name(String name) {
        return id + "_" + name;
    }

    /** Creates a topic with one queue, on one master. */
    String topic(String name) throws InterruptedException {
        return operator("topic", name(name), "last");
    }

    /** Creates a topic with two queues in total: one on each master, if there are two. */
    String spreadTopic(String name) throws InterruptedException {
        return operator("topic", name(name), "all");
    }

    /** Waits until the group has a dead-letter topic on `any` master or on `all`, and returns its name. */
    String deadLetters(String group, String masters) throws Exception {
        return operator("route", "%DLQ%" + name(group), masters);
    }

    /** After a timeout, the program continues, so that it reports what it has received. */
    void await(String what, Callable<Boolean> condition) throws Exception {
        long deadline = System.nanoTime() + WAIT_MS * 1_000_000L;
        for (int polls = 0; !condition.call(); polls++) {
            if (polls == 2) {
                print("waiting");
            }
            if (System.nanoTime() > deadline) {
                observe("timeout", what);
                return;
            }
            Thread.sleep(polls < 2 ? 100 : 500);
        }
    }

    static List<String> sorted(Collection<String> items) {
        return items.stream().sorted().collect(Collectors.toList());
    }

    static List<String> startingWith(String prefix, Collection<String> items) {
        return items.stream().filter(item -> item.startsWith(prefix)).collect(Collectors.toList());
    }
}
