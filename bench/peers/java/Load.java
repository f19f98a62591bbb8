import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.concurrent.atomic.LongAdder;

/** `java Load DRIVER ADDRESS`. bench/applications/java-load.ts describes the commands. */
public final class Load {
    private final LongAdder received = new LongAdder();
    private final Driver driver;
    private final String address;
    private List<String> topics;
    private volatile Run run;

    private Load(Driver driver, String address) {
        this.driver = driver;
        this.address = address;
    }

    public static void main(String[] args) throws Exception {
        // The client's threads would otherwise keep the process alive.
        Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            System.out.println("error " + error);
            Runtime.getRuntime().halt(1);
        });
        Load load = new Load((Driver) Class.forName(args[0]).getDeclaredConstructor().newInstance(), args[1]);
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        int commands = 0;
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            StringJoiner json = new StringJoiner(",", "{", "}");
            load.execute(line.split(" ")).forEach((name, value) -> json.add("\"" + name + "\":" + value));
            System.out.println("done " + ++commands + " " + json);
        }
        Runtime.getRuntime().halt(0);
    }

    private Map<String, Number> execute(String[] words) throws Exception {
        switch (words[0]) {
            case "open":
                received.reset();
                topics = List.of(words[2].split(","));
                driver.open(address, words[1], topics, Integer.parseInt(words[3]), this::onDelivery);
                return Map.of();
            case "send":
                double seconds = Double.parseDouble(words[2]);
                run = new Run(driver, topics);
                return words[1].equals("peak") ? run.atPeak(seconds) : run.atRate(Double.parseDouble(words[1]), seconds);
            case "count":
                return Map.of("received", received.sum());
            case "close":
                driver.close();
                return Map.of();
            default:
                throw new IllegalArgumentException("unknown command " + words[0]);
        }
    }

    private void onDelivery(ByteBuffer body) {
        received.increment();
        if (run != null) run.onDelivery(body);
    }
}
