/* Preloaded into a node, so that its disk is slower than any producer: a sync takes 30 ms, and it writes back 10 MB a second. */

#define _GNU_SOURCE
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

int fdatasync(int file) {
    usleep(30000);
    return (int)syscall(SYS_fdatasync, file);
}

int msync(void *address, size_t length, int flags) {
    usleep(30000);
    return (int)syscall(SYS_msync, address, length, flags);
}

int sync_file_range(int file, off64_t start, off64_t length, unsigned int flags) {
    if (flags & SYNC_FILE_RANGE_WAIT_AFTER) usleep((useconds_t)(length / 10));
    return (int)syscall(SYS_sync_file_range, file, start, length, flags);
}
