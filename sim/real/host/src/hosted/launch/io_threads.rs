//! The options that make a node's I/O threads serve requests.

use super::binary::VerifiedServerBinary;

/// A server starts its threads only under a load that no simulation has. Valkey's tests use this too.
pub(super) const ALWAYS_ACTIVE: [&str; 2] = ["--io-threads-always-active", "yes"];

pub(super) const UNSUPPORTED: &str = "cannot run with io-threads above 1: Rebound can schedule only the I/O \
    threads of Valkey 9.1 or later. Use such a server, or add --set io-threads=1";

/// Returns whether a configuration file asks for I/O threads.
pub(super) fn are_configured(config_text: &str) -> bool {
    let count = config_text
        .lines()
        .rev()
        .find_map(|line| line.strip_prefix("io-threads "));
    count.is_some_and(|count| count.trim().trim_matches(['"', '\'']) != "1")
}

/// Earlier releases wait in a counted loop, which neither reads the clock nor repeats its state.
/// Redis 8 reads a request and executes it in different iterations, which the observer cannot follow.
pub(super) fn can_be_scheduled(binary: &VerifiedServerBinary) -> bool {
    binary.build.product == "valkey" && binary.is_at_least(9, 1)
}
