/* Runs a command under a seccomp filter.
 *
 *     confine PROFILE COMMAND...
 *
 * The profile "docker" refuses what Docker's default profile refuses to a container without added
 * capabilities, as far as Rebound or a language runtime might use it. Each other profile removes one
 * prerequisite. */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

static const struct rule {
    const char *profile;
    unsigned call, error;
    unsigned first_argument; /* Zero matches any. */
} RULES[] = {
    {"docker", SYS_personality, EPERM, 0},    {"docker", SYS_clone3, ENOSYS, 0},
    {"docker", SYS_unshare, EPERM, 0},        {"docker", SYS_setns, EPERM, 0},
    {"docker", SYS_mount, EPERM, 0},          {"docker", SYS_kcmp, EPERM, 0},
    {"docker", SYS_pidfd_getfd, EPERM, 0},    {"docker", SYS_userfaultfd, EPERM, 0},
    {"docker", SYS_io_uring_setup, EPERM, 0}, {"docker", SYS_perf_event_open, EPERM, 0},
    {"docker", SYS_get_mempolicy, EPERM, 0},  {"docker", SYS_mbind, EPERM, 0},
    {"no-pidfd", SYS_pidfd_open, ENOSYS, 0},  {"no-ptrace", SYS_ptrace, EPERM, 0},
    {"no-memory-map", SYS_prctl, EPERM, PR_SET_MM},
    {"no-counter-trap", SYS_prctl, EINVAL, PR_GET_TSC},
    {"no-seccomp", SYS_prctl, EINVAL, PR_GET_SECCOMP},
};

static int install(const struct rule *rule) {
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ, rule->call, 0, 3),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args)),
        BPF_JUMP(BPF_JMP | BPF_JEQ, rule->first_argument, 0, rule->first_argument != 0),
        BPF_STMT(BPF_RET, SECCOMP_RET_ERRNO | rule->error),
        BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog program = {sizeof code / sizeof *code, code};
    return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program);
}

int main(int argc, char **argv) {
    int installed = 0;
    for (size_t i = 0; argc > 2 && i < sizeof RULES / sizeof *RULES; i++) {
        if (strcmp(RULES[i].profile, argv[1]) != 0) continue;
        if (install(&RULES[i])) {
            perror("confine");
            return 125;
        }
        installed++;
    }
    if (!installed) {
        fputs("usage: confine PROFILE COMMAND...\n", stderr);
        return 125;
    }
    execvp(argv[2], argv + 2);
    perror(argv[2]);
    return 127;
}
