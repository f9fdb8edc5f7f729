/* Prints how the kernel answers calls on sockets, pipes, epoll instances, clocks and files. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* Rebound recognizes a server by this exported symbol. */
void aeMain(void) {}

#define SHOW(call) show(__func__, #call, (long)(call))

static void show(const char *group, const char *call, long result) {
    printf("%s: %s = %ld, errno %d\n", group, call, result, result < 0 ? errno : 0);
}

static char buffer[200000];
static struct sockaddr_in address;
static int listener, near, far;

/* Lets the segments in flight arrive. */
static void settle(void) { usleep(20000); }

static void listen_with_backlog(int backlog) {
    socklen_t size = sizeof address;
    address = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    listener = socket(AF_INET, SOCK_STREAM, 0);
    bind(listener, (struct sockaddr *)&address, size);
    listen(listener, backlog);
    getsockname(listener, (struct sockaddr *)&address, &size);
}

static int dial(int fd) { return connect(fd, (struct sockaddr *)&address, sizeof address); }

static void connect_pair(void) {
    near = socket(AF_INET, SOCK_STREAM, 0);
    dial(near);
    far = accept(listener, NULL, NULL);
}

static int watch(int epoll, int operation, int fd) {
    struct epoll_event wanted = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP};
    return epoll_ctl(epoll, operation, fd, &wanted);
}

static long events(int fd) {
    struct epoll_event found = {0};
    int epoll = epoll_create(1);
    settle();
    watch(epoll, EPOLL_CTL_ADD, fd);
    epoll_wait(epoll, &found, 1, 0);
    close(epoll);
    return found.events;
}

static long option(int fd, int level, int name) {
    int value = -1;
    socklen_t size = sizeof value;
    return getsockopt(fd, level, name, &value, &size) < 0 ? -1 : value;
}

static void orderly_close(void) {
    connect_pair();
    SHOW(events(near));
    SHOW(write(far, "abc", 3));
    close(far);
    SHOW(events(near));
    SHOW(read(near, buffer, 9));
    SHOW(read(near, buffer, 9));
    SHOW(write(near, "x", 1));
    SHOW(events(near));
    SHOW(write(near, "x", 1));
    SHOW(events(near));
}

static void reset_pair(void) {
    connect_pair();
    SHOW(write(near, "unread", 6));
    settle();
    close(far);
    SHOW(events(near));
}

static void errors_are_reported_once(void) {
    reset_pair();
    SHOW(read(near, buffer, 9));
    SHOW(option(near, SOL_SOCKET, SO_ERROR));
    SHOW(read(near, buffer, 9));
    SHOW(write(near, "x", 1));
    SHOW(events(near));
    reset_pair();
    SHOW(write(near, "x", 1));
    SHOW(write(near, "x", 1));
    reset_pair();
    SHOW(option(near, SOL_SOCKET, SO_ERROR));
    SHOW(option(near, SOL_SOCKET, SO_ERROR));
}

