//! Checks of the features that Linux must have for virtual time.
//!
//! Each feature is tried, because distributions backport features and sandboxes refuse them.

use std::path::Path;

use rebound_preload::layout::CEILING;
use rebound_preload::mapping_base::MappingBase;
use rebound_preload::platform;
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
    } else if !platform::can_trap_counter() {
        Err(MissingPrerequisite::CounterTrap)
    } else {
        check_paging(platform::page_bytes(), platform::address_bits())
    }
}

/// Checks that the fixed addresses exist, and that pages have the size that the loader assumes.
fn check_paging(page_bytes: u64, address_bits: u32) -> Result<(), MissingPrerequisite> {
    if page_bytes != 4_096 {
        Err(MissingPrerequisite::PageSize(page_bytes >> 10))
    } else if address_bits != CEILING.ilog2() + 1 {
        Err(MissingPrerequisite::AddressWidth(address_bits))
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_pages_and_narrow_addresses_are_refused_by_name() {
        let refusal = |page_bytes, bits| check_paging(page_bytes, bits).unwrap_err().to_string();
        assert!(refusal(16_384, 47).contains("has pages of 16 KiB"));
        assert!(refusal(65_536, 48).contains("has pages of 64 KiB"));
        assert!(refusal(4_096, 39).contains("has virtual addresses of 39 bits"));
    }
}
