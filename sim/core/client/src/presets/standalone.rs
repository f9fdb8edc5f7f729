//! Default settings of standalone client libraries without `CLIENT CAPA redirect`.

use super::Citation::{At, OthersAt, SamePlacesAs};
use super::ClientLibraryPreset;
use super::neutral::{NO_DIAL_TIMEOUT, no_capa};
use super::redirecting::{VALKEY_GO_BACKOFF, valkey_go};
use crate::policy::{
    Backoff, ConnectBackoffScope, ErrorAction, KeepalivePolicy, Policy, RedirectAction,
    TimeoutAction,
};
use rebound_engine::Duration;

pub(super) const IOREDIS: ClientLibraryPreset = ClientLibraryPreset {
    name: "ioredis",
    aliases: &[],
    id: "P6",
    represents: "ioredis: waits for a reply as long as the connection lives, and resends \
                 unanswered commands after a disconnect",
    source: "redis/ioredis 6.2.0",
    release: Some("ioredis 6.2.0"),
    read: &[
        At("no CLIENT CAPA in its source", "capa"),
        At("built/redis/RedisOptions.js:9", "dial_timeout"),
        At("built/redis/RedisOptions.js:11-16", "dial_backoff"),
        At(
            "built/redis/event_handler.js (closeHandler)",
            "dial_schedule dial_attempts resend_delay",
        ),
        At(
            "built/redis/RedisOptions.js (no commandTimeout)",
            "command_timeout on_timeout",
        ),
        At(
            "built/redis/RedisOptions.js (no commandTimeout)",
            "unsent_timeout",
        ),
        At(
            "built/redis/RedisOptions.js:48-53",
            "resubscribe timeout_resends readonly",
        ),
        At(
            "built/redis/RedisOptions.js:52",
            "on_readonly on_transient on_loading on_masterdown",
        ),
        At("built/redis/RedisOptions.js:52", "on_noreplicas"),
        At("built/redis/RedisOptions.js:17", "keepalive"),
        At(
            "built/redis/event_handler.js (closeHandler)",
            "notices_close on_disconnect",
        ),
        At("built/redis/RedisOptions.js (lazyConnect)", "warm_up"),
    ],
    build: ioredis,
};

pub(super) const IOVALKEY: ClientLibraryPreset = ClientLibraryPreset {
    name: "iovalkey",
    represents: "iovalkey: like ioredis, with waits between connection attempts that grow by 50 \
                 ms",
    source: "valkey-io/iovalkey 0.4.0",
    release: Some("iovalkey 0.4.0"),
    read: &[
        SamePlacesAs("ioredis"),
        At("built/redis/RedisOptions.js:11-13", "dial_backoff"),
        At(
            "built/redis/RedisOptions.js (no commandTimeout)",
            "command_timeout on_timeout",
        ),
        At(
            "built/redis/RedisOptions.js:43-48",
            "resubscribe timeout_resends readonly",
        ),
        At(
            "built/redis/RedisOptions.js:47",
            "on_readonly on_transient on_loading on_masterdown",
        ),
        At("built/redis/RedisOptions.js:47", "on_noreplicas"),
    ],
    build: iovalkey,
    ..IOREDIS
};

pub(super) const JEDIS: ClientLibraryPreset = ClientLibraryPreset {
    name: "jedis",
    aliases: &[],
    id: "P6",
    represents: "jedis: a pool whose commands fail at the first timeout or lost connection; the \
                 JVM caches its address for 30 s",
    source: "redis/jedis v7.5.3",
    release: Some("jedis 7.5.3"),
    read: &[
        At("no CLIENT CAPA in its source", "capa"),
        At("Protocol.java:27", "dial_timeout command_timeout"),
        At(
            "DefaultCommandExecutor.java:22-26",
            "dial_attempts timeout_resends on_readonly",
        ),
        At(
            "DefaultCommandExecutor.java:22-26",
            "on_transient on_loading on_masterdown on_noreplicas",
        ),
        At(
            "DefaultCommandExecutor.java:22-26",
            "on_disconnect notices_close",
        ),
        At("Connection.java:363-373", "on_timeout"),
        At("Connection.java:599", "readonly"),
        At("JedisPubSubBase.java:106-115", "resubscribe"),
        At("DefaultCommandExecutor.java:22-26", "unsent_timeout"),
        At("ConnectionPoolConfig.java:8-15", "warm_up"),
        At("the JVM's networkaddress.cache.ttl", "keepalive"),
    ],
    build: || Policy {
        keepalive: Some(KeepalivePolicy {
            lookup_every: Some(Duration::secs(30)),
            ..KeepalivePolicy::of_kernel()
        }),
        ..jedis()
    },
};

