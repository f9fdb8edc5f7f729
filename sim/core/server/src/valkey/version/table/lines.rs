//! The lines of releases. A new patch of Valkey changes only `newest`, unless it changes a rule.

/// The patches of one minor version of Valkey, each of which is a version of the model.
pub(super) struct ValkeyLine {
    pub(super) first: &'static str,
    pub(super) newest: &'static str,
    /// The other names of the newest patch.
    pub(super) aliases: &'static [&'static str],
    /// The release candidates that have the rules of `first`.
    pub(super) candidates: &'static [&'static str],
    /// The description of the first patch.
    pub(super) summary: &'static str,
    /// The source code or the recordings from which the rules were taken.
    pub(super) source: &'static str,
}

pub(super) const VALKEY_LINES: [ValkeyLine; 7] = [
    ValkeyLine {
        first: "7.2.4",
        newest: "7.2.17",
        aliases: &["7.2"],
        candidates: &[],
        summary: "no CLIENT CAPA, no redirects: a replica answers writes with READONLY",
        source: "7.2.7 server.c:3833 processCommand",
    },
    ValkeyLine {
        first: "8.0.0-rc1",
        newest: "8.0.0-rc1",
        aliases: &["none"],
        candidates: &[],
        summary: "redirects whenever it is a replica, before it checks the pause or the failover \
                  state: issue 821",
        source: "8.0.0-rc1 server.c:3771 processCommand, redirect at 3905",
    },
    ValkeyLine {
        first: "8.0.0",
        newest: "8.0.14",
        aliases: &["8.0"],
        candidates: &["8.0.0-rc2"],
        summary: "while its failover is in progress, postpones what it would redirect (PR 871); a \
                  redirect makes a transaction abort (PR 895)",
        source: "8.0.1 server.c:3808 processCommand, redirect at 3942; recordings of 8.0.1 and 8.0.9",
    },
    ValkeyLine {
        first: "8.1.0",
        newest: "8.1.13",
        aliases: &["8.1"],
        candidates: &[],
        summary: "in a cluster replicas of several failed primaries wait for each other (PR 1018), \
                  and role changes are broadcast at once (PR 1295)",
        source: "8.1.1 and 8.1.7 cluster_legacy.c; recordings of 8.1.8",
    },
    ValkeyLine {
        first: "9.0.0",
        newest: "9.0.9",
        aliases: &["9.0"],
        candidates: &[],
        summary: "redirects blocked clients when its failover has succeeded, or at REPLICAOF (PR \
                  2329); loads the snapshot of a full resync at its next replicationCron (PR \
                  1784); in a cluster elects after a thirtieth of the node timeout (PR 2449)",
        source: "measurements of 9.0.0; blocked.c and replication.c of 9.x",
    },
    ValkeyLine {
        first: "9.1.0",
        newest: "9.1.5",
        aliases: &["9.1"],
        candidates: &[],
        summary: "a failover that ends in a dual-channel resync succeeds (PR 2659); in a cluster \
                  the best replica elects itself at once (PR 2227); Sentinel keeps old reports \
                  that the primary is down (PR 2763)",
        source: "recordings of 9.1.0, 9.1.1 and 9.1.2; compared with 9.1.5",
    },
    ValkeyLine {
        first: "9.2.0",
        newest: "9.2.2",
        aliases: &["9.2"],
        candidates: &[],
        summary: "in a cluster primaries send vote refusals (PR 3833), late votes do not count (PR \
                  4655), and replicas redirect commands without keys (PR 3505)",
        source: "9.2.2 cluster_legacy.c and server.c; compared with 9.2.2",
    },
];

/// Releases of Redis that the model does not tell apart.
pub(super) struct RedisLine {
    pub(super) name: &'static str,
    /// The release whose rules they all get.
    pub(super) release: &'static str,
    pub(super) aliases: &'static [&'static str],
    pub(super) summary: &'static str,
    pub(super) source: &'static str,
}

pub(super) const REDIS_LINES: [RedisLine; 8] = [
    RedisLine {
        name: "6.2.7",
        release: "6.2.7",
        aliases: &["6.2.0", "6.2.6"],
        summary: "as 6.2; in a cluster writes that a manual failover has paused wait for ten \
                  seconds, even if it ends sooner (PR 9676)",
        source: "6.2.7 cluster.c resetManualFailover; compared with 6.2.5",
    },
    RedisLine {
        name: "6.2",
        release: "6.2.14",
        aliases: &["redis-6.2", "6.2.8", "6.2.14"],
        summary: "as 7.0, but a node disconnects its replicas when it gets a primary, replicas of \
                  a restarted primary need a full resync, CLIENT PAUSE and FAILOVER share one \
                  pause, and SHUTDOWN does not wait for replicas",
        source: "6.2.14 server.c:4002 processCommand, networking.c, replication.c; compared with \
                 6.2.14",
    },
    RedisLine {
        name: "7.0",
        release: "7.0.15",
        aliases: &["redis-7.0", "7.0.15"],
        summary: "as redis-7.2, with RDB version 10; in a cluster CLUSTER FORGET does not propagate",
        source: "Redis 7.0.15 cluster.c and rdb.h; compared with 7.0.15",
    },
    RedisLine {
        name: "redis-7.2",
        release: "redis-7.2.7",
        aliases: &[],
        summary: "as 7.2.7; in a cluster primaries without slots report failures",
        source: "Valkey 7.2.7, without PR 634",
    },
    RedisLine {
        name: "redis-7.4",
        release: "redis-7.4.7",
        aliases: &["7.4"],
        summary: "as redis-7.2; CLIENT UNBLOCK leaves postponed clients alone; in a cluster a \
                  demoted primary's announcement moves its slots to the new one",
        source: "Redis 7.4.1 cluster_legacy.c; compared with Redis 7.4.7",
    },
    RedisLine {
        name: "redis-8.0",
        release: "redis-8.0.0",
        aliases: &["redis-8.2", "redis-8.4"],
        summary: "as redis-7.4: no CLIENT CAPA, no redirects",
        source: "assumed to follow Redis 7.4.7; not measured",
    },
    RedisLine {
        name: "redis-8.6",
        release: "redis-8.6.2",
        aliases: &[],
        summary: "as redis-8.0, with RDB version 13; in a cluster role changes are broadcast at once",
        source: "compared with Redis 8.6.2",
    },
    RedisLine {
        name: "redis-8.8",
        release: "redis-8.8.0",
        aliases: &[],
        summary: "as redis-8.6, with RDB version 14",
        source: "compared with Redis 8.8.0",
    },
];
