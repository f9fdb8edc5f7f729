/* hiredis in a failover of `rebound serve`. It supports neither clusters nor Sentinel, and the
 * application must connect again by itself. */
#include <err.h>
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

static enum outcome issue(redisContext **connection, int writes, const char *key) {
    if (!*connection || (*connection)->err) {
        redisFree(*connection);
        *connection = redisConnect(setting("REBOUND_HOST"), atoi(setting("REBOUND_PORT")));
        if (!*connection || (*connection)->err) return UNREACHABLE;
        freeReplyObject(redisCommand(*connection, "CLIENT SETNAME hiredis"));
    }
    redisReply *reply = redisCommand(*connection, writes ? "SET %s %s" : "GET %s", key, key);
    if (!reply) return DISCONNECTED;
    enum outcome outcome = SERVED;
    if (reply->type == REDIS_REPLY_ERROR) outcome = strstr(reply->str, "READONLY") ? READONLY : OTHER;
    else if (reply->type != REDIS_REPLY_NIL && (!reply->str || strcmp(reply->str, writes ? "OK" : key)))
        errx(EXIT_FAILURE, "%s got the reply to another command", key);
    freeReplyObject(reply);
    return outcome;
}

int main(void) {
    const double end = now() + atof(setting("REBOUND_SECONDS"));
    double due = now();
    redisContext *connection = NULL;
    FILE *calls = fopen(getenv("REBOUND_CALLS") ? getenv("REBOUND_CALLS") : "/dev/null", "a");
    if (!calls) err(EXIT_FAILURE, "REBOUND_CALLS");
    setlinebuf(calls);

    for (int number = 0; now() < end; number++) {
        const int writes = number % 2 == 0;
        char key[32];
        snprintf(key, sizeof key, "key:%d", number / 2);
        fprintf(calls, "{\"call\": %d, \"kind\": \"%s\", \"key\": \"%s\"}\n", number, writes ? "write" : "read", key);
        enum outcome outcome = issue(&connection, writes, key);
        if (outcome == SERVED) fprintf(calls, "{\"call\": %d, \"ok\": true}\n", number);
        else fprintf(calls, "{\"call\": %d, \"error\": \"%s\"}\n", number, CODES[outcome]);
        due = wait_after(due);
    }
    redisFree(connection);
}
