// cloud_disk IMAGE FILE LATENCY_US OPERATIONS_PER_S BYTES_PER_S REFILL_MS SPREAD
//
// Mounts IMAGE on FILE with FUSE, and responds to reads and writes at the pace of a cloud's block storage.
// node_disks.py puts a loop device and ext4 on FILE, so the limits apply below the page cache, to every system call.
// Unless REFILL_MS is 0, the disk gets its budget of bytes at that interval, and spends it at BURST_BYTES_PER_S.
// The latency is log-normal, and does not depend on the load. LATENCY_US is its median, and SPREAD the standard deviation of its
// logarithm: 0 gives a constant latency, and 0.5 a p99 of 3.2 times the median.
// It prints "ready", and exits when FILE is unmounted and closed.
//
// Like such storage, the disk has no volatile cache: writes have the latency, and a flush is free. IMAGE is never synced.
// It uses the kernel's protocol directly, so that one thread serves all requests in flight and needs no libfuse.
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <math.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

// The kernel splits a larger request into several operations.
#define OPERATION_BYTES (256 * 1024)
#define QUEUE_DEPTH 1024
#define SECOND_NS 1000000000LL
#define BURST_BYTES_PER_S 1000000000LL

struct operation {
    uint64_t id, offset;
    uint32_t opcode, size;
    int64_t due_ns;
};

static int fuse, image;
static int64_t latency_ns, operations_per_s, bytes_per_s, refill_ns;
static double spread;
static _Alignas(4096) char buffer[OPERATION_BYTES + 4096];

// A ring, in the order of completion.
static struct operation queue[QUEUE_DEPTH];
static uint64_t head, tail;
// When each limit admits the next operation. An idle disk earns no credit for bursts.
static int64_t operations_free_ns, bytes_free_ns;
// The bytes that the disk admits until the next refill.
static int64_t budget, next_refill_ns;

static int64_t later(int64_t a, int64_t b) { return a > b ? a : b; }

static int64_t now_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * SECOND_NS + now.tv_nsec;
}

static void respond(uint64_t id, int error, void *body, size_t size) {
    struct fuse_out_header header = {.len = sizeof header + size, .error = -error, .unique = id};
    struct iovec parts[] = {{&header, sizeof header}, {body, size}};
    if (writev(fuse, parts, 2) < 0 && errno != ENOENT) err(1, "cannot respond to the kernel");
}

// Returns when a transfer that can begin at `at` ends.
static int64_t transfer(int64_t at, int64_t size) {
    if (!refill_ns) return at + size * SECOND_NS / bytes_per_s;
    for (;; at = later(at, next_refill_ns)) {
        if (at >= next_refill_ns) {
            next_refill_ns = (at / refill_ns + 1) * refill_ns;
            budget = later(1, bytes_per_s * refill_ns / SECOND_NS);
        }
        int64_t part = size < budget ? size : budget;
        budget -= part;
        size -= part;
        at += part * SECOND_NS / BURST_BYTES_PER_S;
        if (!size) return at;
    }
}

// A log-normal factor whose median is 1, by the Box-Muller transform.
static double variation(void) { return exp(spread * sqrt(-2 * log(1 - drand48())) * cos(2 * M_PI * drand48())); }

static void enqueue(const struct fuse_in_header *request, uint64_t offset, uint32_t size) {
    int64_t now = now_ns(), start = later(now, operations_free_ns);
    operations_free_ns = start + SECOND_NS / operations_per_s;
    bytes_free_ns = transfer(later(now, bytes_free_ns), size);
    int64_t due = later(start + latency_ns * variation(), bytes_free_ns);
    queue[tail++ % QUEUE_DEPTH] = (struct operation){request->unique, offset, request->opcode, size, due};
    for (uint64_t at = tail - 1; at > head && queue[(at - 1) % QUEUE_DEPTH].due_ns > due; at--) {
        struct operation overtaking = queue[at % QUEUE_DEPTH];
        queue[at % QUEUE_DEPTH] = queue[(at - 1) % QUEUE_DEPTH];
        queue[(at - 1) % QUEUE_DEPTH] = overtaking;
    }
}

static void complete(const struct operation *operation) {
    if (operation->opcode == FUSE_WRITE) {
        struct fuse_write_out written = {.size = operation->size};
        respond(operation->id, 0, &written, sizeof written);
        return;
    }
    ssize_t size = pread(image, buffer, operation->size, operation->offset);
    if (size < 0) err(1, "cannot read the image");
    respond(operation->id, 0, buffer, size);
}

