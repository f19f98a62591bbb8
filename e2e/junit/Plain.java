import io.apogee.junit.EmbeddedApogeeBroker;

/** Needs only the library and its server. Prints the NameServer's address, and runs until its input ends. */
public class Plain {
    public static void main(String[] args) throws Exception {
        try (EmbeddedApogeeBroker broker = EmbeddedApogeeBroker.builder().start()) {
            System.out.println("started " + broker.getNamesrvAddr());
            if (args.length > 0) System.in.read();
        }
    }
}
