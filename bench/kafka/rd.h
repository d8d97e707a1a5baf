/* Stands in for librdkafka's internal headers, which rdkafka_performance.c includes and Debian does not ship. */
#pragma once
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define RD_MIN MIN
#define RD_MAX MAX
#define rd_snprintf snprintf

/* Microseconds. */
typedef int64_t rd_ts_t;

static inline rd_ts_t rd_clock(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (rd_ts_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}
