//! More libraries in a cluster, read in the releases that they name.

use super::Preset;
use super::clusters::{departing, retry};
use super::plain::{FRED_WAIT, node_redis};
use crate::{
    AskOver, AskWhom, Backoff, ErrorAction, OwnAddress, Policy, ReadFrom, Refresh, TimeoutAction,
    Trouble,
};
use rebound_engine::Duration;

pub(super) const REDIS_RS_CLUSTER: Preset = Preset {
    name: "redis-rs-cluster",
    aliases: &[],
    id: "C9",
    represents: "redis-rs' blocking cluster client: 16 attempts, and no reply timeout; it waits \
                 1.28 s or more before it tries again",
    source: "redis-rs/redis-rs redis-1.6.0",
    release: Some("redis-rs 1.6.0"),
    read: &[
        "redis/src/cluster_handling/client.rs:92-130: max_redirects redirect_delay",
        "redis/src/cluster_handling/client.rs:92-130: timeout_resends",
        "redis/src/cluster_handling/client.rs:214-217: dial_timeout command_timeout",
        "redis/src/errors/server_error.rs:60-81: on_transient on_loading on_masterdown",
        "redis/src/errors/server_error.rs:60-81: on_noreplicas cluster.on_tryagain",
        "redis/src/errors/server_error.rs:60-81: cluster.on_clusterdown",
        "redis/src/cluster_handling/sync_connection/mod.rs:882-938: redirect on_readonly",
        "redis/src/cluster_handling/sync_connection/mod.rs:882-938: cluster.moved_corrects",
        "redis/src/cluster_handling/sync_connection/mod.rs:882-938: cluster.on_moved",
        "redis/src/cluster_handling/sync_connection/mod.rs:882-938: cluster.on_ask",
        "redis/src/cluster_handling/sync_connection/mod.rs:882-938: cluster.on_trouble",
        "redis/src/cluster_handling/sync_connection/mod.rs:882-938: cluster.trouble",
        "redis/src/cluster_handling/sync_connection/mod.rs:882-938: cluster.every",
        "1.8.5, redis/src/cluster_handling/sync_connection/mod.rs:512-544: warm_up",
        "1.8.5, redis/src/cluster_handling/sync_connection/mod.rs:998-1007: dial_backoff",
    ],
    build: || Policy {
        warm_up: true,
        dial_backoff: Backoff::NONE,
        ..redis_rs()
    },
};

pub(super) const REDIS_RS_ASYNC_CLUSTER: Preset = Preset {
    name: "redis-rs-async-cluster",
    aliases: &[],
    id: "C9",
    represents: "redis-rs' asynchronous cluster client: the same, but a READONLY is tried again \
                 as soon as the slot map is refreshed",
    source: "redis-rs/redis-rs redis-1.6.0",
    release: Some("redis-rs 1.6.0"),
    read: &[
        "redis/src/cluster_handling/client.rs:92-130: max_redirects redirect_delay",
        "redis/src/cluster_handling/client.rs:92-130: timeout_resends",
        "redis/src/cluster_handling/client.rs:214-217: dial_timeout command_timeout",
        "redis/src/errors/server_error.rs:60-81: on_transient on_loading on_masterdown",
        "redis/src/errors/server_error.rs:60-81: on_noreplicas cluster.on_tryagain",
        "redis/src/errors/server_error.rs:60-81: cluster.on_clusterdown",
        "redis/src/cluster_handling/async_connection/request.rs:217-305: redirect on_readonly",
        "redis/src/cluster_handling/async_connection/request.rs:217-305: cluster.moved_corrects",
        "redis/src/cluster_handling/async_connection/request.rs:217-305: cluster.on_moved",
        "redis/src/cluster_handling/async_connection/request.rs:217-305: cluster.on_ask",
        "redis/src/cluster_handling/async_connection/request.rs:217-305: cluster.on_trouble",
        "redis/src/cluster_handling/async_connection/request.rs:217-305: cluster.trouble",
    ],
    build: redis_rs_async,
};

