//! Spawns a server process with the library preloaded, and sets the child up before `exec`.

use std::ffi::{CStr, CString, OsStr, OsString, c_char, c_int, c_void};
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::ptr;

use crate::abi::CHANNEL_FD;
use crate::mapping_base::{self, limits};
use crate::seccomp::{ALLOW, SeccompFilter, fail_with};
use crate::syscall::{self as sys, syscall};
use crate::trap_sharing::stop_sharing_traps;

const LIBRARY_FD: u64 = CHANNEL_FD + 1;
/// The size of the stack on which the child runs until `exec`.
const STACK_BYTES: usize = 64 << 10;
const SIG_SETMASK: u64 = 2;
/// The leak checker and the symbolizer each start a process of their own, which is not simulated.
/// The link order is wrong until the simulator has learned that the server has a sanitizer.
const SANITIZER_OPTIONS: &str = "ASAN_OPTIONS=detect_leaks=0:symbolize=0:verify_asan_link_order=0";

unsafe extern "C" {
    fn clone(
        entry: extern "C" fn(*mut c_void) -> c_int,
        stack: *mut c_void,
        flags: c_int,
        argument: *mut c_void,
        ...
    ) -> c_int;
    fn execvpe(
        program: *const c_char,
        arguments: *const *const c_char,
        environment: *const *const c_char,
    ) -> c_int;
}

/// A program to start with the guest preloaded.
///
/// [`std::process::Command`] needs a full `fork` to run code before `exec`. That copies the
/// simulator's page tables, and makes every thread fault on each page that it writes afterwards.
pub struct PreloadProcessBuilder<'a> {
    program: &'a Path,
    arguments: &'a [&'a str],
    directory: &'a Path,
    first_library: Option<&'a Path>,
}

/// The data of the child, which shares the parent's memory until `exec`.
struct PreExecArgs<'a> {
    prepare_and_exec: &'a dyn Fn() -> io::Result<()>,
    error: Option<io::Error>,
}

