/*
 * Makes a fast disk a slow one, for a process that loads this with LD_PRELOAD (Linux). Its direct writes share
 * SLOW_DISK_MB megabytes a second, in the order of their arrival. Other I/O is not delayed. See
 * docs/reference/benchmarks.md.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

/* Seconds that a write takes besides its transfer. */
#define LATENCY 50e-6
#define PAGE_BYTES 4096
#define TIMER_SLACK_NANOSECONDS 1000

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static double bytes_per_second, free_at;
static ssize_t (*real_write)(int, const void *, size_t);
static ssize_t (*real_pwrite64)(int, const void *, size_t, off64_t);

__attribute__((constructor)) static void start(void) {
  const char *megabytes = getenv("SLOW_DISK_MB");
  bytes_per_second = megabytes ? atof(megabytes) * 1e6 : 0;
  real_write = dlsym(RTLD_NEXT, "write");
  real_pwrite64 = dlsym(RTLD_NEXT, "pwrite64");
}

/* Books the disk, and returns when the write ends; 0 for one that is not delayed. */
static double book(int descriptor, size_t bytes) {
  if (bytes_per_second <= 0 || bytes < PAGE_BYTES || !(fcntl(descriptor, F_GETFL) & O_DIRECT)) return 0;
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  double now = time.tv_sec + time.tv_nsec / 1e9;
  pthread_mutex_lock(&lock);
  double end = free_at = (free_at > now ? free_at : now) + bytes / bytes_per_second;
  pthread_mutex_unlock(&lock);
  return end + LATENCY;
}

static ssize_t finish(ssize_t written, double end) {
  if (end == 0 || written < 0) return written;
  struct timespec time = {(time_t)end, (long)((end - (time_t)end) * 1e9)};
  prctl(PR_SET_TIMERSLACK, TIMER_SLACK_NANOSECONDS);
  while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &time, NULL) == EINTR) continue;
  return written;
}

ssize_t write(int descriptor, const void *source, size_t bytes) {
  double end = book(descriptor, bytes);
  return finish(real_write(descriptor, source, bytes), end);
}

ssize_t pwrite64(int descriptor, const void *source, size_t bytes, off64_t position) {
  double end = book(descriptor, bytes);
  return finish(real_pwrite64(descriptor, source, bytes, position), end);
}