pub(super) const NODE_REDIS_CLUSTER: Preset = Preset {
    name: "node-redis-cluster",
    aliases: &[],
    id: "C10",
    represents: "node-redis' cluster client: 16 redirects; each MOVED refreshes the slot map \
                 first",
    source: "redis/node-redis redis@6.2.1",
    release: Some("node-redis 6.2.1"),
    read: &[
        "packages/client/lib/cluster/index.ts:686: max_redirects",
        "packages/client/lib/cluster/index.ts:704-777: redirect redirect_delay on_readonly",
        "packages/client/lib/cluster/index.ts:704-777: on_transient on_loading on_masterdown",
        "packages/client/lib/cluster/index.ts:704-777: on_noreplicas cluster.on_moved",
        "packages/client/lib/cluster/index.ts:704-777: cluster.on_ask cluster.moved_corrects",
        "packages/client/lib/cluster/index.ts:704-777: cluster.on_tryagain",
        "packages/client/lib/cluster/index.ts:704-777: cluster.on_clusterdown",
        "packages/client/lib/client/socket.ts:107: dial_timeout",
        "packages/client/lib/client/socket.ts:500-512: dial_backoff dial_attempts",
        "packages/client/lib/client/commands-queue.ts:626-629: command_timeout on_timeout",
        "packages/client/lib/defaults.ts:3: unsent_timeout",
        "packages/client/lib/client/index.ts:1043-1044: timeout_resends",
        "6.4.0, dist/lib/cluster/cluster-slots.js:503-520: ask_over",
        "6.4.0, dist/lib/cluster/cluster-slots.js:696-701: cluster.ask",
        "6.4.0, dist/lib/cluster/cluster-slots.js:739-749: cluster.trouble",
        "6.4.0, dist/lib/cluster/cluster-reconnection-tracker.js:20: cluster.on_trouble",
    ],
    build: node_redis_cluster,
};

pub(super) const REDISSON_CLUSTER: Preset = Preset {
    name: "redisson-cluster",
    aliases: &[],
    id: "C11",
    represents: "redisson's cluster mode: follows without limit, reads from replicas, and looks at the cluster every 5 s",
    source: "redisson/redisson redisson-4.7.0",
    release: Some("redisson 4.7.0"),
    read: &[
        "BaseConfig.java:51-67: dial_timeout dial_backoff dial_attempts command_timeout",
        "BaseConfig.java:51-67: timeout_resends",
        "BaseMasterSlaveServersConfig.java:61: readonly cluster.read_from",
        "ClusterServersConfig.java:40: cluster.every",
        "RedisExecutor.java:599-618: redirect max_redirects redirect_delay",
        "RedisExecutor.java:599-618: cluster.moved_corrects cluster.on_moved cluster.on_ask",
        "RedisExecutor.java:635-647: on_readonly on_loading on_masterdown on_noreplicas",
        "RedisExecutor.java:635-647: cluster.on_tryagain cluster.on_clusterdown",
    ],
    build: redisson,
};

pub(super) const STACKEXCHANGE_REDIS_CLUSTER: Preset = Preset {
    name: "stackexchange-redis-cluster",
    aliases: &[],
    id: "C12",
    represents: "StackExchange.Redis: follows once; a timeout leaves the connection open",
    source: "StackExchange/StackExchange.Redis 3.1.31",
    release: Some("StackExchange.Redis 3.1.31"),
    read: &[
        "ServerSelectionStrategy.cs:211-260: redirect max_redirects redirect_delay",
        "ServerSelectionStrategy.cs:211-260: cluster.moved_corrects",
        "ConnectionMultiplexer.cs:384-388: cluster.on_moved cluster.on_ask",
        "ConnectionMultiplexer.Events.cs:24: cluster.trouble cluster.on_trouble",
        "ResultProcessor.cs:313-323: cluster.own_address",
        "ConfigurationOptions.cs:612-624: dial_timeout",
        "ExponentialRetry.cs:50-57: dial_backoff",
        "DefaultOptionsProvider.cs:206: command_timeout unsent_timeout",
        "DefaultOptionsProvider.cs:216: cluster.every",
        "PhysicalConnection.cs:837: on_timeout",
    ],
    build: stackexchange,
};

pub(super) const FRED_CLUSTER: Preset = Preset {
    name: "fred-cluster",
    aliases: &[],
    id: "C13",
    represents: "fred with its default ReconnectPolicy: five redirects, three attempts, no reply \
                 timeout; CLUSTERDOWN ends the connection",
    source: "aembke/fred.rs v10.1.0",
    release: Some("fred 10.1.0"),
    read: &[
        "src/types/config.rs:124-133: dial_backoff",
        "src/types/config.rs:474-488: dial_timeout max_redirects timeout_resends",
        "src/types/config.rs:479: cluster.ask_timeout",
        "src/types/config.rs:535-538: command_timeout",
        "src/router/commands.rs:287-315: redirect redirect_delay cluster.on_moved",
        "src/router/commands.rs:287-315: cluster.on_ask",
        "src/router/responses.rs:282-293: on_readonly on_transient on_loading on_masterdown",
        "src/router/responses.rs:282-293: on_noreplicas cluster.on_clusterdown",
        "src/router/responses.rs:282-293: cluster.on_tryagain",
        "src/router/clustered.rs:405-480, 527-535: ask_over",
        "src/router/utils.rs:383-408: resend_delay",
    ],
    build: fred,
};

