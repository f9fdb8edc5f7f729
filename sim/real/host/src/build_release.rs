//! The release whose features a server binary has.
//!
//! Every commit of `unstable` reports version 255.255.255, however old it is. Such a build is dated
//! by the names of the settings and commands that its executable contains.

use memchr::memmem;

/// A major and a minor version.
pub type ReleaseNumber = (u32, u32);

const DEVELOPMENT: ReleaseNumber = (255, 255);

/// The oldest release that Rebound supports, and a name that it has.
const OLDEST: (ReleaseNumber, &str) = ((6, 2), "repl-diskless-load");

/// Each release for which Rebound configures or checks a server differently, with the new names on
/// which that relies.
type Landmarks = &'static [(ReleaseNumber, &'static [&'static str])];

const COMMON: Landmarks = &[
    (
        (7, 0),
        &[
            "cluster-port",
            "enable-debug-command",
            "loading-process-events-interval-bytes",
            "repl-diskless-sync-max-replicas",
            "shutdown-timeout",
        ],
    ),
    ((7, 2), &["shard-id"]),
];

const VALKEY: Landmarks = &[
    ((8, 0), &["dual-channel-replication-enabled"]),
    ((8, 1), &["cluster-manual-failover-timeout"]),
    ((9, 0), &["hpexpiretime"]),
    ((9, 1), &["io-threads-always-active"]),
    ((9, 2), &["cluster-replica-priority"]),
];

const REDIS: Landmarks = &[((7, 4), &["hpexpiretime"])];

/// Returns the release that `version` names. For a development build, that is the last release before
/// the first one of which the `executable` lacks a feature.
pub fn release_of<B: AsRef<[u8]>>(
    version: &str,
    is_redis: bool,
    executable: impl FnOnce() -> B,
) -> ReleaseNumber {
    let mut numbers = version.split('.').map(|part| part.parse().unwrap_or(0));
    let stated = (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0));
    if stated != DEVELOPMENT {
        return stated;
    }

    let executable = executable();
    let contains = |name: &str| memmem::find(executable.as_ref(), name.as_bytes()).is_some();
    let (mut release, oldest_name) = OLDEST;
    // A wrapper script has none of the names, and so says nothing about the server's age.
    if !contains(oldest_name) {
        return stated;
    }

    let of_product = if is_redis { REDIS } else { VALKEY };
    for (next, names) in COMMON.iter().chain(of_product) {
        if !names.iter().copied().all(contains) {
            return release;
        }
        release = *next;
    }
    stated
}

#[cfg(test)]
mod tests {
    use super::*;

    const OF_7_2: &str = "repl-diskless-load cluster-port enable-debug-command shutdown-timeout \
        loading-process-events-interval-bytes repl-diskless-sync-max-replicas shard-id";

    #[test]
    fn a_development_build_has_the_release_before_its_first_missing_feature() {
        let of_8_0 = format!("{OF_7_2} dual-channel-replication-enabled");
        let of_9_0 = format!("{of_8_0} cluster-manual-failover-timeout hpexpiretime");

        for (executable, is_redis, expected) in [
            ("repl-diskless-load cluster-port", false, (6, 2)),
            (&of_8_0, false, (8, 0)),
            (&format!("{of_8_0} hpexpiretime"), false, (8, 0)),
            (&of_9_0, false, (9, 0)),
            (&format!("{of_9_0} io-threads-always-active"), false, (9, 1)),
            (
                &format!("{of_9_0} io-threads-always-active cluster-replica-priority"),
                false,
                DEVELOPMENT,
            ),
            (OF_7_2, true, (7, 2)),
            (&format!("{OF_7_2} hpexpiretime"), true, DEVELOPMENT),
            ("#!/bin/sh", false, DEVELOPMENT),
        ] {
            let found = release_of("255.255.255", is_redis, || executable);
            assert_eq!(found, expected, "{executable}");
        }
    }

    #[test]
    fn a_release_is_what_its_version_says() {
        assert_eq!(release_of("9.1.0", false, || OF_7_2), (9, 1));
    }
}
