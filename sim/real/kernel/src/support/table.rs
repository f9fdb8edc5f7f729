//! The table of system calls, flags and options. `docs/system-calls.md` is made from it.

use rustix::io::Errno;

use super::Selector::{Bits, Number, SocketOption, Value};
use super::Support::{Absent, Approximate, Exact};
use super::{SupportRow, SupportSection, socket_option_key};
use crate::arch::Sysno;

/// The constants of `libc`, and those that it lacks.
mod constants {
    pub(super) use libc::*;

    pub(super) const PR_GET_AUXV: i32 = 0x4155_5856;
    pub(super) const SO_INCOMING_NAPI_ID: i32 = 56;
}

macro_rules! calls {
    ($title:literal; $($support:expr => $($name:ident)*;)*) => {
        SupportSection {
            title: $title,
            selector: Number,
            otherwise: Errno::NOSYS,
            rows: &[$(SupportRow {
                support: $support,
                entries: &[$((stringify!($name), Sysno::$name.id() as u32)),*],
            }),*],
        }
    };
}

macro_rules! arguments {
    (
        $title:literal, $selector:ident($($call:ident[$index:literal])*, $mask:expr), $errno:ident;
        $($support:expr => $($name:ident)*;)*
    ) => {
        SupportSection {
            title: $title,
            selector: $selector(&[$((Sysno::$call, $index)),*], $mask as u32),
            otherwise: Errno::$errno,
            rows: &[$(SupportRow {
                support: $support,
                entries: &[$((stringify!($name), constants::$name as u32)),*],
            }),*],
        }
    };
}

macro_rules! socket_options {
    ($($support:expr => $($level:ident($($name:ident)*))*;)*) => {
        SupportSection {
            title: "Socket options",
            selector: SocketOption,
            otherwise: Errno::NOPROTOOPT,
            rows: &[$(SupportRow {
                support: $support,
                entries: &[$($((
                    stringify!($name),
                    socket_option_key(libc::$level as u32, constants::$name as u32),
                ),)*)*],
            }),*],
        }
    };
}

const ALL: u32 = u32::MAX;

