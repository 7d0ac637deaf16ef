/* Preloaded into each node. Counts allocations and comparisons of strings in the file GROWTH_COUNTERS, which all nodes share. */

#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *old, size_t size);

/* In the order of work.rs. */
enum { ALLOCATIONS, ALLOCATED_BYTES, COMPARISONS, COUNTERS };

static uint64_t before_main[COUNTERS];
static uint64_t *counters = before_main;

__attribute__((constructor)) static void map_counters(void) {
    int file = open(getenv("GROWTH_COUNTERS"), O_RDWR);
    void *map = mmap(NULL, sizeof before_main, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (map == MAP_FAILED) abort();
    close(file);
    counters = map;
}

static void add(int counter, uint64_t amount) { __atomic_fetch_add(&counters[counter], amount, __ATOMIC_RELAXED); }

static void count_allocation(size_t size) {
    add(ALLOCATIONS, 1);
    add(ALLOCATED_BYTES, size);
}

void *malloc(size_t size) {
    count_allocation(size);
    return __libc_malloc(size);
}

void *calloc(size_t count, size_t size) {
    count_allocation(count * size);
    return __libc_calloc(count, size);
}

void *realloc(void *old, size_t size) {
    count_allocation(size);
    return __libc_realloc(old, size);
}

int memcmp(const void *one, const void *other, size_t size) {
    const unsigned char *left = one, *right = other;
    add(COMPARISONS, 1);
    for (size_t at = 0; at < size; at++) {
        if (left[at] != right[at]) return left[at] - right[at];
    }
    return 0;
}

int bcmp(const void *one, const void *other, size_t size) { return memcmp(one, other, size); }
