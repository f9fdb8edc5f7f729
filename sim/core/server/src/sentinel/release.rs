//! Differences between Sentinel releases. From 6.2 to 8.1 only names changed.

use schemars::JsonSchema;
use serde::Deserialize;

/// A release of Sentinel.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
pub enum Release {
    /// Valkey up to 8.1 and every Redis, without support for `FAILOVER`.
    #[serde(
        rename = "8.0",
        alias = "8.1",
        alias = "7.2",
        alias = "redis-7.4",
        alias = "redis-8.0",
        alias = "redis-8.2",
        alias = "redis-8.4",
        alias = "redis-8.6",
        alias = "redis-8.8"
    )]
    V8_0,
    /// 9.0.0, the first with coordinated failovers (PR 1292).
    #[serde(rename = "9.0.0")]
    V9_0_0,
    /// 9.0.5 and later 9.0.
    #[default]
    #[serde(rename = "9.0")]
    V9_0,
    /// 9.1.0.
    #[serde(rename = "9.1.0")]
    V9_1_0,
    /// 9.0.1 to 9.0.4.
    #[serde(rename = "9.0.1", alias = "9.0.2", alias = "9.0.3", alias = "9.0.4")]
    V9_0_1,
    /// 9.1.1 and later.
    #[serde(rename = "9.1", alias = "9.1.1", alias = "9.1.2")]
    V9_1,
}

/// The condition for sending `FAILOVER ABORT` before `REPLICAOF`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum FailoverAbortPolicy {
    /// The release does not know the command.
    Never,
    /// As in 9.0.0.
    Always,
    /// Only if `INFO` reports that the node is in a failover (PR 2780).
    InFailover,
}

impl Release {
    /// Returns the Sentinel release of a server binary with this version, such as `9.0.3` or
    /// `redis-8.6`.
    pub fn of_server(version: &str) -> Release {
        if version.starts_with("redis-") {
            return Release::V8_0;
        }
        let mut numbers = version.split('.').map(|part| part.parse::<u32>());
        let mut next = || numbers.next().and_then(Result::ok);
        match (next(), next(), next()) {
            (Some(..9), _, _) => Release::V8_0,
            (Some(9), Some(0), Some(0)) => Release::V9_0_0,
            (Some(9), Some(0), Some(1..=4)) => Release::V9_0_1,
            (Some(9), Some(1), Some(0)) => Release::V9_1_0,
            (Some(9), Some(1..), _) => Release::V9_1,
            (_, _, _) => Release::V9_0,
        }
    }

    /// Returns the release's name in scenarios.
    pub const fn name(self) -> &'static str {
        match self {
            Release::V8_0 => "8.0",
            Release::V9_0_0 => "9.0.0",
            Release::V9_0_1 => "9.0.1",
            Release::V9_0 => "9.0",
            Release::V9_1_0 => "9.1.0",
            Release::V9_1 => "9.1",
        }
    }

    /// Returns whether the release supports coordinated failovers (PR 1292). Such a release also
    /// skips hellos that a pause would postpone, and frees replicas that are stuck in a failover.
    pub const fn coordinates(self) -> bool {
        !matches!(self, Release::V8_0)
    }

    pub(super) const fn abort_policy(self) -> FailoverAbortPolicy {
        match self {
            Release::V8_0 => FailoverAbortPolicy::Never,
            Release::V9_0_0 => FailoverAbortPolicy::Always,
            Release::V9_0_1 | Release::V9_0 | Release::V9_1_0 | Release::V9_1 => {
                FailoverAbortPolicy::InFailover
            }
        }
    }

    /// Returns whether the release crashes if a coordinated failover succeeds while it has no
    /// connection to the old primary (issue 4066, fixed by PR 4068).
    pub(super) const fn dies_without_old_primary(self) -> bool {
        matches!(self, Release::V9_0_0 | Release::V9_0_1 | Release::V9_1_0)
    }

    /// Returns whether the peers' reports that the primary is down expire only while the Sentinel
    /// itself considers it down (PR 2763; `sentinelAskPrimaryStateToOtherSentinels`, 9.1.2,
    /// sentinel.c:4583).
    pub(super) const fn keeps_stale_down_reports(self) -> bool {
        matches!(self, Release::V9_1_0 | Release::V9_1)
    }
}

#[cfg(test)]
mod tests {
    use serde::de::value::{Error, StrDeserializer};

    use super::*;

    #[test]
    fn a_server_version_maps_to_a_sentinel_release() {
        for (version, release) in [
            ("7.2.7", Release::V8_0),
            ("8.1.8", Release::V8_0),
            ("9.0.0", Release::V9_0_0),
            ("9.0.5", Release::V9_0),
            ("9.1.0", Release::V9_1_0),
            ("9.0.3", Release::V9_0_1),
            ("9.1.2", Release::V9_1),
            ("redis-8.6", Release::V8_0),
            ("unstable", Release::V9_0),
        ] {
            assert_eq!(Release::of_server(version), release, "{version}");
            let named = Release::deserialize(StrDeserializer::<Error>::new(release.name()));
            assert_eq!(named.ok(), Some(release));
        }
    }
}
