//! Checks of the features that Linux must have for virtual time.
//!
//! Each feature is tried, because distributions backport features and sandboxes refuse them.

use std::path::Path;

use rebound_preload::mapping_base::MappingBase;
use rustix::io::Errno;
use rustix::process::{self, PidfdFlags};

use crate::error::MissingPrerequisite;

/// Checks what both servers and programs need.
pub(crate) fn check() -> Result<(), MissingPrerequisite> {
    let pidfd = process::pidfd_open(process::getpid(), PidfdFlags::empty());
    if matches!(pidfd, Err(Errno::NOSYS | Errno::PERM)) {
        Err(MissingPrerequisite::Pidfd)
    } else if !Path::new("/proc/self/mem").exists() {
        Err(MissingPrerequisite::Procfs)
    } else if rustix::thread::secure_computing_mode().is_err() {
        Err(MissingPrerequisite::Seccomp)
    } else if process::virtual_memory_map_config_struct_size().is_err() {
        Err(MissingPrerequisite::MemoryMap)
    } else if MappingBase::of_children() == MappingBase::Random {
        Err(MissingPrerequisite::AddressSpace)
    } else {
        Ok(())
    }
}
