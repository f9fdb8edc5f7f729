/* A module whose command `threaded.answer` blocks its client until another thread has run. */
#include <pthread.h>
#include <stddef.h>
#include <time.h>

typedef int Command(void *context, void **arguments, int count);

static void (*SetModuleAttribs)(void *, const char *, int, int);
static int (*CreateCommand)(void *, const char *, Command *, const char *, int, int, int);
static void *(*BlockClient)(void *, Command *, Command *, void *, long long);
static int (*UnblockClient)(void *, void *);
static int (*ReplyWithSimpleString)(void *, const char *);

static int reply(void *context, void **arguments, int count) {
    return ReplyWithSimpleString(context, "from a thread");
}

static void *work(void *client) {
    UnblockClient(client, NULL);
    return NULL;
}

static int answer(void *context, void **arguments, int count) {
    pthread_t thread;
    pthread_create(&thread, NULL, work, BlockClient(context, reply, NULL, NULL, 0));
    return pthread_detach(thread);
}

static int loop(void *context, void **arguments, int count) {
    /* With an argument, the loop reads the clock, as a loop of commands does. */
    while (count > 1) clock_gettime(CLOCK_MONOTONIC, &(struct timespec){0});
    for (;;) {}
    return 0;
}

/* A context begins with the function that looks up the others, so no header is needed. */
int RedisModule_OnLoad(int (**context)(const char *, void *)) {
#define IMPORT(name) (*context)("RedisModule_" #name, &name)
    IMPORT(SetModuleAttribs);
    IMPORT(CreateCommand);
    IMPORT(BlockClient);
    IMPORT(UnblockClient);
    IMPORT(ReplyWithSimpleString);
    SetModuleAttribs(context, "threaded", 1, 1);
    CreateCommand(context, "threaded.loop", loop, "readonly", 0, 0, 0);
    return CreateCommand(context, "threaded.answer", answer, "readonly", 0, 0, 0);
}
