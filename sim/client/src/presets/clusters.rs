//! Libraries in a cluster, and the neutral client of one. A number that the sources do not give is
//! that of [`neutral`].

use super::Preset;
use super::neutral::warm;
use super::plain::doubling;
use crate::cluster_policy::usual_trouble;
use crate::{
    AskOver, AskWhom, Backoff, ClusterPolicy, ErrorAction, OwnAddress, Policy, ReadFrom, Refresh,
    Scope, SendTo, TimeoutAction, Trouble,
};
use rebound_engine::Duration;

pub(super) const WARM_CLUSTER: Preset = Preset {
    name: "warm-cluster",
    aliases: &[],
    id: "C0",
    represents: "a neutral cluster client: follows at once, without limit, corrects the slot and \
                 asks for the topology",
    source: "none: the simplest client of a cluster",
    release: None,
    read: &[],
    build: neutral,
};

pub(super) const VALKEY_GO_CLUSTER: Preset = Preset {
    name: "valkey-go-cluster",
    aliases: &["rueidis-cluster"],
    id: "C1",
    represents: "valkey-go's cluster client: follows without limit; its slot map is refreshed at \
                 most once a second",
    source: "valkey-io/valkey-go 016fdfe: cluster.go (redirectOrNew, lazyRefresh, shouldRefreshRetry); 57e4802: retry.go:11-27, valkey.go:55, 313-317, 512-513",
    release: Some("valkey-go 1.0.76"),
    read: &[
        "cluster.go:1522-1540: redirect cluster.on_moved cluster.on_ask cluster.on_trouble",
        "cluster.go:1522-1540: cluster.trouble",
        "cluster.go:567-599: cluster.moved_corrects cluster.own_address linger",
        "retry.go:11-27: dial_backoff",
        "valkey.go:55: dial_timeout",
        "valkey.go:313-317: max_redirects",
        "valkey.go:512-513: command_timeout",
    ],
    build: valkey_go,
};

pub(super) const JEDIS_CLUSTER: Preset = Preset {
    name: "jedis-cluster",
    aliases: &["valkey-java-cluster"],
    id: "C2",
    represents: "JedisCluster: five attempts within 10 s; each MOVED refreshes the slot map from \
                 the node that sent it",
    source: "redis/jedis 0c6ed23: ClusterCommandExecutor; 9bcb5c6: JedisCluster:37-42",
    release: Some("jedis 8.0.0-beta1, commit 9bcb5c6"),
    read: &[
        "ClusterCommandExecutor.java:235-367: redirect max_redirects redirect_deadline",
        "ClusterCommandExecutor.java:235-367: redirect_delay dial_backoff dial_attempts",
        "ClusterCommandExecutor.java:235-367: timeout_resends on_readonly on_transient",
        "ClusterCommandExecutor.java:235-367: on_loading on_masterdown on_noreplicas",
        "ClusterCommandExecutor.java:235-367: cluster.moved_corrects cluster.on_moved",
        "ClusterCommandExecutor.java:235-367: cluster.on_ask cluster.on_trouble cluster.ask",
        "ClusterCommandExecutor.java:235-367: cluster.on_tryagain cluster.on_clusterdown",
        "JedisCluster.java:37-42: dial_timeout command_timeout",
    ],
    build: jedis,
};

