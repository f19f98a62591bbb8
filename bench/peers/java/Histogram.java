/** Durations from 1 microsecond to an hour, in buckets that are 1 % apart. Not thread-safe. */
final class Histogram {
    private static final double STEP = Math.log(1.01);

    private final int[] buckets = new int[2220];
    int count;

    void record(long nanos) {
        int bucket = (int) Math.ceil(Math.log(Math.max(1, nanos / 1e3)) / STEP);
        buckets[Math.min(bucket, buckets.length - 1)]++;
        count++;
    }

    double quantileMs(double quantile) {
        long remaining = (long) Math.ceil(count * quantile);
        int bucket = 0;
        while (remaining > buckets[bucket]) remaining -= buckets[bucket++];
        return Math.exp(bucket * STEP) / 1e3;
    }
}
