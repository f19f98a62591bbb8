/** Sends timer messages. Their delay is twice Apache's timer precision. */
final class TimerDriver extends RemotingDriver {
    @Override
    public long delayMs() {
        return 2000;
    }

    /** The lag includes the messages that are not due yet. */
    @Override
    public int lagMax() {
        return 40_000;
    }
}
