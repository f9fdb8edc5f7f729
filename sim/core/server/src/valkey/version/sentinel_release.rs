//! The rules in which the Sentinels of different releases differ.

use super::behaviour::Behaviour;

/// The rules of one release's Sentinel.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct Release {
    /// `SENTINEL FAILOVER … COORDINATED` exists (PR 1292). Such a Sentinel also skips hellos that
    /// a pause would postpone, and frees replicas that are stuck in a failover.
    pub coordinates: bool,
    /// The condition for sending `FAILOVER ABORT` before `REPLICAOF`.
    pub abort_policy: FailoverAbortPolicy,
    /// It crashes if a coordinated failover succeeds while it has no connection to the old primary
    /// (issue 4066).
    pub dies_without_old_primary: bool,
    /// The peers' reports that the primary is down expire only while the Sentinel itself considers
    /// it down (`sentinelAskPrimaryStateToOtherSentinels`, 9.1.2, sentinel.c:4583).
    pub keeps_stale_down_reports: bool,
    /// A hello that a server relays changes the primary only if that no longer looks healthy, and
    /// the new one reports its promotion (`sentinelPubSubHelloNewPrimary`, 9.1.5, sentinel.c:2788).
    pub distrusts_relayed_hellos: bool,
}

/// The condition for sending `FAILOVER ABORT` before `REPLICAOF`.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum FailoverAbortPolicy {
    /// The release does not know the command.
    Never,
    /// It precedes every `REPLICAOF`.
    Always,
    /// Only if `INFO` reports that the node is in a failover.
    InFailover,
}

impl Release {
    /// Every Redis, and Valkey 8.0.1.
    pub const V8_0: Release = Release {
        coordinates: false,
        abort_policy: FailoverAbortPolicy::Never,
        dies_without_old_primary: false,
        keeps_stale_down_reports: false,
        distrusts_relayed_hellos: false,
    };

    /// 9.0.0.
    pub const V9_0_0: Release = Release {
        abort_policy: FailoverAbortPolicy::Always,
        ..Release::V9_0_1
    };

    /// 9.0.1.
    pub const V9_0_1: Release = Release {
        dies_without_old_primary: true,
        ..Release::V9_0
    };

    /// 9.0.5.
    pub const V9_0: Release = Release {
        coordinates: true,
        abort_policy: FailoverAbortPolicy::InFailover,
        ..Release::V8_0
    };

    /// 9.1.0.
    pub const V9_1_0: Release = Release {
        dies_without_old_primary: true,
        ..Release::V9_1
    };

    /// 9.1.2.
    pub const V9_1: Release = Release {
        keeps_stale_down_reports: true,
        ..Release::V9_0
    };

    /// Returns the rules of a server binary with this version, such as `9.0.3` or `redis-8.6`. An
    /// unknown version counts as the newest release.
    pub fn of_server(version: &str) -> Release {
        let server = Behaviour::of_server(version).unwrap_or_else(Behaviour::newest);
        server.sentinel
    }
}

impl Default for Release {
    fn default() -> Release {
        Release::V9_0
    }
}

#[cfg(test)]
mod tests {
    use super::Release;

    #[test]
    fn the_named_rules_are_those_of_the_table() {
        for (version, release) in [
            ("redis-8.6", Release::V8_0),
            ("8.0.1", Release::V8_0),
            ("9.0.0", Release::V9_0_0),
            ("9.0.3", Release::V9_0_1),
            ("9.0.5", Release::V9_0),
            ("9.1.0", Release::V9_1_0),
            ("9.1.2", Release::V9_1),
        ] {
            assert_eq!(Release::of_server(version), release, "{version}");
        }
    }
}
