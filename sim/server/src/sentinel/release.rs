//! Differences between Sentinel releases. From 6.2 to 8.1 only names changed.

use schemars::JsonSchema;
use serde::Deserialize;

/// A release of Sentinel.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
pub enum Release {
    /// Up to 8.1: it knows nothing of `FAILOVER`.
    #[serde(rename = "8.0", alias = "8.1", alias = "7.2")]
    V8_0,
    /// 9.0.0, the first that can coordinate (PR 1292).
    #[serde(rename = "9.0.0")]
    V9_0_0,
    /// 9.0 as it is now.
    #[default]
    #[serde(rename = "9.0", alias = "9.1")]
    V9_0,
    /// 9.0.1 to 9.0.4, and 9.1.0.
    #[serde(
        rename = "9.1.0",
        alias = "9.0.1",
        alias = "9.0.2",
        alias = "9.0.3",
        alias = "9.0.4"
    )]
    V9_1_0,
}

/// The condition for sending `FAILOVER ABORT` before `REPLICAOF`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum Abort {
    /// The release does not know the command.
    Never,
    /// As in 9.0.0.
    Always,
    /// Only if `INFO` reports that the node is in a failover (PR 2780).
    InFailover,
}

impl Release {
    /// Returns the Sentinel release of a server binary with this version.
    pub fn of_server(version: &str) -> Release {
        let mut numbers = version.split('.').map(|part| part.parse::<u32>());
        let mut next = || numbers.next().and_then(Result::ok);
        match (next(), next(), next()) {
            (Some(9), Some(0), Some(0)) => Release::V9_0_0,
            (Some(9), Some(0), Some(1..=4)) | (Some(9), Some(1), Some(0)) => Release::V9_1_0,
            (Some(..9), _, _) => Release::V8_0,
            (_, _, _) => Release::V9_0,
        }
    }

    /// Returns whether the release supports coordinated failovers (PR 1292). Such a release also
    /// skips hellos that a pause would postpone, and frees replicas that are stuck in a failover.
    pub const fn coordinates(self) -> bool {
        match self {
            Release::V8_0 => false,
            Release::V9_0_0 | Release::V9_0 | Release::V9_1_0 => true,
        }
    }

    pub(super) const fn aborts(self) -> Abort {
        match self {
            Release::V8_0 => Abort::Never,
            Release::V9_0_0 => Abort::Always,
            Release::V9_0 | Release::V9_1_0 => Abort::InFailover,
        }
    }

    /// Returns whether the release crashes if a coordinated failover succeeds while it has no
    /// connection to the old primary (issue 4066, fixed by PR 4068).
    pub(super) const fn dies_without_old_primary(self) -> bool {
        match self {
            Release::V8_0 | Release::V9_0 => false,
            Release::V9_0_0 | Release::V9_1_0 => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_servers_version_tells_its_sentinels_release() {
        for (version, release) in [
            ("7.2.7", Release::V8_0),
            ("8.1.8", Release::V8_0),
            ("9.0.0", Release::V9_0_0),
            ("9.0.5", Release::V9_0),
            ("9.1.0", Release::V9_1_0),
            ("9.1.2", Release::V9_0),
            ("unstable", Release::V9_0),
        ] {
            assert_eq!(Release::of_server(version), release, "{version}");
        }
    }
}