pub(super) const LETTUCE: ClientLibraryPreset = ClientLibraryPreset {
    name: "lettuce",
    aliases: &[],
    id: "P6",
    represents: "lettuce: a command has 60 s, also while the connection is being renewed, and is sent again on the new one",
    source: "redis/lettuce 7.7.0.RELEASE",
    release: Some("lettuce 7.7.0"),
    read: &[
        At("no CLIENT CAPA in its source", "capa"),
        At("SocketOptions.java:37", "dial_timeout"),
        At("Delay.java:44-50", "dial_backoff"),
        At(
            "ConnectionWatchdog.java (scheduleReconnect)",
            "dial_schedule",
        ),
        At("RedisURI.java:225", "command_timeout unsent_timeout"),
        At("CommandExpiryWriter.java:187-207", "on_timeout"),
        At("DefaultEndpoint.java:146", "timeout_resends"),
        At(
            "StatefulRedisPubSubConnectionImpl.java (activated, resubscribe)",
            "resubscribe",
        ),
        At("SocketOptions.java:43, 327-331", "keepalive"),
        At(
            "ConnectionWatchdog.java (scheduleReconnect)",
            "dial_attempts notices_close resend_delay",
        ),
        At(
            "AsyncCommand.java:120-126",
            "on_noreplicas on_readonly on_transient",
        ),
        At(
            "ConnectionWatchdog.java (scheduleReconnect)",
            "on_disconnect",
        ),
        At("RedisClient.java (connect)", "readonly warm_up"),
    ],
    build: lettuce,
};

pub(super) const NODE_REDIS: ClientLibraryPreset = ClientLibraryPreset {
    name: "node-redis",
    aliases: &[],
    id: "P6",
    represents: "node-redis: a command that has been sent waits for as long as the connection lives and fails with it; one that has not been sent gives up after 5 s",
    source: "redis/node-redis 6.4.0: @redis/client",
    release: Some("node-redis 6.4.0"),
    read: &[
        At("no CLIENT CAPA in its source", "capa"),
        At("dist/lib/client/socket.js:47", "dial_timeout"),
        At(
            "dist/lib/client/socket.js:450-460",
            "dial_backoff dial_attempts dial_schedule",
        ),
        At(
            "dist/lib/client/commands-queue.js (addCommand)",
            "command_timeout on_timeout",
        ),
        At("dist/lib/defaults.js:5", "unsent_timeout"),
        At("dist/lib/client/index.js:688", "timeout_resends"),
        At("dist/lib/client/pub-sub.js:343", "resubscribe"),
        At("dist/lib/client/socket.js:124-125", "keepalive"),
        At("dist/lib/client/socket.js:333-365", "notices_close"),
        At(
            "dist/lib/client/commands-queue.js:143",
            "on_noreplicas on_transient on_readonly",
        ),
        At("dist/lib/client/socket.js:178-251", "on_disconnect warm_up"),
        At("dist/lib/client/index.js:623", "readonly"),
    ],
    build: node_redis,
};

pub(super) const VALKEY_GLIDE: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-glide",
    aliases: &["glide"],
    id: "P6",
    represents: "valkey-glide without a cluster: a command has 250 ms in all, and the primary is looked up once",
    source: "valkey-io/valkey-glide v2.5.1",
    release: Some("valkey-glide 2.5.1"),
    read: &[
        At("no CLIENT CAPA in its source", "capa"),
        At("glide-core/src/client/types.rs:57", "dial_timeout"),
        At(
            "glide-core/redis-rs/redis/src/retry_strategies.rs:17-111",
            "dial_backoff dial_attempts",
        ),
        At(
            "glide-core/src/client/reconnecting_connection.rs (reconnect)",
            "dial_schedule",
        ),
        At("glide-core/src/pubsub/synchronizer.rs", "resubscribe"),
        At(
            "glide-core/src/client/mod.rs:55",
            "command_timeout unsent_timeout",
        ),
        At("glide-core/src/client/mod.rs:336", "on_timeout"),
        At(
            "glide-core/redis-rs/redis/src/aio/tokio.rs:156-173 (connect_tcp)",
            "keepalive",
        ),
        At(
            "glide-core/src/client/standalone_client.rs:759-776",
            "timeout_resends on_readonly",
        ),
        At(
            "glide-core/src/client/standalone_client.rs:759-776",
            "on_transient on_loading",
        ),
        At(
            "glide-core/src/client/standalone_client.rs:759-776",
            "on_masterdown on_noreplicas",
        ),
        At(
            "glide-core/src/client/standalone_client.rs:759-776",
            "on_disconnect",
        ),
        At(
            "glide-core/src/client/standalone_client.rs:945-949",
            "notices_close",
        ),
        At(
            "glide-core/src/client/standalone_client.rs (create_client)",
            "warm_up readonly",
        ),
    ],
    build: glide,
};

