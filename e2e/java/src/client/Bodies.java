package client;

import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.zip.CRC32;

/** Message bodies of the combination tests, which can be too large for a command line. */
final class Bodies {
    private Bodies() {
    }

    /** The text `body`, or the first `bodySize` bytes of `bodyFile`. */
    static byte[] of(Options options) throws IOException {
        if (options.has("body")) {
            return options.text("body").getBytes(StandardCharsets.UTF_8);
        }
        try (InputStream file = new FileInputStream(options.text("bodyFile"))) {
            return file.readNBytes(options.number("bodySize", 0));
        }
    }

    static String digest(byte[] body) {
        CRC32 crc = new CRC32();
        crc.update(body);
        return body.length + " bytes, CRC " + crc.getValue();
    }
}
