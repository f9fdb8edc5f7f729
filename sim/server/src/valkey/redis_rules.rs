//! What Redis 7.0 changed of a server, as data. Each field names the pull request that brought the
//! rule; without it stands what 6.2 does (6.2.14, with which it was compared).

use super::command_table::{CommandKind, Flags};

/// The rules in which Redis 6.2 differs from all that came after it.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct RedisRules {
    /// Whether `CLIENT PAUSE`, a failover and a shutdown each have a pause of their own (PR 9872).
    /// In 6.2 there is one for all (`pauseClients`, networking.c): it is as strict as the strictest
    /// of them and lasts as long as the longest, and whoever lifts it lifts it for all.
    pub pauses_are_apart: bool,
    /// Whether a node that follows another one keeps its replicas, its backlog and where it could
    /// go on from until it has loaded the other's data (PR 9323). In 6.2 it disconnects its
    /// replicas when it gets a primary (`replicationSetMaster`, replication.c), and forgets the rest
    /// as soon as a full resynchronization is announced (`syncWithMaster`).
    pub history_is_kept: bool,
    /// Whether a primary that was started again knows the history in its file, so that its replicas
    /// can go on (PR 8015; `loadDataFromDisk`, server.c).
    pub history_is_loaded: bool,
    /// Whether `repl-diskless-sync` is on by default (PR 10092). Where it is not,
    /// `repl-diskless-sync-delay` delays nothing.
    pub diskless_sync: bool,
    /// Whether a primary lets postponed writes go as soon as a manual failover of cluster mode is
    /// over (PR 9676, also in 6.2.8), and not only when the pause runs out.
    pub manual_failover_unpauses: bool,
    /// Whether `SHUTDOWN` waits for replicas, and knows `NOW` and `ABORT` (PR 9872).
    pub shutdown_waits: bool,
    /// Whether scripts can declare what they do, by `EVAL_RO` (PR 8820), by a shebang (PR 10126) or
    /// as functions.
    pub scripts_declare: bool,
    /// Whether the command table has the flags of 7.0 and later.
    pub newer_flags: bool,
    /// Whether a node that gives a slot away says `-TRYAGAIN`, and not `-ASK`, to a command of whose
    /// keys it has only some (PR 9526).
    pub half_moved_waits: bool,
    /// Whether nodes of a cluster announce hostnames (PR 9530) and know `CLUSTER SHARDS`
    /// (PR 10293).
    pub cluster_hostnames: bool,
}

impl RedisRules {
    /// 7.0 and later.
    pub(super) const V7_0: RedisRules = RedisRules {
        pauses_are_apart: true,
        history_is_kept: true,
        history_is_loaded: true,
        diskless_sync: true,
        manual_failover_unpauses: true,
        shutdown_waits: true,
        scripts_declare: true,
        newer_flags: true,
        half_moved_waits: true,
        cluster_hostnames: true,
    };

    /// 6.2.0 to 6.2.7.
    pub(super) const V6_2_7: RedisRules = RedisRules {
        manual_failover_unpauses: false,
        ..RedisRules::V6_2
    };

    /// 6.2.8 and later.
    pub(super) const V6_2: RedisRules = RedisRules {
        pauses_are_apart: false,
        history_is_kept: false,
        history_is_loaded: false,
        diskless_sync: false,
        manual_failover_unpauses: true,
        shutdown_waits: false,
        scripts_declare: false,
        newer_flags: false,
        half_moved_waits: false,
        cluster_hostnames: false,
    };

    /// A command's flags in the version's table (6.2.14, server.c `redisCommandTable`).
    #[inline]
    pub(crate) const fn flags(&self, kind: CommandKind) -> Flags {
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
            // Nobody looks at the first line of a script.
            CommandKind::Eval.flags()
        } else {
            flags
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_differ_in_few_flags() {
        let differs = |kind: &&CommandKind| RedisRules::V6_2.flags(**kind) != kind.flags();
        let names: Vec<_> = CommandKind::ALL.iter().filter(differs).collect();
        assert_eq!(names.len(), 8, "{names:?}");
        for kind in CommandKind::ALL {
            assert_eq!(RedisRules::V7_0.flags(*kind), kind.flags());
        }
    }
}