pub(super) const LETTUCE_CLUSTER: Preset = Preset {
    name: "lettuce-cluster",
    aliases: &[],
    id: "C3",
    represents: "lettuce 7's cluster client: five redirects; redirects and persistent reconnects \
                 refresh its slot map, at most every 5 s",
    source: "redis/lettuce 7.7.0.RELEASE",
    release: Some("lettuce 7.7.0"),
    read: &[
        "ClusterClientOptions.java:48: max_redirects",
        "SocketOptions.java:37: dial_timeout",
        "Delay.java:44-50: dial_backoff",
        "RedisURI.java:225: command_timeout unsent_timeout",
        "CommandExpiryWriter.java:187-207: on_timeout",
        "DefaultEndpoint.java:146: timeout_resends",
        "ClusterTopologyRefreshOptions.java:41-66: cluster.on_moved cluster.on_ask",
        "ClusterTopologyRefreshOptions.java:41-66: cluster.on_trouble cluster.trouble",
        "ClusterTopologyRefreshOptions.java:41-66: cluster.every",
        "ClusterCommand.java:33-50: redirect redirect_delay cluster.on_tryagain",
        "ClusterCommand.java:33-50: cluster.on_clusterdown",
    ],
    build: lettuce,
};

pub(super) const LETTUCE_6_CLUSTER: Preset = Preset {
    name: "lettuce-6-cluster",
    aliases: &[],
    id: "C3",
    represents: "lettuce's cluster client up to 6, with its defaults: five redirects, and a slot \
                 map that is never refreshed",
    source: "redis/lettuce b0bcdd8: ClusterClientOptions:48, ClusterCommand:33-50; ClusterDistributionChannelWriter, ClusterTopologyRefreshScheduler",
    release: Some("lettuce 6"),
    read: &[
        "ClusterClientOptions.java:48: max_redirects",
        "SocketOptions.java:37: dial_timeout",
        "Delay.java:44-50: dial_backoff",
        "DefaultEndpoint.java:146: timeout_resends",
        "ClusterCommand.java:33-50: redirect redirect_delay cluster.on_tryagain",
        "ClusterCommand.java:33-50: cluster.on_clusterdown",
        "ClusterTopologyRefreshScheduler.java: cluster.on_moved cluster.on_ask",
        "ClusterTopologyRefreshScheduler.java: cluster.on_trouble cluster.every",
        "RedisURI.java:225: command_timeout",
    ],
    build: lettuce_6,
};

pub(super) const GO_REDIS_CLUSTER: Preset = Preset {
    name: "go-redis-cluster",
    aliases: &[],
    id: "C4",
    represents: "go-redis' ClusterClient: three redirects; its slot map is refreshed at most \
                 every 200 ms",
    source: "redis/go-redis 216593c: osscluster.go:213-217, 1293-1388 (process, LazyReload)",
    release: Some("go-redis 9.22.0"),
    read: &[
        "osscluster.go:213-217: max_redirects",
        "osscluster.go:1293-1388: redirect redirect_delay dial_attempts on_readonly",
        "osscluster.go:1293-1388: on_transient cluster.moved_corrects cluster.on_moved",
        "osscluster.go:1293-1388: cluster.on_ask cluster.on_trouble cluster.every",
        "osscluster.go:1293-1388: cluster.on_tryagain cluster.on_clusterdown",
        "options.go:485-487: dial_timeout",
        "options.go:518-525: command_timeout",
        "internal.go:8-26: dial_backoff",
    ],
    build: go_redis,
};

pub(super) const REDIS_PY_CLUSTER: Preset = Preset {
    name: "redis-py-cluster",
    aliases: &[],
    id: "C5",
    represents: "redis-py's RedisCluster: sixteen attempts; every fifth MOVED refreshes the slot \
                 map",
    source: "redis/redis-py 34817ce: cluster.py:396, 1923 (reinitialize_steps), _defaults.py:37-39",
    release: Some("redis-py, commit 34817ce"),
    read: &[
        "cluster.py:396: max_redirects",
        "cluster.py:1923: redirect redirect_delay cluster.moved_corrects cluster.on_moved",
        "cluster.py:1923: cluster.on_tryagain cluster.on_clusterdown",
        "_defaults.py:37-39: dial_backoff dial_attempts timeout_resends",
        "8.2.1, cluster.py:3561-3600, 4497: cluster.moved_promotes",
        "8.2.1, cluster.py:3944-3974: ask_over",
    ],
    build: redis_py,
};