static void flags_and_options(void) {
    int on = 1;
    struct timeval timeout = {.tv_usec = 10000};
    connect_pair();
    SHOW(recv(near, buffer, 9, MSG_DONTWAIT));
    SHOW(send(far, "abc", 3, MSG_DONTWAIT));
    SHOW(recv(near, buffer, 9, MSG_PEEK));
    SHOW(syscall(SYS_read, near, NULL, 9));
    SHOW(recv(near, buffer, 9, 0));
    setsockopt(near, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    SHOW(recv(near, buffer, 9, 0));
    SHOW(option(near, IPPROTO_TCP, TCP_NODELAY));
    setsockopt(near, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    SHOW(option(near, IPPROTO_TCP, TCP_NODELAY));
    setsockopt(near, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    SHOW(option(near, SOL_SOCKET, SO_KEEPALIVE));
}

static void half_close(void) {
    connect_pair();
    SHOW(shutdown(near, SHUT_WR));
    SHOW(events(far));
    SHOW(read(far, buffer, 9));
    SHOW(write(far, "ab", 2));
    SHOW(write(far, "c", 1));
    SHOW(events(near));
    SHOW(read(near, buffer, 9));
    SHOW(write(near, "x", 1));
    SHOW(shutdown(far, SHUT_RDWR));
    SHOW(events(near));
}

static void interest_list(void) {
    struct epoll_event found;
    int epoll = epoll_create(1);
    connect_pair();
    SHOW(watch(epoll, EPOLL_CTL_ADD, near));
    SHOW(watch(epoll, EPOLL_CTL_ADD, near));
    SHOW(epoll_wait(epoll, &found, 1, 0));
    SHOW(watch(epoll, EPOLL_CTL_MOD, near));
    SHOW(watch(epoll, EPOLL_CTL_DEL, near));
    SHOW(watch(epoll, EPOLL_CTL_MOD, near));
    SHOW(watch(epoll, EPOLL_CTL_DEL, near));
}

static void pipes(void) {
    int ends[2], status = pipe(ends);
    SHOW(events(ends[0]));
    if (fork() == 0) _exit(write(ends[1], buffer, sizeof buffer) == sizeof buffer ? 7 : 8);
    close(ends[1]);
    long total = 0, count;
    while ((count = read(ends[0], buffer, sizeof buffer)) > 0) total += count;
    SHOW(total);
    waitpid(-1, &status, 0);
    SHOW(WEXITSTATUS(status));
    SHOW(events(ends[0]));
    SHOW(pipe(ends));
    close(ends[0]);
    SHOW(events(ends[1]));
    SHOW(write(ends[1], "x", 1));
}

static void backlog_and_refusal(void) {
    struct pollfd attempts[6];
    listen_with_backlog(2);
    for (int index = 0; index < 6; index++) {
        int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
        attempts[index] = (struct pollfd){.fd = fd, .events = POLLOUT};
        SHOW(dial(fd));
        settle();
    }
    SHOW(poll(attempts, 6, 0));
    close(listener);
    SHOW(events(attempts[0].fd));
    SHOW(dial(socket(AF_INET, SOCK_STREAM, 0)));
}

static long milliseconds(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void clocks(void) {
    long used = milliseconds(CLOCK_THREAD_CPUTIME_ID), began = milliseconds(CLOCK_MONOTONIC);
    usleep(200000);
    SHOW(milliseconds(CLOCK_THREAD_CPUTIME_ID) - used >= 200);
    SHOW(milliseconds(CLOCK_MONOTONIC) - began >= 200);
}

static void files(void) {
    int fd = open("file", O_WRONLY | O_CREAT | O_TRUNC, 0600);
    SHOW(write(fd, "abc", 3));
    SHOW(fsync(fd));
    SHOW(ftruncate(fd, 1));
    close(fd);
    SHOW(fsync(fd));
    SHOW(fsync(near));
    SHOW(rename("file", "other"));
    SHOW(unlink("file"));
    SHOW(unlink("other"));
    SHOW(syscall(SYS_openat, AT_FDCWD, NULL, O_RDONLY));
    SHOW(syscall(SYS_unlinkat, AT_FDCWD, 1, 0));
}

static void addresses(void) {
    struct sockaddr_in own, seen;
    socklen_t size = sizeof own;
    listen_with_backlog(8);
    connect_pair();
    getsockname(near, (struct sockaddr *)&own, &size);
    getpeername(far, (struct sockaddr *)&seen, &size);
    SHOW(memcmp(&own, &seen, sizeof own));
    SHOW(ntohl(own.sin_addr.s_addr));
    SHOW(bind(socket(AF_INET, SOCK_STREAM, 0), (struct sockaddr *)&address, sizeof address));
    SHOW(listen(near, 1));
}

static void vectors_and_messages(void) {
    struct iovec parts[] = {{buffer, 2}, {buffer + 8, 3}};
    struct msghdr message = {.msg_iov = parts, .msg_iovlen = 2};
    connect_pair();
    SHOW(sendmsg(near, &message, 0));
    SHOW(writev(near, parts, 1));
    settle();
    SHOW(readv(far, parts, 2));
    SHOW(recvmsg(far, &message, 0));
}

static void edges_and_counters(void) {
    struct epoll_event event = {.events = EPOLLIN | EPOLLET};
    int counter = eventfd(3, EFD_NONBLOCK), epoll = epoll_create(1);
    fd_set readers;
    epoll_ctl(epoll, EPOLL_CTL_ADD, counter, &event);
    SHOW(epoll_wait(epoll, &event, 1, 0));
    SHOW(epoll_wait(epoll, &event, 1, 0));
    FD_ZERO(&readers);
    FD_SET(counter, &readers);
    SHOW(select(counter + 1, &readers, NULL, NULL, NULL));
    SHOW(read(counter, buffer, 4));
    SHOW(read(counter, buffer, 8));
    SHOW(read(counter, buffer, 8));
}

static volatile int phase;

static void *answer(void *result) {
    while (phase == 0) {}
    phase = 2;
    return result;
}

static void futexes_and_spinning(void) {
    struct timespec moment = {.tv_nsec = 1000};
    pthread_t thread;
    void *result;
    SHOW(syscall(SYS_futex, &phase, FUTEX_WAIT, 1, &moment));
    SHOW(syscall(SYS_futex, &phase, FUTEX_WAIT, 0, &moment));
    pthread_create(&thread, NULL, answer, buffer);
    settle();
    phase = 1;
    while (phase == 1) {}
    SHOW(pthread_join(thread, &result));
    SHOW(result == buffer);
}

static void limits(void) {
    struct rlimit limit = {.rlim_cur = 201, .rlim_max = 200};
    SHOW(setrlimit(RLIMIT_NOFILE, &limit));
    limit.rlim_cur = 199;
    SHOW(setrlimit(RLIMIT_NOFILE, &limit));
    SHOW(sysconf(_SC_OPEN_MAX));
}

int main(void) {
    signal(SIGPIPE, SIG_IGN);
    setvbuf(stdout, NULL, _IONBF, 0);
    listen_with_backlog(8);
    orderly_close();
    errors_are_reported_once();
    flags_and_options();
    half_close();
    interest_list();
    pipes();
    backlog_and_refusal();
    clocks();
    files();
    addresses();
    vectors_and_messages();
    edges_and_counters();
    futexes_and_spinning();
    limits();
    puts("done");
    return 0;
}
