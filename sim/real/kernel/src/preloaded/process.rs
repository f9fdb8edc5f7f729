//! Starts, inspects and kills the real OS processes that run on the simulated kernel.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::ops::Range;
use std::os::fd::{AsFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;

use rebound_preload::abi::request;
use rebound_preload::{LIBRARY, PreloadProcessBuilder, SharedMemoryChannel};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{MemfdFlags, memfd_create};
use rustix::process::{
    Pid, PidfdFlags, Signal, WaitId, WaitIdOptions, kill_process_group, pidfd_open,
    pidfd_send_signal, waitid,
};

use super::EmulatedKernelOptions;
use crate::error::{KernelError, ProcessExit};
use crate::files::FileId;
use crate::memory::ProcessMemory;
use crate::procfs;

/// Receives what a program prints before the preloaded library is in control.
const EARLY_OUTPUT: &str = "startup-output";

/// Starts the program, and returns its process ID and the memory that it shares.
pub(super) fn spawn(options: &EmulatedKernelOptions<'_>) -> io::Result<(Pid, SharedMemoryChannel)> {
    let memfd = |name: &str| memfd_create(name, MemfdFlags::CLOEXEC).map(File::from);
    let mut library = memfd("rebound-preload")?;
    library.write_all(LIBRARY)?;
    let memory = memfd("rebound-channel")?;
    let channel = SharedMemoryChannel::map(&memory)?;
    channel.call.store(request::LOADING, Relaxed);
    let output = File::create(options.directory.join(EARLY_OUTPUT))?;
    // `INFO` contains the first argument, and Sentinels receive `INFO` over the network.
    let arguments = [&["server"], options.arguments].concat();
    let command = PreloadProcessBuilder::new(options.program, &arguments, options.directory)
        .preload_first(options.sanitizer_runtime);
    let pid = command.spawn(library.as_fd(), memory.as_fd(), output.as_fd())?;
    Ok((Pid::from_raw(pid).expect("a child has an ID"), channel))
}

/// Kills a spawned program with everything that it has started, and reaps it.
pub(super) fn kill_group(child: Pid) {
    // The child has not been reaped, so its ID cannot belong to another group. Both calls fail only
    // if there is nothing left to do.
    let _ = kill_process_group(child, Signal::KILL);
    let _ = rustix::io::retry_on_intr(|| waitid(WaitId::Pid(child), WaitIdOptions::EXITED));
}

/// Fails if a program is filling the disk with its [`EARLY_OUTPUT`].
pub(super) fn check_early_output(child: Pid) -> Result<(), KernelError> {
    const MAX_MEBIBYTES: u64 = 8;
    let output = format!("/proc/{}/fd/1", child.as_raw_pid());
    // A wrapper script may have redirected its output to a long log of its own.
    if fs::read_link(&output).is_ok_and(|path| path.ends_with(EARLY_OUTPUT))
        && fs::metadata(&output).is_ok_and(|file| file.len() > MAX_MEBIBYTES << 20)
    {
        return Err(KernelError::OutputFlood(format!("{MAX_MEBIBYTES} MiB")));
    }
    Ok(())
}

/// Describes a program that ended without loading the preloaded library.
pub(super) fn not_hosted_error(status: ProcessExit, directory: &Path) -> KernelError {
    let mut bytes = Vec::new();
    if let Ok(file) = File::open(directory.join(EARLY_OUTPUT)) {
        // The output only adds detail to the error.
        let _ = file.take(2_000).read_to_end(&mut bytes);
    }
    let output = String::from_utf8_lossy(&bytes).trim().to_owned();
    KernelError::NotHosted { status, output }
}

/// Returns how the spawned program ended, if it has, without reaping it.
pub(super) fn exit_of(child: Pid) -> Option<ProcessExit> {
    let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
    let status = waitid(WaitId::Pid(child), options).ok()??;
    let signal = status.terminating_signal().map(ProcessExit::Signal);
    signal.or(status.exit_status().map(ProcessExit::Code))
}

/// A server or one of its children. Dropping it kills the real process.
pub(super) struct SandboxedServerProcess {
    pid: Pid,
    handle: OwnedFd,
    pub(super) memory: ProcessMemory,
    /// The open files, starting at the first virtual descriptor.
    pub(super) descriptors: Vec<Option<FileId>>,
    pub(super) pending_signal: Option<i32>,
    /// Set when a child has ended and its parent has not waited for it yet.
    pub(super) exit: Option<ProcessExit>,
}

impl SandboxedServerProcess {
    pub(super) fn attach(pid: u64, descriptors: Vec<Option<FileId>>) -> Result<Self, KernelError> {
        let attach = || {
            let pid = Pid::from_raw(pid as i32).ok_or(io::ErrorKind::InvalidInput)?;
            Ok(SandboxedServerProcess {
                pid,
                handle: pidfd_open(pid, PidfdFlags::empty())?,
                memory: ProcessMemory::open(pid.as_raw_pid())?,
                descriptors,
                pending_signal: None,
                exit: None,
            })
        };
        attach().map_err(KernelError::Inspection)
    }

    pub(super) fn real_pid(&self) -> i32 {
        self.pid.as_raw_pid()
    }

    fn proc_path(&self, entry: &str) -> PathBuf {
        format!("/proc/{}/{entry}", self.real_pid()).into()
    }

    /// Returns whether the real process has ended.
    pub(super) fn is_dead(&self) -> bool {
        let mut handles = [PollFd::new(&self.handle, PollFlags::IN)];
        poll(&mut handles, Some(&Timespec::default())).is_ok_and(|ready| ready > 0)
    }

    /// Kills the real process and waits until it has released its file locks.
    pub(super) fn kill(&self) {
        const EXIT_TIMEOUT: Timespec = Timespec {
            tv_sec: 10,
            tv_nsec: 0,
        };
        // The signal fails only if the process is already gone.
        if pidfd_send_signal(&self.handle, Signal::KILL).is_ok() {
            let mut handles = [PollFd::new(&self.handle, PollFlags::IN)];
            let _ = rustix::io::retry_on_intr(|| poll(&mut handles, Some(&EXIT_TIMEOUT)));
        }
    }

    /// Returns the real path of what is open on a real descriptor.
    pub(super) fn path_of(&self, fd: u64) -> Option<PathBuf> {
        fs::read_link(self.proc_path(&format!("fd/{}", fd as u32))).ok()
    }

    /// Returns the name and size of the file that is open on a real descriptor.
    pub(super) fn file_name_and_size(&self, fd: u64) -> Option<(String, u64)> {
        let link = self.proc_path(&format!("fd/{}", fd as u32));
        let target = fs::read_link(&link).ok()?;
        let name = target.file_name()?.to_string_lossy().into_owned();
        Some((name, fs::metadata(link).ok()?.len()))
    }

    /// Returns the file of the first mapping that `wanted` accepts by its addresses and its path.
    pub(super) fn mapped_file(&self, wanted: impl Fn(Range<u64>, &str) -> bool) -> Option<PathBuf> {
        let maps = fs::read_to_string(self.proc_path("maps")).ok()?;
        maps.lines().find_map(|line| {
            let path = &line[line.find('/')?..];
            wanted(procfs::mapped_range(line)?, path).then(|| path.into())
        })
    }
}

impl Drop for SandboxedServerProcess {
    fn drop(&mut self) {
        self.kill();
    }
}