pub(super) const VALKEY_PY_CLUSTER: Preset = Preset {
    name: "valkey-py-cluster",
    aliases: &[],
    id: "C5",
    represents: "valkey-py's ValkeyCluster: as redis-py, but four attempts without a pause at a node that is gone",
    source: "valkey-io/valkey-py 6.2.0",
    release: Some("valkey-py 6.2.0"),
    read: &[
        "valkey/cluster.py:209: max_redirects",
        "valkey/cluster.py:500-503: dial_attempts timeout_resends cluster.on_moved",
        "valkey/cluster.py:1169-1184: dial_backoff cluster.on_trouble cluster.trouble",
        "valkey/cluster.py:1185-1207: redirect redirect_delay cluster.moved_corrects cluster.on_ask",
        "valkey/cluster.py:1202-1216: cluster.on_tryagain cluster.on_clusterdown on_readonly",
        "valkey/client.py:178: command_timeout",
        "valkey/cluster.py:1387-1415, 1609: cluster.moved_promotes",
        "valkey/cluster.py:1508-1556: ask_over",
    ],
    build: valkey_py,
};

pub(super) const IOREDIS_CLUSTER: Preset = Preset {
    name: "ioredis-cluster",
    aliases: &["iovalkey-cluster"],
    id: "C6",
    represents: "ioredis' Cluster: sixteen redirects; MOVED corrects the slot and refreshes the \
                 slot map",
    source: "redis/ioredis 6.0: ClusterOptions.ts:278-296; cluster/index.ts:647-681, 898-909",
    release: Some("ioredis 6.0.0"),
    read: &[
        "lib/cluster/ClusterOptions.ts:289: cluster.ask_timeout",
        "lib/cluster/ClusterOptions.ts:278-296: max_redirects redirect_delay dial_backoff",
        "lib/cluster/ClusterOptions.ts:278-296: timeout_resends cluster.on_tryagain",
        "lib/cluster/ClusterOptions.ts:278-296: cluster.on_clusterdown cluster.read_from",
        "lib/redis/RedisOptions.ts:287: dial_timeout",
        "lib/Redis.ts:523: command_timeout on_timeout",
        "lib/cluster/index.ts:647-681: redirect cluster.moved_corrects cluster.on_moved",
        "lib/cluster/index.ts:647-681: cluster.own_address",
        "lib/cluster/index.ts:972: cluster.every",
        "6.2.0, built/cluster/index.js:949-956: ask_over",
    ],
    build: ioredis,
};

pub(super) const GLIDE_CLUSTER: Preset = Preset {
    name: "glide-cluster",
    aliases: &["valkey-glide-cluster"],
    id: "C7",
    represents: "valkey-glide's cluster client: three redirects within 250 ms; MOVED corrects the \
                 slot, or the shard after a failover; the slot map is refreshed at most every 15 \
                 s",
    source: "valkey-io/valkey-glide 7d61630: glide-core client/mod.rs:53-56, 2331; redis-rs cluster_async/mod.rs:143-190, 1437-1476, cluster_topology.rs",
    release: Some("valkey-glide 2.6 (in preparation), commit 7d61630"),
    read: &[
        "glide-core/src/client/mod.rs:53-56: max_redirects redirect_deadline command_timeout",
        "glide-core/src/client/mod.rs:53-56: unsent_timeout cluster.every",
        "glide-core/src/client/mod.rs:336: on_timeout",
        "glide-core/src/client/types.rs:57: dial_timeout",
        "glide-core/redis-rs/redis/src/cluster_client.rs:70-79: cluster.on_tryagain",
        "glide-core/redis-rs/redis/src/cluster_client.rs:70-79: cluster.on_clusterdown",
        "glide-core/redis-rs/redis/src/cluster_async/mod.rs:143-190: redirect redirect_delay",
        "glide-core/redis-rs/redis/src/cluster_async/mod.rs:143-190: cluster.moved_corrects",
        "glide-core/redis-rs/redis/src/cluster_async/mod.rs:143-190: cluster.own_address",
        "glide-core/redis-rs/redis/src/cluster_topology.rs: cluster.on_moved cluster.on_trouble",
        "glide-core/redis-rs/redis/src/cluster_async/mod.rs:2900-2947: cluster.moved_promotes",
        "glide-core/redis-rs/redis/src/cluster_async/mod.rs:1711, 2803: warm_up ask_over",
    ],
    build: glide,
};

