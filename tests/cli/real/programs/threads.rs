//! Threads other than the first of their process, for which the tracer waits alone.

use crate::support::program::Lab;

/// The second thread computes, spins until the first has slept, and then ends as its argument says.
const SOURCE: &str = r#"
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
volatile int is_awake;
void *work(void *end) {
    for (volatile long count = 0; count < 50000000; count++) {}
    while (!is_awake) {}
    puts("spun");
    fflush(stdout);
    if (!strcmp(end, "exec")) execlp("sh", "sh", "-c", "exit 7", NULL);
    if (!strcmp(end, "fault")) *(volatile int *)8 = 0;
    exit(5);
}
int main(int count, char **arguments) {
    pthread_t thread;
    pthread_create(&thread, 0, work, arguments[1]);
    sleep(1);
    is_awake = 1;
    pause();
}"#;

#[test]
fn a_second_thread_can_spin_after_a_computation_and_then_end_its_process() {
    let lab = Lab::empty();
    lab.write("ends.c", SOURCE);
    lab.write(
        "ends.sh",
        "for end in exit exec fault; do ./ends $end; echo $?; done",
    );

    let ended = lab.shell(
        "cc -pthread -o ends ends.c &&
         rebound test --on-request --transparent --version 9.1 -- sh ends.sh",
    );

    assert_eq!(
        ended.stdout, "spun\n5\nspun\n7\nspun\n139\n",
        "{}",
        ended.stderr
    );
}
