/* Prints what an Arm processor reveals without a system call. */
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/auxv.h>
#include <unistd.h>

/* The guest takes a program that exports this function for a server. */
void aeMain(void) {}

static double counter_seconds(void) {
    unsigned long ticks, frequency;
    asm volatile("mrs %0, cntvct_el0; mrs %1, cntfrq_el0" : "=r"(ticks), "=r"(frequency));
    return (double)ticks / frequency;
}

static void *time_a_sleep(void *unused) {
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, NULL);
    double start = counter_seconds();
    sleep(1000);
    printf("slept %.0f\n", counter_seconds() - start);
    return unused;
}

static unsigned long sign(unsigned long address) {
    register unsigned long pointer asm("x17") = address;
    asm volatile("hint 8" /* pacia1716 */ : "+r"(pointer));
    return pointer;
}

/* Takes long enough to be probed. If it counted as a spin, the sleep would end first. */
static void count_exclusively(void) {
    static long count;
    for (long value = 0, failed; value < 30000000;) {
        asm volatile("1: ldxr %0, %2; add %0, %0, 1; stxr %w1, %0, %2; cbnz %w1, 1b"
                     : "=&r"(value), "=&r"(failed), "+Q"(count));
    }
    puts("counted");
}

static void on_fault(int number) {
    printf("signal %d, counter %d\n", number, counter_seconds() > 1000);
    _exit(0);
}

int main(void) {
    setvbuf(stdout, NULL, _IONBF, 0);
    signal(SIGSEGV, on_fault);
    printf("features %lx %lx\n", getauxval(AT_HWCAP) & (HWCAP_CPUID | HWCAP_SVE), getauxval(AT_HWCAP2));
    printf("signed %lx\n", sign(0x1000));

    pthread_t thread;
    pthread_create(&thread, NULL, time_a_sleep, NULL);
    sleep(1);
    count_exclusively();
    pthread_join(thread, NULL);
    return *(volatile int *)8;
}