pub(super) const REDIS_PY: ClientLibraryPreset = ClientLibraryPreset {
    name: "redis-py",
    aliases: &[],
    id: "P6",
    represents: "redis-py's Redis(), blocking or with asyncio: tries again ten times after a timeout \
                 or a lost connection, unlike redis-py-from-url",
    source: "redis/redis-py 8.2.1",
    release: Some("redis-py 8.2.1"),
    read: &[
        At("no CLIENT CAPA in its source", "capa"),
        At("redis/_defaults.py:7-8", "dial_timeout command_timeout"),
        At("redis/_defaults.py:37-39", "dial_attempts timeout_resends"),
        At("redis/backoff.py:193-194", "dial_backoff resend_delay"),
        At(
            "redis/client.py:959-985",
            "on_timeout on_disconnect on_readonly on_transient on_noreplicas",
        ),
        At(
            "redis/exceptions.py (BusyLoadingError is a ConnectionError)",
            "on_loading",
        ),
        At("redis/client.py:1326", "resubscribe"),
        At("redis/connection.py:4440", "notices_close"),
        At("redis/_defaults.py:12-33", "keepalive"),
        At("redis/connection.py:4371-4449", "unsent_timeout warm_up"),
        At("redis/connection.py (on_connect)", "readonly"),
    ],
    build: redis_py,
};

pub(super) const REDIS_RS: ClientLibraryPreset = ClientLibraryPreset {
    name: "redis-rs",
    aliases: &[],
    id: "P6",
    represents: "redis-rs' blocking connection: no reply timeout, and one attempt at everything",
    source: "redis-rs/redis-rs redis-1.8.5",
    release: Some("redis-rs 1.8.5"),
    read: &[
        At("no CLIENT CAPA in its source", "capa"),
        At(
            "redis/src/client.rs:66-68",
            "dial_attempts command_timeout notices_close",
        ),
        At(
            "redis/src/connection.rs:2111",
            "timeout_resends on_readonly on_transient on_noreplicas",
        ),
        At(
            "redis/src/client.rs:66-68",
            "dial_timeout on_disconnect readonly resubscribe",
        ),
        At("redis/src/client.rs:66-68", "unsent_timeout warm_up"),
    ],
    build: bare_connection,
};

pub(super) const FRED: ClientLibraryPreset = ClientLibraryPreset {
    name: "fred",
    aliases: &[],
    id: "P6",
    represents: "fred with its default ReconnectPolicy: connects again after a second; three \
                 attempts, no reply timeout",
    source: "aembke/fred.rs v10.1.0",
    release: Some("fred 10.1.0"),
    read: &[
        At("no CLIENT CAPA in its source", "capa"),
        At("src/types/config.rs:124-133", "dial_backoff dial_attempts"),
        At(
            "src/types/config.rs:474-488",
            "dial_timeout timeout_resends",
        ),
        At("src/types/config.rs:535-538", "command_timeout"),
        At(
            "src/router/utils.rs:383-408",
            "resend_delay on_disconnect dial_schedule",
        ),
        At(
            "src/router/responses.rs:282-293",
            "on_readonly on_transient on_noreplicas",
        ),
        At("src/router/commands.rs (read_or_write)", "notices_close"),
        At("src/types/config.rs:535-538", "unsent_timeout"),
        At("src/router/replicas.rs:277", "readonly"),
        At(
            "src/clients/pubsub.rs:342, which the application must call",
            "resubscribe",
        ),
        At("src/router/utils.rs:383-408", "warm_up"),
    ],
    build: fred,
};

pub(super) const HIREDIS: ClientLibraryPreset = ClientLibraryPreset {
    name: "hiredis",
    aliases: &[],
    id: "P6",
    represents: "hiredis' blocking API: no reply timeout, and one attempt at everything",
    source: "redis/hiredis v0.14.1",
    release: Some("hiredis 0.14.1"),
    read: &[
        At("no CLIENT CAPA on the wire", "capa"),
        At("hiredis.c:656-666", "dial_attempts command_timeout"),
        At(
            "hiredis.c:780-806, 856-884",
            "timeout_resends notices_close",
        ),
        At(
            "hiredis.c:656-666",
            "dial_timeout on_disconnect readonly unsent_timeout warm_up",
        ),
        At(
            "hiredis.c:780-806, 856-884",
            "on_readonly on_transient on_noreplicas resubscribe",
        ),
    ],
    build: bare_connection,
};

