//! The release of a server binary.

use rebound_conform::ServerBinary;
use rebound_host::build_release::release_of;

/// Returns whether the binary's own version is at least `major.minor`, whatever behaviour is
/// forced.
pub(super) fn is_at_least(binary: &ServerBinary, major: u32, minor: u32) -> bool {
    let is_redis = binary.version_line.starts_with("Redis");
    let executable = || std::fs::read(&binary.path).unwrap_or_default();
    release_of(&binary.label, is_redis, executable) >= (major, minor)
}
