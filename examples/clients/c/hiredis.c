/* hiredis in a failover of `rebound serve`. It supports neither clusters nor Sentinel, and the
 * application must connect again by itself. */
#include <hiredis/hiredis.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum outcome { SERVED, READONLY, DISCONNECTED, UNREACHABLE, OTHER, OUTCOMES };
static const char *const CODES[OUTCOMES] = {"", "READONLY", "DISCONNECTED", "UNREACHABLE", "OTHER"};

static const char *setting(const char *name) {
    const char *value = getenv(name);
    if (!value) {
        fprintf(stderr, "%s is not set: expected to be started by `rebound serve`\n", name);
        exit(EXIT_FAILURE);
    }
    return value;
}

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

/* Waits until the next command is due, and returns that time. Short delays are made up for. */
static double wait_after(double due) {
    const double interval = 0.01, time = now();
    due = (time - due < 10 * interval ? due : time) + interval;
    if (due > time) nanosleep(&(struct timespec){.tv_nsec = (due - time) * 1e9}, NULL);
    return due;
}

static enum outcome issue(redisContext **connection, const char *command, int key) {
    if (!*connection || (*connection)->err) {
        redisFree(*connection);
        *connection = redisConnect(setting("REBOUND_HOST"), atoi(setting("REBOUND_PORT")));
        if (!*connection || (*connection)->err) return UNREACHABLE;
        freeReplyObject(redisCommand(*connection, "CLIENT SETNAME hiredis"));
    }
    redisReply *reply = redisCommand(*connection, command, key);
    if (!reply) return DISCONNECTED;
    enum outcome outcome = SERVED;
    if (reply->type == REDIS_REPLY_ERROR) outcome = strstr(reply->str, "READONLY") ? READONLY : OTHER;
    freeReplyObject(reply);
    return outcome;
}

static void print(const int counts[OUTCOMES], double outage) {
    const char *separator = "";
    printf("{\"served\": %d, \"errors\": {", counts[SERVED]);
    for (int error = SERVED + 1; error < OUTCOMES; error++) {
        if (!counts[error]) continue;
        printf("%s\"%s\": %d", separator, CODES[error], counts[error]);
        separator = ", ";
    }
    printf("}, \"outage_ms\": %.0f}\n", outage * 1000);
}

int main(void) {
    const char *const commands[] = {"SET key:%d value", "GET key:%d"};
    const double end = now() + atof(setting("REBOUND_SECONDS"));
    double due = now();
    redisContext *connection = NULL;
    int counts[OUTCOMES] = {0};
    /* An outage lasts from the issue of a command until one of the same kind is served. */
    double waiting_since[2] = {0}, outage = 0;

    for (int number = 0; now() < end; number++) {
        double *since = &waiting_since[number % 2];
        if (!*since) *since = now();
        enum outcome outcome = issue(&connection, commands[number % 2], number / 2);
        counts[outcome]++;
        if (now() - *since > outage) outage = now() - *since;
        if (outcome == SERVED) *since = 0;
        due = wait_after(due);
    }
    redisFree(connection);
    print(counts, outage);
}
