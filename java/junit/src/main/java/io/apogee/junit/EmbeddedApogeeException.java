package io.apogee.junit;

/** The server could not start, rejected a request, or has ended. */
public final class EmbeddedApogeeException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final String code;

    EmbeddedApogeeException(String code, String message, Throwable cause) {
        super(message + " [" + code + "]", cause);
        this.code = code;
    }

    /** Returns a stable error code, such as {@code CLUSTER_OPTION_INVALID}. */
    public String getCode() {
        return code;
    }

    static EmbeddedApogeeException interrupted(InterruptedException cause) {
        Thread.currentThread().interrupt();
        return new EmbeddedApogeeException("INTERRUPTED", "interrupted while waiting for the broker", cause);
    }
}