pub(super) const LIBVALKEY_CLUSTER: Preset = Preset {
    name: "libvalkey-cluster",
    aliases: &[],
    id: "C14",
    represents: "libvalkey's blocking cluster API: five retries in all, without a pause; a lost \
                 connection fails the command",
    source: "valkey-io/libvalkey 0.5.0",
    release: Some("libvalkey 0.5.0"),
    read: &[
        "src/cluster.c:70: max_redirects",
        "src/cluster.c:1222-1223: command_timeout",
        "src/cluster.c:1923-1931: timeout_resends cluster.on_trouble cluster.trouble",
        "src/cluster.c:1944-1981: redirect redirect_delay cluster.moved_corrects",
        "src/cluster.c:1944-1981: cluster.on_moved cluster.ask",
        "src/cluster.c:1982-2013: on_readonly on_transient on_loading on_masterdown",
        "src/cluster.c:1982-2013: on_noreplicas cluster.on_ask cluster.on_tryagain",
        "src/cluster.c:1982-2013: cluster.on_clusterdown",
    ],
    build: libvalkey,
};

pub(super) const VALKEY_SWIFT_CLUSTER: Preset = Preset {
    name: "valkey-swift-cluster",
    aliases: &[],
    id: "C15",
    represents: "valkey-swift's cluster client: four redirects; it waits 1.28 s or more at other errors",
    source: "valkey-io/valkey-swift 1.4.0",
    release: Some("valkey-swift 1.4.0"),
    read: &[
        "ValkeyClusterClientConfiguration.swift:33-34: max_redirects cluster.every",
        "ValkeyClusterClient.swift:163-201: redirect redirect_delay",
        "ValkeyClusterClient.swift:715-743: timeout_resends on_readonly on_transient on_loading",
        "ValkeyClusterClient.swift:715-743: on_masterdown on_noreplicas cluster.on_tryagain",
        "ValkeyClusterClient.swift:715-743: cluster.on_clusterdown",
        "ValkeyClientConfiguration.swift:105-134: dial_backoff",
        "ValkeyClientConfiguration.swift:320: command_timeout",
        "HashSlotShardMap.swift:144: cluster.moved_corrects cluster.on_moved cluster.on_ask",
    ],
    build: valkey_swift,
};

/// From 1.28 s on, growing: the wait that redis-rs and valkey-swift share.
const PATIENT: Backoff = Backoff {
    low: Duration::millis(1_280),
    high: Duration::millis(655_360),
    base: Duration::millis(10),
    factor: 2,
    jitter: None,
};

/// All kinds of trouble share its 16 attempts; the model counts them apart. At a `READONLY` it
/// renews the map after the wait; in the model before.
fn redis_rs() -> Policy {
    let again = retry(16, PATIENT);
    Policy {
        max_redirects: Some(16),
        dial_timeout: Duration::secs(1),
        dial_attempts: Some(16),
        command_timeout: None,
        timeout_resends: Some(16),
        on_readonly: again,
        on_transient: ErrorAction::Surface,
        on_loading: Some(again),
        on_masterdown: Some(again),
        ..departing(|cluster| {
            cluster.moved_corrects = false;
            cluster.trouble = vec![Trouble::Readonly];
            cluster.on_tryagain = again;
            cluster.on_clusterdown = again;
        })
    }
}

/// After a `READONLY` it waits for the new map. In the model a command does not wait for one, and
/// tries again after 10 ms.
fn redis_rs_async() -> Policy {
    Policy {
        on_readonly: retry(16, Backoff::constant(Duration::millis(10))),
        ..redis_rs()
    }
}

