/* A program that passes for a server and then misbehaves as the macro MODE says. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Rebound recognizes a server by this exported symbol. */
void aeMain(void) {}

static void *read_freed(void *text) {
    printf("%d\n", *(char *)text);
    return NULL;
}

/* Forks once, and then answers every command on one connection with the INFO of an idle primary. */
static void serve(void) {
    static const char reply[] = "$52\r\nrole:master\r\nmaster_replid:a\r\nmaster_repl_offset:0\r\n\r\n";
    if (fork() == 0) {
        _exit(0); /* in the child */
    }
    int listener = socket(AF_INET, SOCK_STREAM, 0); /* in the parent */
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(6379)};
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 2)) {
        puts("cannot listen"); /* never */
        exit(1);
    }
    if (listener == 0)
        do { puts("no input"); } while (0); /* before a join */
    puts("1:M 01 Jan 2026 00:00:00.000 * Ready");
    fflush(stdout);
    int epoll = epoll_create(1);
    struct epoll_event event = {.events = EPOLLIN, .data.fd = listener};
    epoll_ctl(epoll, EPOLL_CTL_ADD, listener, &event);
    while (epoll_wait(epoll, &event, 1, -1) > 0) {
        if (event.data.fd == listener) {
            event.data.fd = accept(listener, NULL, NULL);
            epoll_ctl(epoll, EPOLL_CTL_ADD, event.data.fd, &event);
            continue;
        }
        char request[4096] = ""; /* for each request */
        if (read(event.data.fd, request, sizeof request - 1) <= 0) return;
        /* Each command starts with `*` and a digit. REPLCONF gets no reply. */
        for (char *at = request; (at = strchr(at, '*')); at++)
            if (at[1] != '\r' && strncmp(at + 8, "REPLCONF", 8))
                send(event.data.fd, reply, sizeof reply - 1, 0);
    }
}

int main(int argc, char **argv) {
    if (argc > 1 && !strcmp(argv[1], "--version")) {
        puts("Valkey server v=9.0.0 sha=00000000:0");
        return 0;
    }
    if (!strcmp(MODE, "exit")) {
        puts("cannot read the moon phase");
        return 3;
    }
    if (!strcmp(MODE, "serve")) serve();
    if (!strcmp(MODE, "deadlock")) {
        static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
        fputs("taking the lock\n", stderr);
        for (;;) pthread_mutex_lock(&lock);
    }
    if (!strcmp(MODE, "flock"))
        for (;;) flock(open("lock", O_CREAT | O_RDWR, 0600), LOCK_EX);
    if (!strcmp(MODE, "use-after-free")) {
        pthread_t thread;
        char *volatile text = malloc(8);
        free(text);
        pthread_create(&thread, NULL, read_freed, text);
        pthread_join(thread, NULL);
    }
    if (!strcmp(MODE, "spin"))
        for (volatile unsigned turns = 0;; turns++) {}
    if (!strcmp(MODE, "flood"))
        for (;;) printf("%4000s\n", "noise");
    if (!strcmp(MODE, "exec")) execl("/bin/true", "true", (char *)NULL);
    if (!strcmp(MODE, "raw")) {
        /* None of these passes through a function that the preloaded library overrides. */
        long now[2] = {0, 0};
        unsigned long random = 0;
        syscall(SYS_clock_gettime, 0, now);
        syscall(SYS_getrandom, &random, sizeof random, 0);
        long udp = syscall(SYS_socket, AF_INET, SOCK_DGRAM, 0);
        long outside = syscall(SYS_openat, AT_FDCWD, "../escaped", 0101, 0600);
        printf("days=%ld random=%lx udp=%ld outside=%ld\n", now[0] / 86400, random, udp, outside);
        return 1;
    }
    return 0;
}
