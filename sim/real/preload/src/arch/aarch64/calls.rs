//! The numbers of system calls on Arm64, and the routine that makes them.

#![allow(dead_code, reason = "the guest and the simulator each use a subset")]

core::arch::global_asm!(
    ".globl rebound_syscall, rebound_syscall_return",
    ".hidden rebound_syscall, rebound_syscall_return",
    ".balign 4",
    "rebound_syscall:",
    ".cfi_startproc",
    // `bti c`, for a Rebound that is built with branch protection.
    "hint 34",
    "mov x8, x0",
    "ldp x4, x5, [x1, 32]",
    "ldp x2, x3, [x1, 16]",
    "ldp x0, x1, [x1]",
    "svc 0",
    "rebound_syscall_return:",
    "ret",
    ".cfi_endproc",
);

// include/uapi/asm-generic/unistd.h
constants! { u64:
    EPOLL_CTL = 21, EPOLL_PWAIT = 22, DUP = 23, DUP3 = 24, FCNTL = 25, IOCTL = 29, FLOCK = 32,
    MKDIRAT = 34, UNLINKAT = 35, SYMLINKAT = 36, LINKAT = 37, RENAMEAT = 38, STATFS = 43,
    TRUNCATE = 45, FTRUNCATE = 46, FACCESSAT = 48, CHDIR = 49, FCHMOD = 52, FCHMODAT = 53,
    OPENAT = 56, CLOSE = 57, GETDENTS64 = 61, LSEEK = 62, READ = 63, WRITE = 64, WRITEV = 66,
    PREAD64 = 67, READLINKAT = 78, NEWFSTATAT = 79, FSTAT = 80, FSYNC = 82, FDATASYNC = 83,
    SYNC_FILE_RANGE = 84, PERSONALITY = 92, EXIT = 93, EXIT_GROUP = 94, SET_TID_ADDRESS = 96,
    FUTEX = 98, SET_ROBUST_LIST = 99, CLOCK_GETTIME = 113, PTRACE = 117, TKILL = 130,
    SIGALTSTACK = 132, RT_SIGACTION = 134, RT_SIGPROCMASK = 135, RT_SIGRETURN = 139, SETPGID = 154,
    GETRLIMIT = 163, SETRLIMIT = 164, UMASK = 166, PRCTL = 167, GETTIMEOFDAY = 169, GETPID = 172,
    GETPPID = 173, GETUID = 174, GETEUID = 175, GETGID = 176, GETEGID = 177, GETTID = 178,
    SOCKET = 198, CONNECT = 203, GETSOCKNAME = 204, GETPEERNAME = 205, SENDTO = 206, RECVFROM = 207,
    SETSOCKOPT = 208, GETSOCKOPT = 209, BRK = 214, MUNMAP = 215, MREMAP = 216, CLONE = 220,
    EXECVE = 221, MMAP = 222, FADVISE64 = 223, MPROTECT = 226, MINCORE = 232, MADVISE = 233,
    ACCEPT4 = 242, WAIT4 = 260, SECCOMP = 277, MEMBARRIER = 283, STATX = 291, RSEQ = 293,
    IO_URING_SETUP = 425, CLONE3 = 435, CLOSE_RANGE = 436, FACCESSAT2 = 439,
}

// Arm64 lacks these calls. They get unassigned numbers, so the rules for them never match.
constants! { u64:
    OPEN = 900, STAT = 901, LSTAT = 902, ACCESS = 903, RENAME = 904, MKDIR = 905, RMDIR = 906,
    LINK = 907, UNLINK = 908, READLINK = 909, CHMOD = 910, ARCH_PRCTL = 911, TIME = 912,
    EPOLL_WAIT = 913,
}