/// After a `MOVED` it goes where the new map says. In the model it goes where the `MOVED` says,
/// while the map is being renewed.
fn node_redis_cluster() -> Policy {
    let alone = node_redis();
    Policy {
        max_redirects: Some(16),
        dial_timeout: alone.dial_timeout,
        ask_over: AskOver::New,
        dial_backoff: alone.dial_backoff,
        command_timeout: alone.command_timeout,
        unsent_timeout: alone.unsent_timeout,
        timeout_resends: alone.timeout_resends,
        on_transient: ErrorAction::Surface,
        ..departing(|cluster| {
            cluster.on_trouble = Refresh::After(Duration::secs(5));
            cluster.trouble = vec![Trouble::Unreachable];
            cluster.ask = AskWhom::Redirector;
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Surface;
        })
    }
}

/// A second `MOVED` to the same address is an error there; the model follows it.
fn redisson() -> Policy {
    let backoff = Backoff {
        low: Duration::secs(1),
        high: Duration::secs(2),
        base: Duration::secs(2),
        factor: 1,
        jitter: None,
    };
    let again = retry(4, backoff);
    Policy {
        readonly: true,
        dial_timeout: Duration::secs(10),
        dial_backoff: backoff,
        dial_attempts: Some(5),
        command_timeout: Some(Duration::secs(3)),
        timeout_resends: Some(4),
        on_readonly: again,
        on_transient: ErrorAction::Surface,
        on_loading: Some(again),
        on_masterdown: Some(again),
        on_noreplicas: again,
        ..departing(|cluster| {
            cluster.moved_corrects = false;
            cluster.on_moved = Refresh::Never;
            cluster.on_trouble = Refresh::Never;
            cluster.every = Some(Duration::secs(5));
            cluster.read_from = ReadFrom::Replicas;
            cluster.on_tryagain = again;
            cluster.on_clusterdown = again;
        })
    }
}

/// Between attempts to connect it waits 2.5 s, and up to a tenth more each time, which the model
/// leaves out.
fn stackexchange() -> Policy {
    let limit = Some(Duration::secs(5));
    Policy {
        max_redirects: Some(1),
        dial_timeout: Duration::secs(5),
        dial_backoff: Backoff::constant(Duration::millis(2_500)),
        command_timeout: limit,
        on_timeout: TimeoutAction::Keep,
        unsent_timeout: limit,
        timeout_resends: Some(0),
        on_transient: ErrorAction::Surface,
        ..departing(|cluster| {
            cluster.on_moved = Refresh::AtMostEvery(Duration::secs(5));
            cluster.trouble = vec![Trouble::LostConnection, Trouble::Unreachable];
            cluster.every = Some(Duration::secs(60));
            cluster.own_address = OwnAddress::Reconnect;
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Surface;
        })
    }
}

fn fred() -> Policy {
    let alone = super::plain::fred();
    Policy {
        max_redirects: Some(5),
        dial_timeout: alone.dial_timeout,
        ask_over: AskOver::New,
        dial_backoff: alone.dial_backoff,
        command_timeout: alone.command_timeout,
        timeout_resends: alone.timeout_resends,
        resend_delay: alone.resend_delay,
        on_transient: ErrorAction::Surface,
        ..departing(|cluster| {
            cluster.ask_timeout = Some(Duration::secs(10));
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Reconnect {
                attempts: 2,
                backoff: FRED_WAIT,
            };
        })
    }
}

/// Redirects and errors share its five repetitions; the model counts them apart.
fn libvalkey() -> Policy {
    let again = retry(5, Backoff::NONE);
    Policy {
        max_redirects: Some(5),
        dial_attempts: Some(1),
        command_timeout: None,
        timeout_resends: Some(0),
        on_transient: ErrorAction::Surface,
        ..departing(|cluster| {
            cluster.trouble = vec![Trouble::LostConnection, Trouble::Timeout];
            cluster.ask = AskWhom::Redirector;
            cluster.on_tryagain = again;
            cluster.on_clusterdown = again;
        })
    }
}

/// It also waits before it sends again what was on a lost connection; the model does not.
fn valkey_swift() -> Policy {
    let again = retry(16, PATIENT);
    Policy {
        max_redirects: Some(4),
        dial_backoff: PATIENT,
        command_timeout: Some(Duration::secs(30)),
        timeout_resends: Some(16),
        on_transient: ErrorAction::Surface,
        on_loading: Some(again),
        on_masterdown: Some(again),
        ..departing(|cluster| {
            cluster.on_moved = Refresh::Never;
            cluster.every = Some(Duration::secs(30));
            cluster.on_tryagain = again;
            cluster.on_clusterdown = again;
        })
    }
}