impl<'a> PreloadProcessBuilder<'a> {
    /// Describes a run of `program`, an absolute path, in `directory`. The first of the `arguments`
    /// is the name of the process.
    pub fn new(program: &'a Path, arguments: &'a [&'a str], directory: &'a Path) -> Self {
        PreloadProcessBuilder {
            program,
            arguments,
            directory,
            first_library: None,
        }
    }

    /// Preloads `library` ahead of the guest. `AddressSanitizer` needs that place: behind the guest,
    /// it would set up a new thread before the simulator has scheduled that thread.
    #[must_use]
    pub fn preload_first(mut self, library: Option<&'a Path>) -> Self {
        self.first_library = library;
        self
    }

    /// Starts the program and returns its process ID, which the caller must wait for. The program
    /// loads the guest from the file `library`, talks over the memory `channel`, and prints to
    /// `output` until the guest is in control.
    ///
    /// The process leads a process group, which keeps the terminal's Ctrl-C from it, and is killed
    /// when the calling thread ends. Neither it nor its descendants can create a real socket, even
    /// if they never load the guest.
    ///
    /// # Errors
    /// If the program cannot be executed, or the system has no resources for it.
    pub fn spawn(
        &self,
        library: BorrowedFd<'_>,
        channel: BorrowedFd<'_>,
        output: BorrowedFd<'_>,
    ) -> io::Result<i32> {
        check_open_file_limit()?;

        // Wrappers and the dynamic loader need these two. The server itself sees neither.
        let inherited = ["LD_LIBRARY_PATH", "PATH"].into_iter().filter_map(|name| {
            Some([name.as_ref(), std::env::var_os(name)?.as_os_str()].join(OsStr::new("=")))
        });
        let mut preload = OsString::from("LD_PRELOAD=");
        if let Some(library) = self.first_library {
            preload.extend([library.as_os_str(), ":".as_ref()]);
        }
        preload.push(format!("/proc/self/fd/{LIBRARY_FD}"));
        let environment = c_strings(inherited.chain([preload, SANITIZER_OPTIONS.into()]))?;

        let arguments = c_strings(self.arguments)?;
        let paths = c_strings([self.program, self.directory])?;
        let null = std::fs::File::open("/dev/null")?;
        let (arguments, environment) = (pointers(&arguments), pointers(&environment));
        let parent = std::process::id().into();

        let run_child = || {
            inherit([
                (null.as_fd(), 0),
                (output, 1),
                (output, 2),
                (channel, CHANNEL_FD),
                (library, LIBRARY_FD),
            ])?;
            detach(&paths[1])?;
            confine(parent)?;
            let filter = SeccompFilter::new()
                .refuse_absent_advice()
                .on(&[sys::SOCKET, sys::IO_URING_SETUP], fail_with(sys::EPERM));
            checked(filter.install(ALLOW))?;
            // SAFETY: The program is a C string, and both arrays are null-terminated lists of them.
            unsafe { execvpe(paths[0].as_ptr(), arguments.as_ptr(), environment.as_ptr()) };
            Err(io::Error::last_os_error())
        };

        // SAFETY: The closure makes raw system calls, and `execvpe` uses only the stack.
        unsafe { start_child(&run_child) }
    }
}

/// Fails unless the child can have the descriptors that [`inherit`] needs.
pub(crate) fn check_open_file_limit() -> io::Result<()> {
    const RLIMIT_NOFILE: u64 = 7;
    const NEEDED: u64 = 128;
    match limits(RLIMIT_NOFILE)[0] {
        NEEDED.. => Ok(()),
        limit => Err(io::Error::other(format!(
            "the limit on open files is {limit}; raise it to at least {NEEDED} with `ulimit -n`"
        ))),
    }
}

pub(crate) fn c_strings(
    texts: impl IntoIterator<Item = impl AsRef<OsStr>>,
) -> io::Result<Vec<CString>> {
    let convert = |text: &OsStr| Ok(CString::new(text.as_bytes())?);
    texts
        .into_iter()
        .map(|text| convert(text.as_ref()))
        .collect()
}

/// Returns the null-terminated array that `exec` takes.
pub(crate) fn pointers(texts: &[CString]) -> Vec<*const c_char> {
    let all = texts.iter().map(|text| text.as_ptr());
    all.chain([ptr::null()]).collect()
}

pub(crate) fn checked(result: i64) -> io::Result<u64> {
    u64::try_from(result).map_err(|_| io::Error::from_raw_os_error(-result as i32))
}

/// Replaces the calling thread's signal mask, and returns the previous one.
fn swap_signal_mask(mask: u64) -> u64 {
    let mut previous = 0_u64;
    let (new, old) = (&raw const mask as u64, &raw mut previous as u64);
    // SAFETY: Both pointers refer to signal sets.
    unsafe { syscall(sys::RT_SIGPROCMASK, [SIG_SETMASK, new, old, 8]) };
    previous
}

/// Runs `prepare_and_exec` in a new process, and waits until that has called `exec`, as
/// `posix_spawn` does.
///
/// # Safety
/// The closure runs on the parent's memory, so it must not allocate, take locks or panic.
pub(crate) unsafe fn start_child(prepare_and_exec: &dyn Fn() -> io::Result<()>) -> io::Result<i32> {
    const FLAGS: u64 = sys::CLONE_VM | sys::CLONE_VFORK | sys::SIGCHLD;
    // The elements give the stack its alignment of 16 bytes.
    let mut stack = Box::<[u128]>::new_uninit_slice(STACK_BYTES / size_of::<u128>());
    let top: *mut MaybeUninit<u128> = stack.as_mut_ptr_range().end;
    stop_sharing_traps();

    // A handler of the simulator must not run in the child, on the simulator's memory.
    let mask = swap_signal_mask(u64::MAX);
    let mut pre_exec = PreExecArgs {
        prepare_and_exec,
        error: None,
    };
    let argument = (&raw mut pre_exec).cast();
    // SAFETY: This thread is suspended until the child has called `exec` or ended, so the child is
    // the only user of the stack, of `pre_exec` and of this thread's `errno`.
    let pid = unsafe { clone(run_child, top.cast(), FLAGS as c_int, argument) };
    let failure = (pid < 0).then(io::Error::last_os_error);
    swap_signal_mask(mask);
    if let Some(error) = pre_exec.error.take() {
        // SAFETY: The call reaps the child and writes no status.
        unsafe { syscall(sys::WAIT4, [pid as u64]) };
        return Err(error);
    }
    failure.map_or(Ok(pid), Err)
}

/// The child's entry point. It does not return.
extern "C" fn run_child(argument: *mut c_void) -> c_int {
    // SAFETY: `start_child` passes a `PreExecArgs` and does not use it meanwhile.
    let pre_exec = unsafe { &mut *argument.cast::<PreExecArgs<'_>>() };
    pre_exec.error = (pre_exec.prepare_and_exec)().err();
    // SAFETY: The call ends only the child. Its filter may forbid the exit through libc.
    unsafe { syscall(sys::EXIT_GROUP, [1]) as c_int }
}

/// Gives each descriptor the number that is paired with it, and keeps it open across `exec`.
pub(crate) fn inherit<const N: usize>(descriptors: [(BorrowedFd<'_>, u64); N]) -> io::Result<()> {
    const F_DUPFD_CLOEXEC: u64 = 1030;
    // One descriptor may already have another's target number, so all are copied first.
    let copies = descriptors.map(|(fd, target)| {
        let fd = fd.as_raw_fd() as u64;
        // SAFETY: Duplicating a descriptor affects no memory.
        let copy = unsafe { syscall(sys::FCNTL, [fd, F_DUPFD_CLOEXEC, LIBRARY_FD + 1]) };
        (copy, target)
    });
    for (copy, target) in copies {
        // SAFETY: The child has its own descriptor table and is about to `exec`, so nothing uses
        // the replaced descriptor.
        checked(unsafe { syscall(sys::DUP3, [checked(copy)?, target]) })?;
    }
    Ok(())
}

/// Gives the process its own directory and process group, and the default handling of signals.
pub(crate) fn detach(directory: &CStr) -> io::Result<()> {
    let default_action = [0_u64; 4];
    // SAFETY: These calls only change attributes of the process. The kernel reads the path and the
    // `struct sigaction`.
    unsafe {
        checked(syscall(sys::CHDIR, [directory.as_ptr() as u64]))?;
        checked(syscall(sys::SETPGID, []))?;
        for signal in 1..=64 {
            let action = default_action.as_ptr() as u64;
            syscall(sys::RT_SIGACTION, [signal, action, 0, 8]);
        }
    }
    swap_signal_mask(0);
    Ok(())
}

pub(crate) fn confine(parent: i64) -> io::Result<()> {
    const RLIMIT_CORE: u64 = 4;
    let no_core_dump = [0_u64; 2];
    mapping_base::prepare_exec();
    // SAFETY: These calls only change attributes of the process. The kernel reads the limit.
    let orphaned = unsafe {
        syscall(sys::SETRLIMIT, [RLIMIT_CORE, no_core_dump.as_ptr() as u64]);
        syscall(sys::PRCTL, [sys::PR_SET_PDEATHSIG, sys::SIGKILL]);
        syscall(sys::GETPPID, []) != parent
    };
    // The parent-death signal does not fire for a parent that had died before it was set.
    if orphaned {
        return Err(io::ErrorKind::Interrupted.into());
    }
    Ok(())
}