pub(super) const VALKEY_GO_FAILOVER: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-go-failover",
    aliases: &[],
    id: "P7",
    represents: "valkey-go with the proposed detection of failovers: on READONLY it asks all nodes ROLE",
    source: "valkey-io/valkey-go v1.0.76 and pull request 142",
    release: Some("valkey-go, pull request 142 at ee65079"),
    read: &[
        SamePlacesAs("valkey-go-redirect"),
        At(
            "pull request 142 (ee65079), standalone.go:205-345",
            "capa on_readonly refresh",
        ),
        At(
            "standalone.go (newStandaloneClient), which dials the configured nodes",
            "warm_up",
        ),
    ],
    build: valkey_go_failover,
};

pub(super) const STACKEXCHANGE: ClientLibraryPreset = ClientLibraryPreset {
    name: "stackexchange-redis",
    aliases: &[
        "stackexchange-redis-2",
        "stackexchange-redis-3",
        "stackexchange-redis-3.1",
    ],
    id: "P6",
    represents: "StackExchange.Redis with one endpoint: a command has 5 s, and a connection that \
                 is silent for 20 s is closed",
    source: "StackExchange/StackExchange.Redis 3.1.31 and its changes up to 3.4.35",
    release: Some("StackExchange.Redis 3.4.35"),
    read: &[
        At("no CLIENT CAPA in its source", "capa"),
        OthersAt("as in stackexchange-redis-cluster"),
    ],
    build: stackexchange,
};

/// Returns a backoff that doubles exactly from `base` up to `high`, plus `jitter`.
pub(super) const fn doubling_backoff(base: Duration, high: Duration, jitter: Duration) -> Backoff {
    Backoff {
        jitter: Some(jitter),
        ..Backoff::exponential(base, high)
    }
}

/// After every 21st failure the library drops all queued commands; the model counts for each
/// command. The library gives up a partly answered pipeline when the connection is lost; the model
/// resends the rest.
fn queueing_policy(backoff: Backoff) -> Policy {
    Policy {
        dial_timeout: Duration::secs(10),
        dial_backoff: backoff,
        dial_attempts: Some(20),
        dial_schedule: ConnectBackoffScope::PerNode,
        command_timeout: None,
        // `commandTimeout` only rejects the promise. `socketTimeout` closes the connection.
        on_timeout: TimeoutAction::Keep,
        timeout_resends: None,
        resend_delay: backoff,
        resubscribe: true,
        ..no_capa()
    }
}

/// ioredis and node-redis set the idle time. The interval and the count are libuv's
/// (`uv__tcp_keepalive`).
const NODE_KEEPALIVE: KeepalivePolicy = KeepalivePolicy::from_secs(30, 1, 10);

pub(super) fn ioredis() -> Policy {
    Policy {
        keepalive: Some(NODE_KEEPALIVE),
        ..queueing_policy(doubling_backoff(
            Duration::millis(50),
            Duration::secs(5),
            Duration::millis(200),
        ))
    }
}

pub(super) fn iovalkey() -> Policy {
    queueing_policy(Backoff::linear(Duration::millis(50), Duration::secs(2)))
}

/// The library's pool tests idle connections every 30 s; the model never does.
pub(super) fn jedis() -> Policy {
    Policy {
        dial_timeout: Duration::secs(2),
        dial_attempts: Some(1),
        notices_close: false,
        command_timeout: Some(Duration::secs(2)),
        timeout_resends: Some(0),
        ..no_capa()
    }
}

/// The library's 60 s timeout runs from the command's issue; the model allows 60 s for each send.
pub(super) fn lettuce() -> Policy {
    // The default of Netty's `HashedWheelTimer`.
    let tick = Duration::millis(100);
    Policy {
        keepalive: Some(KeepalivePolicy::from_secs(13, 13, 3)),
        dial_timeout: Duration::secs(10),
        dial_backoff: Backoff {
            tick: Some(tick),
            ..doubling_backoff(Duration::millis(1), Duration::secs(30), Duration::ZERO)
        },
        // The first reconnect waits for the next tick.
        resend_delay: Backoff::exponential(tick, tick),
        dial_schedule: ConnectBackoffScope::PerNode,
        command_timeout: Some(Duration::secs(60)),
        on_timeout: TimeoutAction::Keep,
        unsent_timeout: Some(Duration::secs(60)),
        timeout_resends: None,
        resubscribe: true,
        ..no_capa()
    }
}

