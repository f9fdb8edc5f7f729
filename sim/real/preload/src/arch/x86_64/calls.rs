//! The numbers of system calls on x86-64, and the routine that makes them.

#![allow(dead_code, reason = "the guest and the simulator each use a subset")]

core::arch::global_asm!(
    ".globl rebound_syscall, rebound_syscall_return",
    ".hidden rebound_syscall, rebound_syscall_return",
    "rebound_syscall:",
    ".cfi_startproc",
    "mov rax, rdi",
    "mov rdi, [rsi]",
    "mov rdx, [rsi + 16]",
    "mov r10, [rsi + 24]",
    "mov r8, [rsi + 32]",
    "mov r9, [rsi + 40]",
    "mov rsi, [rsi + 8]",
    "syscall",
    "rebound_syscall_return:",
    "ret",
    ".cfi_endproc",
);

// arch/x86/entry/syscalls/syscall_64.tbl
constants! { u64:
    READ = 0, WRITE = 1, OPEN = 2, CLOSE = 3, STAT = 4, FSTAT = 5, LSTAT = 6, LSEEK = 8, MMAP = 9,
    MPROTECT = 10, MUNMAP = 11, BRK = 12, RT_SIGACTION = 13, RT_SIGPROCMASK = 14, RT_SIGRETURN = 15,
    IOCTL = 16, PREAD64 = 17, WRITEV = 20, ACCESS = 21, MREMAP = 25, MINCORE = 27, MADVISE = 28,
    DUP = 32, GETPID = 39, SOCKET = 41, CONNECT = 42, SENDTO = 44, RECVFROM = 45, GETSOCKNAME = 51,
    GETPEERNAME = 52, SETSOCKOPT = 54, GETSOCKOPT = 55, CLONE = 56, EXECVE = 59, EXIT = 60,
    WAIT4 = 61, FCNTL = 72, FLOCK = 73, FSYNC = 74, FDATASYNC = 75, TRUNCATE = 76, FTRUNCATE = 77,
    CHDIR = 80, RENAME = 82, MKDIR = 83, RMDIR = 84, LINK = 86, UNLINK = 87, READLINK = 89,
    CHMOD = 90, FCHMOD = 91, UMASK = 95, GETTIMEOFDAY = 96, GETRLIMIT = 97, PTRACE = 101,
    GETUID = 102, GETGID = 104, GETEUID = 107, GETEGID = 108, SETPGID = 109, GETPPID = 110,
    SIGALTSTACK = 131, PERSONALITY = 135, STATFS = 137, PRCTL = 157, ARCH_PRCTL = 158,
    SETRLIMIT = 160, GETTID = 186, TKILL = 200, TIME = 201, FUTEX = 202, GETDENTS64 = 217,
    SET_TID_ADDRESS = 218, FADVISE64 = 221, CLOCK_GETTIME = 228, EXIT_GROUP = 231, EPOLL_WAIT = 232,
    EPOLL_CTL = 233, OPENAT = 257, MKDIRAT = 258, NEWFSTATAT = 262, UNLINKAT = 263, RENAMEAT = 264,
    LINKAT = 265, SYMLINKAT = 266, READLINKAT = 267, FCHMODAT = 268, FACCESSAT = 269,
    SET_ROBUST_LIST = 273, SYNC_FILE_RANGE = 277, EPOLL_PWAIT = 281, ACCEPT4 = 288, DUP3 = 292,
    SECCOMP = 317, MEMBARRIER = 324, STATX = 332, RSEQ = 334, IO_URING_SETUP = 425, CLONE3 = 435,
    CLOSE_RANGE = 436, FACCESSAT2 = 439,
}
