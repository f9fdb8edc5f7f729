// An event loop that looks at a second epoll instance within each iteration, as Valkey 9.2 does.
#include <stdio.h>
#include <sys/epoll.h>

// The guest takes a program that exports this function for a server.
void aeMain(void) {}

int main(void) {
    int outer = epoll_create1(0), inner = epoll_create1(0);
    struct epoll_event event = {.events = EPOLLIN};
    if (epoll_ctl(outer, EPOLL_CTL_ADD, inner, &event) != 0) return 1;

    setlinebuf(stdout);
    for (int iteration = 0; iteration < 3; iteration++) {
        epoll_wait(outer, &event, 1, 10);
        puts("woke");
        epoll_wait(inner, &event, 1, 0);
        puts("served");
    }
    return 0;
}
