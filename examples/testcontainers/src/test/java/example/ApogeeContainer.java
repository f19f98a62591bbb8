package example;

import com.github.dockerjava.api.command.InspectContainerResponse;
import java.io.IOException;
import java.io.UncheckedIOException;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.wait.strategy.Wait;

/** A NameServer and a broker in one container, which clients reach through one mapped port. */
public class ApogeeContainer extends GenericContainer<ApogeeContainer> {
    private static final int CLIENT_PORT = 8080;

    public ApogeeContainer(String image) {
        super(image);
        withEnv("ROCKETMQ_REMOTING_LISTEN_PORT", String.valueOf(CLIENT_PORT));
        withExposedPorts(CLIENT_PORT);
        waitingFor(Wait.forSuccessfulCommand("apogee-health"));
    }

    /** Returns the NameServer address for remoting clients, which is also the endpoint for gRPC clients. */
    public String getAddress() {
        return getHost() + ":" + getMappedPort(CLIENT_PORT);
    }

    public void createTopic(String topic) {
        run("apogee", "topic", "create", topic);
    }

    @Override
    protected void containerIsStarted(InspectContainerResponse container) {
        // Routes must advertise the mapped port, which is known only after startup.
        run("mqadmin", "updateBrokerConfig", "-b", "localhost:10911", "-k", "remotingAccessAddr", "-v", getAddress());
    }

    /** Runs a command in the container, and throws if it fails. */
    public void run(String... command) {
        try {
            var result = execInContainer(command);
            if (result.getExitCode() != 0) {
                throw new IllegalStateException(String.join(" ", command) + " failed: " + result.getStderr());
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException(e);
        }
    }
}
