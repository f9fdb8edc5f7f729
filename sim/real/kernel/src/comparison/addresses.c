/* Prints an address from each region of a process, and checks what the loader must set up. */
#define _GNU_SOURCE
#include <assert.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/utsname.h>
#include <unistd.h>

/* The guest takes a program that exports this function for a server. */
void aeMain(void) {}

static __thread int thread_local_value = 7;
static char zeros[10000];

static void *print_thread(void *unused) {
    assert(thread_local_value == 7);
    printf("stack %p, thread-local %p, heap %p\n", (void *)&unused, (void *)&thread_local_value, malloc(8));
    return NULL;
}

static void *allocate(size_t bytes) { return mmap(NULL, bytes, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0); }

int main(int argc, char **argv) {
    for (size_t i = 0; i < sizeof zeros; i++) assert(zeros[i] == 0);
    volatile char deep_frame[7 << 20];
    deep_frame[0] = 1;
    assert(deep_frame[0] && sbrk(4096) != (void *)-1);
    struct utsname system;
    assert(uname(&system) == 0 && strcmp((char *)getauxval(AT_PLATFORM), system.machine) == 0);
    /* The test varies the size of this file, as machines vary that of the loader's cache. */
    int file = open("cache", O_RDONLY);
    assert(mmap(NULL, lseek(file, 0, SEEK_END), PROT_READ, MAP_PRIVATE, file, 0) != MAP_FAILED);

    printf("code %p, libc %p, arguments %p\n", (void *)main, (void *)stdout, (void *)argv[0]);
    printf("small %p, large %p\n", allocate(8192), allocate(4 << 20));
    printf("moved %p\n", mremap(allocate(4096), 4096, 1 << 20, MREMAP_MAYMOVE));
    print_thread(NULL);
    pthread_t thread;
    assert(pthread_create(&thread, NULL, print_thread, NULL) == 0 && pthread_join(thread, NULL) == 0);
    /* A server cannot execute a program. */
    if (argc == 1 && strcmp(argv[0], "server") != 0) {
        fflush(stdout);
        return execl("/proc/self/exe", argv[0], "again", NULL);
    }
    puts("done");
}
