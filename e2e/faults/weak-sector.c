// Preloaded into a broker. While the file named by WEAK_SECTOR_FLAG exists, reads of the page at WEAK_SECTOR_POSITION of a
// file below WEAK_SECTOR_FOLDER do not return.
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int is_in_folder(int fd) {
  char link[64], path[4096] = {0};
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  return readlink(link, path, sizeof path - 1) > 0 && strstr(path, getenv("WEAK_SECTOR_FOLDER")) != NULL;
}

ssize_t pread64(int fd, void *into, size_t length, off64_t position) {
  off64_t page = atoll(getenv("WEAK_SECTOR_POSITION"));
  if (position < page + 4096 && position + (off64_t)length > page) {
    while (access(getenv("WEAK_SECTOR_FLAG"), F_OK) == 0 && is_in_folder(fd)) usleep(20000);
  }
  return syscall(SYS_pread64, fd, into, length, position);
}