pub(super) const VALKEY_CLI_CLUSTER: Preset = Preset {
    name: "valkey-cli-cluster",
    aliases: &[],
    id: "C8",
    represents: "valkey-cli -c: no map; it sends to its current node, and goes where MOVED points",
    source: "valkey-io/valkey 8.0.1: valkey-cli.c (cliReadReply, cluster_reissue_command)",
    release: Some("valkey 8.0.1"),
    read: &[
        "valkey-cli.c (cluster_reissue_command): redirect max_redirects redirect_delay",
        "valkey-cli.c (cluster_reissue_command): cluster.send_to cluster.on_moved",
        "valkey-cli.c (cluster_reissue_command): cluster.on_ask cluster.on_trouble",
        "valkey-cli.c (cluster_reissue_command): cluster.every",
        "valkey-cli.c (cliReadReply): timeout_resends on_readonly on_transient on_loading",
        "valkey-cli.c (cliReadReply): on_masterdown on_noreplicas cluster.on_tryagain",
        "valkey-cli.c (cliReadReply): cluster.on_clusterdown",
    ],
    build: cli,
};

/// The simplest client that follows `MOVED` and `ASK`: at once, without limit, by connections
/// that stay open; it corrects the slot and asks for the topology.
pub(super) fn neutral() -> Policy {
    Policy {
        capa: false,
        scope: Scope::Command,
        warm_up: false,
        cluster: Some(ClusterPolicy {
            send_to: SendTo::Owner,
            moved_corrects: true,
            moved_promotes: false,
            on_moved: Refresh::AtOnce,
            on_ask: Refresh::Never,
            on_trouble: Refresh::AtOnce,
            trouble: usual_trouble(),
            every: None,
            ask: AskWhom::Any,
            ask_timeout: None,
            own_address: OwnAddress::Resend,
            read_from: ReadFrom::Primary,
            on_tryagain: retry(100, Backoff::constant(Duration::millis(50))),
            on_clusterdown: retry(100, Backoff::constant(Duration::millis(100))),
        }),
        ..warm()
    }
}

/// A library that departs from [`neutral`] in its part about clusters as `change` says.
pub(super) fn departing(change: impl FnOnce(&mut ClusterPolicy)) -> Policy {
    changed(neutral(), change)
}

/// `policy` with its part about clusters changed.
fn changed(mut policy: Policy, change: impl FnOnce(&mut ClusterPolicy)) -> Policy {
    if let Some(cluster) = &mut policy.cluster {
        change(cluster);
    }
    policy
}

pub(super) const fn retry(attempts: u32, backoff: Backoff) -> ErrorAction {
    ErrorAction::Retry { attempts, backoff }
}

/// It puts a new connection into the map only where it had none; otherwise only its lazy refresh
/// does. It asks up to four nodes at a time and takes the first answer; the model asks one. What
/// it retries it retries for reads alone; the model reports that to the application.
fn valkey_go() -> Policy {
    let lazily = Refresh::AtMostEvery(Duration::secs(1));
    Policy {
        linger: Duration::secs(5),
        dial_backoff: Backoff::exponential(Duration::micros(2), Duration::secs(1)),
        command_timeout: Some(Duration::secs(10)),
        timeout_resends: Some(0),
        on_transient: ErrorAction::Surface,
        ..departing(|cluster| {
            cluster.moved_corrects = false;
            cluster.on_moved = lazily;
            cluster.on_ask = lazily;
            cluster.on_trouble = lazily;
            cluster
                .trouble
                .extend([Trouble::Tryagain, Trouble::Loading]);
            cluster.own_address = OwnAddress::Reconnect;
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Surface;
        })
    }
}

