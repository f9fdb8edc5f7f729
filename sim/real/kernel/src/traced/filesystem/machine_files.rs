//! The files that describe a machine. A traced program sees simulated ones instead of the real ones.

use std::fs::{self, Permissions};
use std::io;
use std::os::fd::RawFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use super::{HOME_DIRECTORY, OverlayFileSystem, TEMPORARY_DIRECTORY};
use crate::arch;
use crate::calls::time::{SECOND, UPTIME};
use crate::traced::{TracedKernel, TracedKernelOptions};

/// The starts of the paths that are hidden. Those in `/tmp` belong to the real machine's JVMs, and
/// are named after process IDs that a simulated JVM can have too.
const HIDDEN_PREFIXES: [&str; 10] = [
    "/proc/",
    "/sys/",
    "/dev/",
    "/etc/localtime",
    "/etc/timezone",
    "/etc/gai.conf",
    "/etc/host.conf",
    "/tmp/hsperfdata_",
    "/tmp/.attach_pid",
    "/tmp/.java_pid",
];
const VISIBLE_DEVICES: [&str; 6] = [
    "/dev/null",
    "/dev/zero",
    "/dev/full",
    "/dev/random",
    "/dev/urandom",
    "/dev/shm",
];

const HOSTS_FILE: &str = "/etc/hosts";
const HOST_NAME_FILE: &str = "/etc/hostname";

/// These agree with the results of `sysinfo` and `sched_getaffinity`.
const FIXED_FILES: [(&str, &str); 10] = [
    ("/etc/resolv.conf", "nameserver 127.0.0.53\n"),
    (
        "/etc/nsswitch.conf",
        "passwd: files\ngroup: files\nhosts: files dns\n",
    ),
    ("/proc/cpuinfo", arch::CPU_INFO),
    ("/proc/loadavg", "0.00 0.00 0.00 1/1 1\n"),
    (
        "/proc/meminfo",
        "MemTotal: 16777216 kB\nMemFree: 16777216 kB\nMemAvailable: 16777216 kB\n",
    ),
    ("/proc/sys/kernel/osrelease", "6.1.0\n"),
    ("/proc/sys/kernel/pid_max", "4194304\n"),
    ("/proc/uptime", "86400.00 86400.00\n"),
    ("/sys/devices/system/cpu/online", "0\n"),
    ("/sys/devices/system/cpu/possible", "0\n"),
];

/// Returns whether the real machine's file at `host_path` is invisible.
pub(super) fn is_hidden(host_path: &Path) -> bool {
    let bytes = host_path.as_os_str().as_bytes();
    HIDDEN_PREFIXES
        .iter()
        .any(|prefix| bytes.starts_with(prefix.as_bytes()))
        && !VISIBLE_DEVICES
            .iter()
            .any(|device| host_path.starts_with(device))
}

/// Returns whether Rebound, and not the program, has written the file at `host_path`.
pub(super) fn is_generated(host_path: &Path) -> bool {
    let mut paths = FIXED_FILES
        .iter()
        .map(|(path, _)| *path)
        .chain([HOSTS_FILE, HOST_NAME_FILE]);
    is_hidden(host_path) || paths.any(|path| host_path == Path::new(path))
}

/// Returns the descriptor that a path such as `/dev/stderr` or `/dev/fd/63` stands for.
pub(super) fn descriptor_named(path: &Path) -> Option<RawFd> {
    match path.to_str()? {
        "/dev/stdin" => Some(0),
        "/dev/stdout" => Some(1),
        "/dev/stderr" => Some(2),
        path => path
            .strip_prefix("/dev/fd/")
            .or_else(|| path.strip_prefix("/proc/self/fd/"))?
            .parse()
            .ok(),
    }
}

impl OverlayFileSystem {
    /// Creates or replaces the file at a virtual path, and returns its real path.
    pub(super) fn write_machine_file(&self, path: &Path, contents: &[u8]) -> io::Result<PathBuf> {
        let file = self.resolve(path, super::LastSymlink::Keep)?;
        let real_path = self.prepare_private_path(&file.host_path)?;
        if file.is_private && file.metadata.is_some() {
            fs::remove_file(&real_path)?;
        }
        fs::write(&real_path, contents).map(|()| real_path)
    }

    /// Creates the machine's directories and simulated files, and a placeholder for each
    /// intercepted program.
    pub(super) fn create_machine_files(&self, options: &TracedKernelOptions<'_>) -> io::Result<()> {
        for directory in [
            HOME_DIRECTORY,
            TEMPORARY_DIRECTORY,
            "/proc/self",
            "/proc/sys/kernel",
            "/sys/devices/system/cpu",
        ] {
            // Preparing any name in the directory creates it.
            self.prepare_private_path(&Path::new(directory).join("file"))?;
        }

        let host_name = format!("{}\n", options.host_name);
        let dns_name = options
            .container
            .and_then(|container| container.dns_name.as_ref());
        let canonical = dns_name.map(|name| format!("{name} ")).unwrap_or_default();
        let hosts = format!(
            "127.0.0.1 localhost\n{} {canonical}{host_name}",
            options.address
        );
        let boot_time = options.wall_clock.as_nanos().saturating_sub(UPTIME) / SECOND;
        let statistics =
            format!("cpu  0 0 0 0 0 0 0 0 0 0\ncpu0 0 0 0 0 0 0 0 0 0 0\nbtime {boot_time}\n");
        let host_files = [
            (HOSTS_FILE, &*hosts),
            (HOST_NAME_FILE, &*host_name),
            ("/proc/stat", &*statistics),
        ];
        for (path, text) in FIXED_FILES.into_iter().chain(host_files) {
            self.write_machine_file(path.as_ref(), text.as_bytes())?;
        }

        // A shell looks for a program in `PATH` before it calls `execve`.
        for name in options.intercepted_programs {
            let placeholder = self.write_machine_file(&Path::new("/usr/bin").join(name), b"")?;
            fs::set_permissions(placeholder, Permissions::from_mode(0o755))?;
        }
        Ok(())
    }
}

impl TracedKernel {
    /// Shows the program `contents` at a canonical path of the real machine, whether or not a file
    /// is there. It is never among the [written files](Self::written_files).
    ///
    /// # Errors
    /// If the private copy cannot be written, or the path is on a volume, which has no copies.
    pub fn provide_file(&mut self, host_path: &Path, contents: &[u8]) -> io::Result<()> {
        let filesystem = &mut self.filesystem;
        if filesystem.volume_of(host_path).is_some() {
            return Err(io::ErrorKind::ReadOnlyFilesystem.into());
        }
        fs::write(filesystem.prepare_private_path(host_path)?, contents)?;
        filesystem.provided.insert(host_path.to_owned());
        Ok(())
    }
}
