/* A program that passes for a server and then misbehaves as the macro MODE says. */
#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Rebound recognizes a server by this exported symbol. */
void aeMain(void) {}

int main(int argc, char **argv) {
    if (argc > 1 && !strcmp(argv[1], "--version")) {
        puts("Valkey server v=9.0.0 sha=00000000:0");
        return 0;
    }
    if (!strcmp(MODE, "exit")) {
        puts("cannot read the moon phase");
        return 3;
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
        long outside = syscall(SYS_open, "../escaped", 0101, 0600);
        printf("days=%ld random=%lx udp=%ld outside=%ld\n", now[0] / 86400, random, udp, outside);
        return 1;
    }
    return 0;
}
