// Preloaded into a node, it delays every write to the log while the file $SLOW_DISKS/PID exists.
#include <fcntl.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>

extern "C" ssize_t pwritev64(int file, const iovec* chunks, int count, off64_t offset) {
  char marker[4096];
  snprintf(marker, sizeof marker, "%s/%d", getenv("SLOW_DISKS"), getpid());
  if ((fcntl(file, F_GETFL) & O_DSYNC) && access(marker, F_OK) == 0) usleep(150'000);
  return syscall(SYS_pwritev, file, chunks, count, offset, 0);
}

extern "C" ssize_t pwrite64(int file, const void* bytes, size_t size, off64_t offset) {
  iovec chunk = {const_cast<void*>(bytes), size};
  return pwritev64(file, &chunk, 1, offset);
}

extern "C" ssize_t pwrite(int file, const void* bytes, size_t size, off_t offset) {
  return pwrite64(file, bytes, size, offset);
}
