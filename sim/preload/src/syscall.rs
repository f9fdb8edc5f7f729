//! Raw Linux system calls on x86-64.
//!
//! The guest cannot link to libc, and its seccomp filter lets only one `syscall` instruction
//! through: the one below.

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

unsafe extern "C" {
    fn rebound_syscall(number: u64, arguments: &Arguments) -> i64;
    fn rebound_syscall_return();
}

/// The six argument registers of a system call.
pub(crate) type Arguments = [u64; 6];

/// Pads `given` with zeros.
pub(crate) fn arguments<const N: usize>(given: [u64; N]) -> Arguments {
    let mut all = [0; 6];
    all[..N].copy_from_slice(&given);
    all
}

/// Makes a real system call. Returns its result or a negated `errno`.
///
/// # Safety
/// The arguments must be valid for the call, and the call must not invalidate memory in use.
pub(crate) unsafe fn syscall<const N: usize>(number: u64, given: [u64; N]) -> i64 {
    // SAFETY: The routine follows the C calling convention; the caller vouches for the call.
    unsafe { rebound_syscall(number, &arguments(given)) }
}

/// Returns the instruction pointer that seccomp sees for a call made by [`syscall`].
pub(crate) fn trusted_address() -> u64 {
    rebound_syscall_return as *const () as u64
}

macro_rules! constants {
    ($type:ty: $($name:ident = $value:expr),* $(,)?) => {
        $(pub(crate) const $name: $type = $value;)*
    };
}

// arch/x86/entry/syscalls/syscall_64.tbl
constants! { u64:
    READ = 0, WRITE = 1, OPEN = 2, CLOSE = 3, STAT = 4, FSTAT = 5, LSTAT = 6, LSEEK = 8, MMAP = 9,
    MPROTECT = 10, MUNMAP = 11, BRK = 12, RT_SIGACTION = 13, RT_SIGPROCMASK = 14,
    RT_SIGRETURN = 15, IOCTL = 16, PREAD64 = 17, WRITEV = 20, ACCESS = 21, MREMAP = 25,
    MINCORE = 27, MADVISE = 28, DUP = 32, DUP2 = 33, GETPID = 39, SOCKET = 41, SENDTO = 44,
    RECVFROM = 45, GETPEERNAME = 52, SETSOCKOPT = 54, EPOLL_CTL = 233, ACCEPT4 = 288,
    CLONE = 56, FCNTL = 72, FLOCK = 73, FSYNC = 74, FDATASYNC = 75, TRUNCATE = 76, FTRUNCATE = 77,
    CHDIR = 80, RENAME = 82, MKDIR = 83, RMDIR = 84, LINK = 86, UNLINK = 87, READLINK = 89,
    CHMOD = 90, FCHMOD = 91, UMASK = 95, GETTIMEOFDAY = 96, GETUID = 102, GETGID = 104,
    GETEUID = 107, GETEGID = 108, GETPPID = 110, SIGALTSTACK = 131, PERSONALITY = 135,
    STATFS = 137, PRCTL = 157, ARCH_PRCTL = 158, SETRLIMIT = 160, GETTID = 186, TKILL = 200,
    TIME = 201, FUTEX = 202, GETDENTS64 = 217, SET_TID_ADDRESS = 218, FADVISE64 = 221,
    CLOCK_GETTIME = 228, EXIT_GROUP = 231, EPOLL_WAIT = 232, OPENAT = 257, MKDIRAT = 258,
    NEWFSTATAT = 262, UNLINKAT = 263, READLINKAT = 267, FACCESSAT = 269, SET_ROBUST_LIST = 273,
    SYNC_FILE_RANGE = 277, EPOLL_PWAIT = 281, SECCOMP = 317, MEMBARRIER = 324, STATX = 332,
    RSEQ = 334, IO_URING_SETUP = 425, CLONE3 = 435, FACCESSAT2 = 439, WAIT4 = 61, SETPGID = 109,
    CONNECT = 42, GETSOCKNAME = 51, GETSOCKOPT = 55, SYMLINK = 88, GETRLIMIT = 97,
    EXECVE = 59, EXIT = 60, PTRACE = 101, CLOSE_RANGE = 436,
}

constants! { i64:
    EPERM = 1, ENOENT = 2, ECHILD = 10, EAGAIN = 11, ENOMEM = 12, EACCES = 13, ENFILE = 23, EMFILE = 24,
    EFBIG = 27, ENOSPC = 28, ENOSYS = 38, EDQUOT = 122, EFAULT = 14, ENAMETOOLONG = 36,
}

constants! { u64:
    SIGTRAP = 5, SIGKILL = 9, SIGCHLD = 17, SIGSYS = 31, PR_SET_PDEATHSIG = 1, PR_SET_NO_NEW_PRIVS = 38,
    CLONE_VM = 0x100, CLONE_VFORK = 0x4000, CLONE_THREAD = 0x1_0000,
}
