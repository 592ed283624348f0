/*
 * With LD_PRELOAD, imitates a volume of VOLUME_IOPS under one process, or only counts if that is 0.
 * Each write to the data file and each flush of it is one operation. Reads cost nothing.
 * The file VOLUME_COUNTS holds the writes, their bytes and the flushes so far, as three doubles.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

static struct { double writes, bytes, flushes; } *counts;
static double iops, paid;

__attribute__((constructor)) static void start(void) {
  int file = open(getenv("VOLUME_COUNTS"), O_RDWR | O_CREAT | O_TRUNC, 0600);
  if (ftruncate(file, sizeof *counts) != 0) abort();
  counts = mmap(NULL, sizeof *counts, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  iops = atof(getenv("VOLUME_IOPS"));
}

static int is_data(int file) {
  char link[32], path[4096] = "";
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  return readlink(link, path, sizeof path - 1) > 0 && strstr(path, "/coterie.mdb") != NULL;
}

static double now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

/* A flush waits for all writes since the last one. The time of the real disk counts towards that. */
static void flushed(double begun) {
  double operations = counts->writes + ++counts->flushes;
  double left = iops > 0 ? begun + (operations - paid) / iops - now() : 0;
  if (left > 0) usleep(1e6 * left);
  paid = operations;
}

static ssize_t written(int file, double begun, ssize_t bytes) {
  if (bytes <= 0 || !is_data(file)) return bytes;
  counts->writes += 1;
  counts->bytes += (bytes + 4095) / 4096 * 4096;
  if (fcntl(file, F_GETFL) & O_DSYNC) flushed(begun);
  return bytes;
}

ssize_t pwrite64(int file, const void *from, size_t bytes, off64_t at) {
  double begun = now();
  return written(file, begun, syscall(SYS_pwrite64, file, from, bytes, at));
}

ssize_t writev(int file, const struct iovec *parts, int count) {
  double begun = now();
  return written(file, begun, syscall(SYS_writev, file, parts, count));
}

int fdatasync(int file) {
  double begun = now();
  int result = syscall(SYS_fdatasync, file);
  if (result == 0 && is_data(file)) flushed(begun);
  return result;
}
