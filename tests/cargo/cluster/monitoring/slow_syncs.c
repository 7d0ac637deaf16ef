/* Preloaded into a node, so that its disk is slower than any producer. */

#include <sys/syscall.h>
#include <unistd.h>

int fdatasync(int file) {
    usleep(30000);
    return (int)syscall(SYS_fdatasync, file);
}