/// The cluster preset shares these timeouts and this backoff.
pub(super) fn node_redis() -> Policy {
    Policy {
        keepalive: Some(NODE_KEEPALIVE),
        dial_timeout: Duration::secs(5),
        dial_backoff: doubling_backoff(
            Duration::millis(50),
            Duration::secs(2),
            Duration::millis(200),
        ),
        dial_schedule: ConnectBackoffScope::PerNode,
        command_timeout: None,
        // No option closes a busy connection: each write restarts the timer of `socketTimeout`.
        on_timeout: TimeoutAction::Keep,
        unsent_timeout: Some(Duration::secs(5)),
        timeout_resends: Some(0),
        resubscribe: true,
        ..no_capa()
    }
}

pub(super) fn redis_py() -> Policy {
    let backoff = Backoff::capped(Duration::millis(20), Duration::secs(1));
    Policy {
        keepalive: Some(KeepalivePolicy::from_secs(30, 5, 3)),
        dial_backoff: backoff,
        dial_attempts: Some(11),
        timeout_resends: Some(10),
        resend_delay: backoff,
        on_loading: Some(ErrorAction::Reconnect {
            attempts: 10,
            backoff,
        }),
        resubscribe: true,
        ..no_capa()
    }
}

/// A single connection that the application replaces before its next command if it has failed.
pub(super) fn bare_connection() -> Policy {
    Policy {
        dial_timeout: NO_DIAL_TIMEOUT,
        dial_attempts: Some(1),
        notices_close: false,
        command_timeout: None,
        timeout_resends: Some(0),
        ..no_capa()
    }
}

/// fred's wait before each reconnect.
pub(super) const FRED_WAIT: Backoff = Backoff {
    jitter: Some(Duration::millis(100)),
    ..Backoff::constant(Duration::secs(1))
};

/// Assumes the default `ReconnectPolicy`. Without one, fred never reconnects.
pub(super) fn fred() -> Policy {
    Policy {
        dial_timeout: Duration::secs(10),
        dial_backoff: FRED_WAIT,
        dial_schedule: ConnectBackoffScope::PerNode,
        command_timeout: None,
        timeout_resends: Some(2),
        resend_delay: FRED_WAIT,
        ..no_capa()
    }
}

/// The library sets `TCP_USER_TIMEOUT` only on Linux. It leaves a lost host, but not a frozen server.
pub(super) fn glide() -> Policy {
    let limit = Some(Duration::millis(250));
    Policy {
        keepalive: Some(KeepalivePolicy {
            user_timeout: Some(Duration::secs(5)),
            ..KeepalivePolicy::of_kernel()
        }),
        dial_timeout: Duration::secs(2),
        dial_backoff: Backoff {
            spread: 20,
            ..doubling_backoff(
                Duration::millis(200),
                Duration::millis(3_200),
                Duration::ZERO,
            )
        },
        dial_schedule: ConnectBackoffScope::PerNode,
        resubscribe: true,
        command_timeout: limit,
        on_timeout: TimeoutAction::Keep,
        unsent_timeout: limit,
        timeout_resends: Some(0),
        ..no_capa()
    }
}

/// `ReplicaRefreshInterval` turns the detection on, and also repeats it periodically. The option has
/// no default, so the preset assumes a long interval; `refresh` sets a shorter one.
fn valkey_go_failover() -> Policy {
    Policy {
        capa: false,
        redirect: RedirectAction::Surface,
        on_readonly: ErrorAction::Rediscover {
            attempts: u32::MAX,
            backoff: VALKEY_GO_BACKOFF,
        },
        ..valkey_go()
    }
}

/// The library never resends a command. It waits 2.5 s between connection attempts, and up to 10% more
/// each time; the model omits the growth. It closes a connection that is silent for four timeouts.
pub(super) fn stackexchange() -> Policy {
    let limit = Some(Duration::secs(5));
    Policy {
        keepalive: Some(KeepalivePolicy {
            max_silence: Some(Duration::secs(20)),
            ..KeepalivePolicy::of_kernel()
        }),
        resubscribe: true,
        dial_backoff: Backoff::constant(Duration::millis(2_500)),
        dial_schedule: ConnectBackoffScope::PerNode,
        command_timeout: limit,
        on_timeout: TimeoutAction::Keep,
        unsent_timeout: limit,
        timeout_resends: Some(0),
        ..no_capa()
    }
}