/// All kinds of trouble share its five attempts; the model counts them apart. The thread that
/// meets a `MOVED` waits for the new map before it follows; in the model it does not.
fn jedis() -> Policy {
    let deadline = Duration::secs(10);
    Policy {
        follow_transactions: false,
        follow_pipelines: false,
        max_redirects: Some(4),
        redirect_deadline: Some(deadline),
        dial_timeout: Duration::secs(2),
        // U[0, time left / attempts left²]; the first failure's wait, doubled from there.
        dial_backoff: Backoff::exponential(Duration(deadline.as_nanos() / 16), deadline),
        dial_attempts: Some(5),
        command_timeout: Some(Duration::secs(2)),
        timeout_resends: Some(4),
        on_transient: ErrorAction::Surface,
        ..departing(|cluster| {
            cluster.moved_corrects = false;
            cluster.on_trouble = Refresh::EveryNth(2);
            cluster.ask = AskWhom::Redirector;
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Surface;
        })
    }
}

/// The triggers that renew its map, all on since 7.0, share one pause of 5 s; in the model each
/// cause counts from the last question. It asks after five failed reconnects; here after one. Its
/// 60 s count from the command's issue; here each sending has as much.
fn lettuce() -> Policy {
    let rarely = Refresh::AtMostEvery(Duration::secs(5));
    let limit = Some(Duration::secs(60));
    Policy {
        dial_backoff: doubling(Duration::millis(1), Duration::secs(30), Duration::ZERO),
        command_timeout: limit,
        on_timeout: TimeoutAction::Keep,
        unsent_timeout: limit,
        timeout_resends: None,
        ..changed(lettuce_6(), |cluster| {
            cluster.on_moved = rarely;
            cluster.on_ask = rarely;
            cluster.on_trouble = rarely;
            cluster.trouble = vec![Trouble::Unreachable];
        })
    }
}

/// Neither adaptive nor periodic refresh was on by default, so its map stays as it was.
fn lettuce_6() -> Policy {
    Policy {
        max_redirects: Some(5),
        dial_timeout: Duration::secs(10),
        dial_backoff: Backoff::exponential(Duration::millis(1), Duration::secs(30)),
        command_timeout: Some(Duration::secs(60)),
        on_transient: ErrorAction::Surface,
        ..departing(|cluster| {
            cluster.moved_corrects = false;
            cluster.on_moved = Refresh::Never;
            cluster.on_trouble = Refresh::Never;
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Surface;
        })
    }
}

/// Redirects and retries share its three repetitions; the model counts them apart. Its map is
/// renewed when it is used and older than ten seconds; in the model every ten seconds.
fn go_redis() -> Policy {
    // 8 ms + rand(8 ms · 2^n), at most 512 ms.
    let backoff = Backoff {
        low: Duration::millis(8),
        high: Duration::millis(512),
        base: Duration::millis(16),
        factor: 2,
        jitter: None,
    };
    let lazily = Refresh::AtMostEvery(Duration::millis(200));
    Policy {
        max_redirects: Some(3),
        dial_backoff: backoff,
        dial_attempts: Some(4),
        on_readonly: retry(3, backoff),
        on_transient: retry(3, backoff),
        ..departing(|cluster| {
            cluster.moved_corrects = false;
            cluster.on_moved = lazily;
            cluster.on_ask = lazily;
            cluster.on_trouble = Refresh::Never;
            cluster.every = Some(Duration::secs(10));
            cluster.on_tryagain = retry(3, backoff);
            cluster.on_clusterdown = retry(3, backoff);
        })
    }
}

