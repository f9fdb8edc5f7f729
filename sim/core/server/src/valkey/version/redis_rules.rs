//! Differences between Redis 6.2 and 7.0, as data.
//!
//! Each field names the pull request that introduced the rule. `false` selects the behaviour of
//! 6.2, which was compared with 6.2.14.

use crate::valkey::{CommandKind, Flags};

/// The rules in which Redis 6.2 differs from all later versions.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct LegacyRedisRules {
    /// `CLIENT PAUSE`, a failover and a shutdown each have their own pause (PR 9872). In 6.2 they
    /// share one (`pauseClients`, networking.c): it takes the strictest mode and the latest end,
    /// and any of them lifts it for all.
    pub pauses_are_apart: bool,
    /// A node that changes primary keeps its replicas, backlog and cached primary until it has
    /// loaded the new data (PR 9323). 6.2 disconnects its replicas when it gets a primary
    /// (`replicationSetMaster`, replication.c), and discards the rest when a full resync is
    /// announced (`syncWithMaster`).
    pub history_is_kept: bool,
    /// A restarted primary restores the replication ID from its RDB file, so its replicas can
    /// resync partially (PR 8015; `loadDataFromDisk`, server.c).
    pub history_is_loaded: bool,
    /// `repl-diskless-sync` is on by default (PR 10092). Without it, `repl-diskless-sync-delay` has
    /// no effect.
    pub diskless_sync: bool,
    /// A primary unpauses writes when a cluster's manual failover ends, rather than when the pause
    /// expires (PR 9676, also in 6.2.8).
    pub manual_failover_unpauses: bool,
    /// `SHUTDOWN` waits for replicas, and accepts `NOW` and `ABORT` (PR 9872).
    pub shutdown_waits: bool,
    /// Scripts can declare their flags, by `EVAL_RO` (PR 8820), by a shebang (PR 10126) or as
    /// functions.
    pub scripts_declare: bool,
    /// The command table has the flags of 7.0 and later.
    pub newer_flags: bool,
    /// The source of a migrating slot replies `-TRYAGAIN` rather than `-ASK` if it has only some of
    /// a command's keys (PR 9526).
    pub half_moved_waits: bool,
    /// Cluster nodes announce host names (PR 9530) and support `CLUSTER SHARDS` (PR 10293).
    pub cluster_hostnames: bool,
}

impl LegacyRedisRules {
    /// Redis 6.2.0.
    pub(super) const OLDEST: LegacyRedisRules = LegacyRedisRules {
        pauses_are_apart: false,
        history_is_kept: false,
        history_is_loaded: false,
        diskless_sync: false,
        manual_failover_unpauses: false,
        shutdown_waits: false,
        scripts_declare: false,
        newer_flags: false,
        half_moved_waits: false,
        cluster_hostnames: false,
    };

    /// Returns a command's flags in this version (6.2.14, `redisCommandTable` in server.c).
    #[inline]
    pub(crate) const fn command_flags(&self, kind: CommandKind) -> Flags {
        let flags = kind.flags();
        if self.newer_flags {
            flags
        } else if matches!(kind, CommandKind::Ping) {
            flags.with(Flags::STALE)
        } else if matches!(kind, CommandKind::ReadOnly | CommandKind::ReadWrite) {
            flags.without(Flags::STALE.with(Flags::LOADING))
        } else if matches!(
            kind,
            CommandKind::ClusterSlots | CommandKind::ClusterNodes | CommandKind::ClusterShards
        ) {
            flags.without(Flags::LOADING)
        } else if matches!(kind, CommandKind::EvalShebang | CommandKind::EvalNoWrites) {
            // 6.2 does not parse shebangs.
            CommandKind::Eval.flags()
        } else {
            flags
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::valkey::Base;

    #[test]
    fn versions_differ_in_few_flags() {
        let differs =
            |kind: &&CommandKind| LegacyRedisRules::OLDEST.command_flags(**kind) != kind.flags();
        let names: Vec<_> = CommandKind::ALL.iter().filter(differs).collect();
        assert_eq!(names.len(), 8, "{names:?}");
        for kind in CommandKind::ALL {
            assert_eq!(
                Base::V7_0.behaviour().redis.command_flags(*kind),
                kind.flags()
            );
        }
    }
}