/// Everything that the kernel serves, or is known to lack.
pub static TABLE: &[SupportSection] = &[
    calls! { "Reading and writing";
        Exact => read readv write writev pwrite64 preadv pwritev lseek sendfile splice
            copy_file_range;
        Approximate("Once another descriptor has changed one of your files, this sees the change \
            only after a `read`, `lseek` or `fstat`.") => pread64;
        Absent(Errno::NOSYS) => io_uring_setup io_setup preadv2 pwritev2;
    },
    calls! { "Descriptors";
        Exact => close close_range dup dup2 dup3 fcntl ioctl pipe pipe2 eventfd eventfd2
            memfd_create poll ppoll select pselect6 epoll_create epoll_create1 epoll_wait
            epoll_pwait epoll_pwait2;
        Approximate("`EPOLLET` can report an extra edge, and `EPOLLEXCLUSIVE` wakes all waiters.")
            => epoll_ctl;
    },
    calls! { "Sockets";
        Exact => socket socketpair connect accept accept4 shutdown getsockname getpeername
            setsockopt getsockopt sendto recvfrom recvmsg sendmmsg;
        Approximate("Any user can bind any port, and no port stays in `TIME_WAIT`.") => bind;
        Approximate("A local connection enters the backlog as soon as that has room, and the backlog \
            of a Unix domain socket has no limit.") => listen;
        Approximate("A regular file that is passed with `SCM_RIGHTS` gets an offset of its own.")
            => sendmsg;
        Approximate("It returns after the first message.") => recvmmsg;
    },
    calls! { "Files";
        Exact => open openat creat readlink readlinkat getdents64 getcwd chdir fchdir mkdir mkdirat
            unlink unlinkat rmdir rename renameat renameat2 link linkat symlink symlinkat truncate
            ftruncate utimensat flock umask fsync fdatasync sync syncfs sync_file_range fadvise64
            readahead;
        Approximate("Your files have a fixed time until they change, and a read changes no time.")
            => stat lstat fstat newfstatat;
        Approximate("Permissions are those of the account that runs Rebound, except that every \
            directory is writable.")
            => access faccessat faccessat2 chmod fchmod fchmodat chown fchown lchown fchownat;
        Approximate("It creates no devices, and no named pipes for a node's scripts.")
            => mknod mknodat;
        Approximate("The file system is always empty, with 16 GiB.") => statfs fstatfs;
        Approximate("Opening, reading and writing through `mmap` give no event.")
            => inotify_init inotify_init1 inotify_add_watch inotify_rm_watch;
        Approximate("No file has extended attributes.") => listxattr llistxattr flistxattr;
        Absent(Errno::OPNOTSUPP) => getxattr lgetxattr fgetxattr setxattr lsetxattr fsetxattr
            removexattr lremovexattr fremovexattr fallocate;
        Absent(Errno::NOSYS) => statx openat2 fchmodat2;
    },
    calls! { "Processes and threads";
        Exact => clone fork vfork execve exit exit_group wait4 waitid getpid gettid getppid getpgrp
            getpgid setpgid getsid setsid set_tid_address futex sched_yield prctl arch_prctl
            pidfd_open getuid geteuid getgid getegid getresuid getresgid getgroups;
        Approximate("The IDs change, but access to files does not.")
            => setuid setgid setreuid setregid setresuid setresgid setgroups;
        Approximate("The scheduler ignores priorities, policies and affinity.")
            => getpriority setpriority sched_getscheduler sched_setscheduler sched_setaffinity
            sched_get_priority_min sched_get_priority_max;
        Approximate("Limits are stored, and only that on open files is enforced. A main stack has \
            8 MiB. A higher limit, as from `ulimit -s` in a program's script, gives it up to 256 MiB \
            from the next `execve`.")
            => getrlimit setrlimit prlimit64;
        Approximate("The death of an owner does not release a robust mutex.") => set_robust_list;
        Absent(Errno::NOSYS) => clone3 rseq capget sched_getparam;
    },
    calls! { "Signals";
        Exact => rt_sigaction rt_sigprocmask rt_sigreturn rt_sigpending rt_sigsuspend
            rt_sigtimedwait sigaltstack pause;
        Approximate("It becomes readable only for signals to the process that has set its mask.")
            => signalfd signalfd4;
        Approximate("Real-time signals do not queue. Only `SIGSTOP` stops a process, and its \
            parent gets no `SIGCHLD` for that. A directory of `/proc` is no pidfd.")
            => kill tkill tgkill pidfd_send_signal;
    },
    calls! { "Time";
        Exact => gettimeofday time clock_getres nanosleep clock_nanosleep alarm setitimer getitimer
            timer_create timer_settime timer_gettime timer_delete timerfd_create timerfd_settime
            timerfd_gettime;
        Approximate("Processor time counts system calls and clock readings, not computation.")
            => clock_gettime;
        Approximate("All usage is zero.") => getrusage times;
    },
    calls! { "Memory and the machine";
        Exact => munmap mprotect mremap madvise brk msync mincore membarrier getrandom uname
            getcpu sched_getaffinity;
        Approximate("A mapping of one of your files that is open only for reading does not see \
            later changes.") => mmap;
        Approximate("Segments have no permissions or times, and take at most 1 GiB together. \
            `shmctl` has only `IPC_STAT` and `IPC_RMID`.") => shmget shmat shmdt shmctl;
        Approximate("Nothing is locked.") => mlock munlock mlockall munlockall;
        Approximate("All memory is always free: 16 GiB, or [less for a JVM](formats.md#the-jvm).")
            => sysinfo;
        Absent(Errno::NOSYS) => pkey_alloc get_mempolicy mbind;
    },
    arguments! { "Socket families", Value(socket[0], ALL), AFNOSUPPORT;
        Exact => AF_INET AF_UNIX;
        Approximate("It only lists interfaces and addresses.") => AF_NETLINK;
        Absent(Errno::AFNOSUPPORT) => AF_INET6;
    },
    arguments! { "Socket types", Value(socket[1] socketpair[1], 0xf), SOCKTNOSUPPORT;
        Exact => SOCK_STREAM SOCK_SEQPACKET;
        Approximate("UDP reaches only its own machine and DNS. A sender never waits: a full Unix \
            domain socket gives `EAGAIN`.") => SOCK_DGRAM;
        Approximate("Only netlink has it.") => SOCK_RAW;
    },
    socket_options! {
        Exact => SOL_SOCKET(SO_ERROR SO_TYPE SO_DOMAIN SO_PROTOCOL SO_ACCEPTCONN SO_REUSEADDR
                SO_REUSEPORT SO_KEEPALIVE SO_LINGER SO_RCVTIMEO SO_SNDTIMEO SO_PEERCRED)
            SOL_TCP(TCP_NODELAY TCP_KEEPIDLE TCP_KEEPINTVL TCP_KEEPCNT TCP_USER_TIMEOUT TCP_SYNCNT);
        Approximate("It limits only a program's connections to other machines.")
            => SOL_SOCKET(SO_SNDBUF);
        Approximate("Only the state is filled in.") => SOL_TCP(TCP_INFO);
        Approximate("The value is stored, and has no effect.")
            => SOL_SOCKET(SO_RCVBUF SO_RCVLOWAT SO_SNDLOWAT SO_PRIORITY SO_MARK SO_OOBINLINE
                SO_BROADCAST SO_DEBUG SO_DONTROUTE SO_BINDTODEVICE SO_BUSY_POLL SO_INCOMING_CPU)
            SOL_TCP(TCP_CORK TCP_QUICKACK TCP_MAXSEG TCP_DEFER_ACCEPT TCP_CONGESTION TCP_FASTOPEN
                TCP_FASTOPEN_CONNECT TCP_NOTSENT_LOWAT TCP_LINGER2 TCP_WINDOW_CLAMP)
            SOL_IP(IP_TOS IP_TTL IP_BIND_ADDRESS_NO_PORT IP_RECVERR IP_MTU_DISCOVER IP_PKTINFO
                IP_FREEBIND IP_MULTICAST_ALL IP_MULTICAST_TTL IP_MULTICAST_LOOP IP_RECVORIGDSTADDR);
        Absent(Errno::NOPROTOOPT) => SOL_IPV6(IPV6_V6ONLY IPV6_TCLASS) SOL_TCP(TCP_ULP)
            SOL_SOCKET(SO_INCOMING_NAPI_ID);
    },
    arguments! { "Flags of messages",
        Bits(sendto[3] recvfrom[3] sendmsg[2] recvmsg[2] sendmmsg[3] recvmmsg[3], ALL), OPNOTSUPP;
        Exact => MSG_PEEK MSG_DONTWAIT MSG_WAITALL MSG_NOSIGNAL MSG_TRUNC MSG_CMSG_CLOEXEC MSG_EOR;
        Approximate("It has no effect.") => MSG_MORE MSG_DONTROUTE MSG_CONFIRM MSG_WAITFORONE;
        Absent(Errno::OPNOTSUPP) => MSG_FASTOPEN;
    },
    arguments! { "Flags of pipes", Bits(pipe2[1], ALL), INVAL;
        Exact => O_CLOEXEC O_NONBLOCK;
    },
    arguments! { "Flags of `renameat2`", Bits(renameat2[4], ALL), INVAL;
        Exact => RENAME_NOREPLACE;
    },
    arguments! { "Commands of `fcntl`", Value(fcntl[1], ALL), INVAL;
        Exact => F_DUPFD F_DUPFD_CLOEXEC F_GETFD F_SETFD F_GETFL F_SETFL F_GETLK F_SETLK F_OFD_GETLK
            F_OFD_SETLK F_OFD_SETLKW F_ADD_SEALS F_GET_SEALS F_GETPIPE_SZ F_SETPIPE_SZ;
        Approximate("A deadlock is not detected.") => F_SETLKW;
        Approximate("No `SIGIO` is sent.") => F_SETOWN;
    },
    arguments! { "Requests of `ioctl`", Value(ioctl[1], ALL), NOTTY;
        Exact => FIONBIO FIONREAD FIOCLEX FIONCLEX SIOCGIFCONF SIOCGIFINDEX SIOCGIFFLAGS SIOCGIFADDR
            SIOCGIFHWADDR SIOCGIFNETMASK SIOCGIFMTU;
        Approximate("No `SIGIO` is sent.") => FIOASYNC;
        Absent(Errno::NOTTY) => TCGETS TCGETS2 TCSETS TCSETSW TCSETSF TIOCGWINSZ TIOCGPGRP TIOCSPGRP
            TIOCNOTTY FICLONE FS_IOC_GETFLAGS SIOCETHTOOL;
    },
    arguments! { "Flags of `clone`", Bits(clone[0], !libc::CSIGNAL), INVAL;
        Exact => CLONE_VM CLONE_FS CLONE_FILES CLONE_SIGHAND CLONE_THREAD CLONE_VFORK CLONE_SYSVSEM
            CLONE_SETTLS CLONE_PARENT_SETTID CLONE_CHILD_SETTID CLONE_CHILD_CLEARTID CLONE_DETACHED
            CLONE_PIDFD;
    },
    arguments! { "Options of `wait4` and `waitid`", Bits(wait4[2] waitid[3], ALL), INVAL;
        Exact => WNOHANG WUNTRACED WEXITED WCONTINUED WNOWAIT __WALL;
        Approximate("It has no effect.") => __WCLONE __WNOTHREAD;
    },
    arguments! { "Operations of `futex`", Value(futex[1], libc::FUTEX_CMD_MASK), NOSYS;
        Exact => FUTEX_WAIT FUTEX_WAIT_BITSET FUTEX_WAKE;
        Approximate("It wakes all waiters.") => FUTEX_WAKE_BITSET FUTEX_REQUEUE FUTEX_CMP_REQUEUE;
    },
    arguments! { "Options of `prctl`", Value(prctl[0], ALL), INVAL;
        Exact => PR_SET_NAME PR_GET_NAME PR_GET_DUMPABLE PR_GET_AUXV PR_SET_NO_NEW_PRIVS;
        Approximate("The signal comes when the parent's last thread ends.") => PR_SET_PDEATHSIG;
        Approximate("It has no effect.") => PR_SET_DUMPABLE PR_SET_TIMERSLACK PR_SET_KEEPCAPS;
        Absent(Errno::INVAL) => PR_CAPBSET_READ PR_CAP_AMBIENT PR_SET_VMA PR_SET_THP_DISABLE
            PR_GET_THP_DISABLE PR_SET_PTRACER;
    },
    arguments! { "Interval timers", Value(setitimer[0] getitimer[0], ALL), INVAL;
        Exact => ITIMER_REAL;
    },
];
