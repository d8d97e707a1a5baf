/*
 * Makes a fast disk a slow one, for a process that loads this with LD_PRELOAD (Linux). Its direct writes share
 * SLOW_DISK_MB megabytes a second, in the order of their arrival. Its syncs, and its positional writes with O_DSYNC,
 * take SLOW_SYNC_MS milliseconds longer. Other I/O is not delayed. See docs/internals/benchmarks.md.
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
static double bytes_per_second, free_at, sync_seconds;
static int (*real_fsync)(int), (*real_fdatasync)(int);
static ssize_t (*real_write)(int, const void *, size_t);
static ssize_t (*real_pwrite64)(int, const void *, size_t, off64_t);

__attribute__((constructor)) static void start(void) {
  const char *megabytes = getenv("SLOW_DISK_MB");
  bytes_per_second = megabytes ? atof(megabytes) * 1e6 : 0;
  const char *milliseconds = getenv("SLOW_SYNC_MS");
  sync_seconds = milliseconds ? atof(milliseconds) / 1e3 : 0;
  real_fsync = dlsym(RTLD_NEXT, "fsync");
  real_fdatasync = dlsym(RTLD_NEXT, "fdatasync");
  real_write = dlsym(RTLD_NEXT, "write");
  real_pwrite64 = dlsym(RTLD_NEXT, "pwrite64");
}

static double seconds(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

/* Books the disk, and returns when the write ends; 0 for one that is not delayed. */
static double book(int descriptor, size_t bytes) {
  if (bytes_per_second <= 0 || bytes < PAGE_BYTES || !(fcntl(descriptor, F_GETFL) & O_DIRECT)) return 0;
  double now = seconds();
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

static ssize_t finish_sync(ssize_t result) {
  return sync_seconds > 0 ? finish(result, seconds() + sync_seconds) : result;
}

int fsync(int descriptor) {
  return finish_sync(real_fsync(descriptor));
}

int fdatasync(int descriptor) {
  return finish_sync(real_fdatasync(descriptor));
}

ssize_t write(int descriptor, const void *source, size_t bytes) {
  double end = book(descriptor, bytes);
  return finish(real_write(descriptor, source, bytes), end);
}

ssize_t pwrite64(int descriptor, const void *source, size_t bytes, off64_t position) {
  double end = book(descriptor, bytes);
  ssize_t written = finish(real_pwrite64(descriptor, source, bytes, position), end);
  return sync_seconds > 0 && (fcntl(descriptor, F_GETFL) & O_DSYNC) ? finish_sync(written) : written;
}

/* Some builds of Node, such as conda-forge's, call it by this name. */
ssize_t pwrite(int descriptor, const void *source, size_t bytes, off_t position) {
  return pwrite64(descriptor, source, bytes, position);
}