/// Sixteen sendings are fifteen follows. It waits 50 ms at a `TRYAGAIN` only in the second half
/// of them; the model waits each time, eight times. The slots of a range share one list of nodes,
/// so a `MOVED` to a replica promotes it for that range; in the model, for its whole shard.
fn redis_py() -> Policy {
    Policy {
        max_redirects: Some(15),
        ask_over: AskOver::NewAtStart,
        dial_backoff: super::plain::redis_py().dial_backoff,
        dial_attempts: Some(11),
        timeout_resends: Some(10),
        on_transient: ErrorAction::Surface,
        ..departing(|cluster| {
            cluster.moved_promotes = true;
            cluster.on_moved = Refresh::EveryNth(5);
            cluster.on_tryagain = retry(8, Backoff::constant(Duration::millis(50)));
            cluster.on_clusterdown = retry(10, Backoff::constant(Duration::millis(250)));
        })
    }
}

/// It waits for a new map before each attempt; the model does not.
fn valkey_py() -> Policy {
    Policy {
        dial_backoff: Backoff::NONE,
        dial_attempts: Some(4),
        command_timeout: None,
        timeout_resends: Some(3),
        ..changed(redis_py(), |cluster| {
            cluster.on_clusterdown = retry(3, Backoff::constant(Duration::millis(250)));
        })
    }
}

/// Everything it repeats counts as a redirection, sixteen in all; the model counts apart.
fn ioredis() -> Policy {
    let pause = Backoff::constant(Duration::millis(100));
    Policy {
        max_redirects: Some(16),
        dial_timeout: Duration::secs(10),
        ask_over: AskOver::New,
        dial_backoff: pause,
        dial_attempts: Some(16),
        command_timeout: None,
        timeout_resends: Some(16),
        on_transient: ErrorAction::Surface,
        ..departing(|cluster| {
            cluster.ask_timeout = Some(Duration::secs(1));
            cluster.own_address = OwnAddress::Reconnect;
            cluster.on_tryagain = retry(16, pause);
            cluster.on_clusterdown = retry(16, pause);
        })
    }
}

/// A request has 250 ms in all, so nothing is sent again after them. Its refreshes are 15 s apart
/// with up to 15 s of jitter, which the model leaves out. While it reconnects it keeps 1,000
/// commands; the model keeps all.
fn glide() -> Policy {
    let rarely = Refresh::AtMostEvery(Duration::secs(15));
    let backoff = Backoff {
        low: Duration::millis(1_280),
        high: Duration::millis(655_360),
        base: Duration::millis(10),
        factor: 2,
        jitter: None,
    };
    Policy {
        max_redirects: Some(3),
        redirect_deadline: Some(Duration::millis(250)),
        dial_timeout: Duration::secs(2),
        warm_up: true,
        ask_over: AskOver::Own,
        command_timeout: Some(Duration::millis(250)),
        on_timeout: TimeoutAction::Keep,
        unsent_timeout: Some(Duration::millis(250)),
        timeout_resends: Some(0),
        on_transient: ErrorAction::Surface,
        ..departing(|cluster| {
            cluster.moved_promotes = true;
            cluster.on_moved = rarely;
            cluster.on_trouble = rarely;
            cluster.every = Some(Duration::secs(60));
            cluster.own_address = OwnAddress::Reconnect;
            cluster.on_tryagain = retry(3, backoff);
            cluster.on_clusterdown = retry(3, backoff);
        })
    }
}

/// It has one connection and makes a new one for each redirect; in the model it keeps them.
fn cli() -> Policy {
    Policy {
        timeout_resends: Some(0),
        on_transient: ErrorAction::Surface,
        ..departing(|cluster| {
            cluster.send_to = SendTo::PresentNode;
            cluster.on_moved = Refresh::Never;
            cluster.on_trouble = Refresh::Never;
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Surface;
        })
    }
}
