// Preloaded into a broker. While the file named by SLOW_DISK_FILE holds a number, each read of a commit log file takes that many
// microseconds more, plus its size at 125 MB/s. Reads run in parallel, and none is cached.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define BYTES_PER_MICROSECOND 125

static int is_commit_log(int fd) {
  char link[64], path[4096] = {0};
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  return readlink(link, path, sizeof path - 1) > 0 && strstr(path, "/commitlog/") != NULL;
}

static long latency_micros(void) {
  char text[32] = {0};
  int fd = open(getenv("SLOW_DISK_FILE"), O_RDONLY);
  if (fd < 0) return 0;
  ssize_t count = read(fd, text, sizeof text - 1);
  close(fd);
  return count > 0 ? atol(text) : 0;
}

ssize_t pread64(int fd, void *into, size_t length, off64_t position) {
  long micros = is_commit_log(fd) ? latency_micros() : 0;
  if (micros > 0) {
    // By default, the kernel may add 50 microseconds to a sleep.
    prctl(PR_SET_TIMERSLACK, 1);
    usleep(micros + length / BYTES_PER_MICROSECOND);
  }
  return syscall(SYS_pread64, fd, into, length, position);
}
