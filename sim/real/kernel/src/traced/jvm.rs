//! The parts of the machine that differ for a JVM.
//!
//! Other programs read the same values without needing them, so a change for all would move the
//! traces of their regression seeds.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use super::TracedKernel;
use crate::calls::machine::MACHINE_MEMORY_BYTES;

/// Returns the size of a machine on which a JVM stays within a limit of `mebibytes`.
///
/// A JVM lets its heap grow to a quarter of the machine (`MaxRAMPercentage`). This size leaves a
/// quarter of the limit for classes, compiled code and stacks.
pub(super) fn machine_bytes_for_limit(mebibytes: u64) -> u64 {
    mebibytes.saturating_mul(3 << 20).min(MACHINE_MEMORY_BYTES)
}

/// Returns whether a file is a class-data archive that the user has recorded. It holds the real
/// time stamp of each jar. The JDK's own archives, which every JVM opens, name no jar.
pub(super) fn is_application_archive(path: &Path) -> bool {
    let extension = path.extension().and_then(OsStr::to_str);
    let is_in_jdk = path.with_file_name("").ends_with("lib/server");
    matches!(extension, Some("jsa" | "aot")) && !is_in_jdk
}

impl TracedKernel {
    pub(super) fn is_in_jvm(&self) -> bool {
        self.process().executable.ends_with("bin/java")
    }

    /// Leads a JVM from `/proc/mounts`, which `Files.getFileStore` needs, to the mount table.
    /// libselinux would also read that path, at each start of `ls`, `mkdir` and `sed`.
    pub(super) fn substitute_mount_table(&self, path: PathBuf) -> PathBuf {
        if path.as_os_str() == "/proc/mounts" && self.is_in_jvm() {
            "/proc/self/mounts".into()
        } else {
            path
        }
    }
}