static void receive(void) {
    if (read(fuse, buffer, sizeof buffer) < 0) {
        if (errno == ENODEV || errno == ECONNABORTED) exit(0);
        if (errno == EINTR || errno == ENOENT) return;
        err(1, "cannot read a request");
    }
    const struct fuse_in_header *request = (void *)buffer;
    switch (request->opcode) {
    case FUSE_INIT: {
        struct fuse_init_out init = {
            .major = FUSE_KERNEL_VERSION,
            .minor = FUSE_KERNEL_MINOR_VERSION,
            .flags = FUSE_ASYNC_DIO | FUSE_BIG_WRITES | FUSE_MAX_PAGES,
            .max_background = QUEUE_DEPTH,
            .congestion_threshold = QUEUE_DEPTH,
            .max_write = OPERATION_BYTES,
            .max_pages = OPERATION_BYTES / getpagesize(),
        };
        respond(request->unique, 0, &init, sizeof init);
        break;
    }
    case FUSE_GETATTR: {
        struct fuse_attr_out attributes = {
            .attr_valid = INT32_MAX,
            .attr = {.ino = FUSE_ROOT_ID, .size = lseek(image, 0, SEEK_END), .mode = S_IFREG | 0600, .nlink = 1},
        };
        respond(request->unique, 0, &attributes, sizeof attributes);
        break;
    }
    case FUSE_OPEN: {
        struct fuse_open_out opened = {.open_flags = FOPEN_DIRECT_IO};
        respond(request->unique, 0, &opened, sizeof opened);
        break;
    }
    case FUSE_READ: {
        const struct fuse_read_in *range = (const void *)(request + 1);
        enqueue(request, range->offset, range->size);
        break;
    }
    case FUSE_WRITE: {
        const struct fuse_write_in *range = (const void *)(request + 1);
        enqueue(request, range->offset, range->size);
        if (pwrite(image, range + 1, range->size, range->offset) != range->size) err(1, "cannot write the image");
        break;
    }
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET:
    case FUSE_INTERRUPT:
        break;
    default:
        // After this response to FUSE_FSYNC, the kernel completes flushes by itself.
        respond(request->unique, ENOSYS, NULL, 0);
    }
}

static void serve(void) {
    for (;;) {
        if (head == tail) {
            receive();
            continue;
        }
        int64_t wait = queue[head % QUEUE_DEPTH].due_ns - now_ns();
        struct timespec timeout = {wait / SECOND_NS, wait % SECOND_NS};
        struct pollfd requests = {.fd = fuse, .events = tail - head < QUEUE_DEPTH ? POLLIN : 0};
        if (wait <= 0) {
            complete(&queue[head++ % QUEUE_DEPTH]);
        } else if (ppoll(&requests, 1, &timeout, NULL) > 0) {
            receive();
        }
    }
}

int main(int count, char **arguments) {
    if (count != 8) errx(2, "usage: cloud_disk IMAGE FILE LATENCY_US OPERATIONS_PER_S BYTES_PER_S REFILL_MS SPREAD");
    latency_ns = atoll(arguments[3]) * 1000;
    operations_per_s = atoll(arguments[4]);
    bytes_per_s = atoll(arguments[5]);
    refill_ns = atoll(arguments[6]) * 1000000;
    spread = atof(arguments[7]);
    srand48(getpid());
    if (operations_per_s < 1 || bytes_per_s < 1) errx(2, "limits must be positive: %s, %s", arguments[4], arguments[5]);
    if ((image = open(arguments[1], O_RDWR)) < 0) err(1, "cannot open %s", arguments[1]);
    if ((fuse = open("/dev/fuse", O_RDWR)) < 0) err(1, "cannot open /dev/fuse");
    char options[128];
    snprintf(options, sizeof options, "fd=%d,rootmode=%o,user_id=%u,group_id=%u,allow_other,max_read=%d", fuse, S_IFREG,
             getuid(), getgid(), OPERATION_BYTES);
    if (mount("cloud_disk", arguments[2], "fuse", MS_NOSUID | MS_NODEV, options)) err(1, "cannot mount %s", arguments[2]);
    // A real disk does not wait for a core.
    if (sched_setscheduler(0, SCHED_FIFO, &(struct sched_param){.sched_priority = 1})) {
        warn("busy cores will add latency: cannot get a real-time priority");
        prctl(PR_SET_TIMERSLACK, 1);
    }
    puts("ready");
    fflush(stdout);
    serve();
}
