//! Presets of libraries that find the primary through Sentinel.

use super::ClientLibraryPreset;
use super::neutral::no_capa;
use super::standalone::{FRED_WAIT, fred, ioredis};
use crate::policy::{
    Backoff, DisconnectAction, DiscoveryMethod, ErrorAction, Policy, QueryConnection,
    SentinelOrder, SentinelPolicy,
};
use rebound_engine::Duration;

pub(super) const SENTINEL_AWARE: ClientLibraryPreset = ClientLibraryPreset {
    name: "sentinel-aware",
    aliases: &[],
    id: "S0",
    represents: "what Sentinel's documentation asks of clients: ask Sentinels at every connection, and check the ROLE of what they name",
    source: "valkey-io/valkey-doc: topics/sentinel-clients.md:62-94",
    release: None,
    read: &[],
    build: || {
        let (attempts, backoff) = (300, Backoff::constant(Duration::millis(100)));
        Policy {
            on_readonly: ErrorAction::Rediscover { attempts, backoff },
            on_disconnect: DisconnectAction::Rediscover { attempts, backoff },
            sentinel: Some(SentinelPolicy {
                check_role: true,
                ..QUERY_BEFORE_CONNECT
            }),
            ..no_capa()
        }
    },
};

pub(super) const REDIS_PY: ClientLibraryPreset = ClientLibraryPreset {
    name: "redis-py-sentinel",
    aliases: &["valkey-py-sentinel"],
    id: "S1",
    represents: "redis-py and valkey-py with Sentinel: the next connection asks, and an error goes to the application",
    source: "redis/redis-py 8.1.0: redis/sentinel.py; valkey-io/valkey-py 6.2.0: valkey/sentinel.py",
    release: Some("redis-py 8.1.0"),
    read: &[
        "no CLIENT CAPA in its source: capa",
        "redis/sentinel.py (check_master_state, discover_master): sentinel.ask",
        "redis/sentinel.py (SentinelManagedConnection.connect): sentinel.each_connection",
        "redis/sentinel.py (SentinelManagedConnection.connect): sentinel.check_role",
        "redis/sentinel.py, which subscribes to nothing: sentinel.on_switch",
        "redis/sentinel.py (SentinelManagedConnection.read_response): on_readonly",
        "redis/sentinel.py (SentinelManagedConnection.connect): dial_attempts on_disconnect",
    ],
    build: || Policy {
        on_readonly: ErrorAction::Leave,
        dial_attempts: Some(1),
        timeout_resends: Some(0),
        sentinel: Some(SentinelPolicy {
            ask: DiscoveryMethod::Masters,
            ..QUERY_BEFORE_CONNECT
        }),
        ..no_capa()
    },
};

/// iovalkey is a fork of ioredis, so both have the same citations.
const IOREDIS_CITATIONS: &[&str] = &[
    "no CLIENT CAPA in its source: capa",
    "RedisOptions.ts (connectTimeout): dial_timeout",
    "RedisOptions.ts (retryStrategy, maxRetriesPerRequest): on_disconnect dial_backoff",
    "RedisOptions.ts (keepAlive): keepalive",
    "RedisOptions.ts (commandTimeout): command_timeout",
    "RedisOptions.ts (reconnectOnError): on_readonly",
    "SentinelConnector/index.ts (resolveMaster): sentinel.ask",
    "SentinelConnector/index.ts (connect): sentinel.each_connection sentinel.order",
    "Redis.ts (_readyCheck): sentinel.check_role",
    "redis/event_handler.ts (connectHandler, closeHandler): sentinel.close_replica resend_delay",
    "SentinelConnector/index.ts (failoverDetector, off by default): sentinel.on_switch",
];

pub(super) const IOREDIS: ClientLibraryPreset = ClientLibraryPreset {
    name: "ioredis-sentinel",
    aliases: &[],
    id: "S2",
    represents: "ioredis with Sentinel: commands wait while it connects again, more slowly each time",
    source: "redis/ioredis 6.0.0: lib/connectors/SentinelConnector/index.ts, lib/Redis.ts",
    release: Some("ioredis 6.0.0"),
    read: IOREDIS_CITATIONS,
    build: || Policy {
        keepalive: ioredis().keepalive,
        ..waiting(ioredis().dial_backoff)
    },
};

pub(super) const IOVALKEY: ClientLibraryPreset = ClientLibraryPreset {
    name: "iovalkey-sentinel",
    aliases: &[],
    id: "S2",
    represents: "iovalkey with Sentinel: the same, with waits that grow by 50 ms",
    source: "valkey-io/iovalkey 0.4.0: lib/connectors/SentinelConnector/index.ts, lib/Redis.ts",
    release: Some("iovalkey 0.4.0"),
    read: IOREDIS_CITATIONS,
    build: || {
        waiting(Backoff {
            low: Duration::ZERO,
            high: Duration::secs(2),
            base: Duration::millis(50),
            factor: 0,
            jitter: Some(Duration::ZERO),
        })
    },
};

pub(super) const NODE_REDIS: ClientLibraryPreset = ClientLibraryPreset {
    name: "node-redis-sentinel",
    aliases: &[],
    id: "S3",
    represents: "node-redis with Sentinel: looks again each second, and a second after a Sentinel \
                 announces a change",
    source: "redis/node-redis 6.3.1: packages/client/lib/sentinel/index.ts",
    release: Some("node-redis 6.3.1"),
    read: &[
        "no CLIENT CAPA in its source: capa",
        "sentinel/index.ts (execute, maxCommandRediscovers): on_readonly on_disconnect timeout_resends",
        "sentinel/index.ts (observe): sentinel.check_role",
        "sentinel/index.ts (transform): sentinel.each_connection",
        "sentinel/index.ts (handlePubSub), by +slave, since the name of +switch-master is misspelt: sentinel.on_switch",
        "6.4.0, sentinel/utils.ts (parseNode): sentinel.ask",
        "6.4.0, dist/lib/sentinel/index.js:806-834: sentinel.order",
        "6.4.0, dist/lib/sentinel/index.js:1336: sentinel.redial",
        "6.4.0, dist/lib/client/socket.js:124-125: keepalive",
    ],
    build: || {
        let (attempts, backoff) = (16, Backoff::constant(Duration::secs(1)));
        Policy {
            on_readonly: ErrorAction::Rediscover { attempts, backoff },
            on_disconnect: DisconnectAction::Rediscover { attempts, backoff },
            timeout_resends: Some(16),
            keepalive: super::standalone::node_redis().keepalive,
            sentinel: Some(SentinelPolicy {
                ask: DiscoveryMethod::Settled,
                order: SentinelOrder::Same,
                redial: true,
                on_switch: Some(Duration::secs(1)),
                ..QUERY_BEFORE_CONNECT
            }),
            ..no_capa()
        }
    },
};

pub(super) const GO_REDIS: ClientLibraryPreset = ClientLibraryPreset {
    name: "go-redis-sentinel",
    aliases: &[],
    id: "S4",
    represents: "go-redis with Sentinel: each dial asks, and +switch-master closes connections to \
                 the old primary",
    source: "redis/go-redis 00332b25: sentinel.go",
    release: Some("go-redis, commit 00332b25"),
    read: &[
        "no CLIENT CAPA in its source: capa",
        "sentinel.go (MasterAddr): sentinel.ask sentinel.check_role",
        "sentinel.go (masterReplicaDialer): sentinel.each_connection",
        "sentinel.go (listen, trySwitchMaster): sentinel.on_switch",
        "9.22.0, sentinel.go:671: keepalive",
    ],
    build: || Policy {
        sentinel: Some(SentinelPolicy {
            on_switch: Some(Duration::ZERO),
            ..QUERY_BEFORE_CONNECT
        }),
        ..super::standalone::go_redis()
    },
};

pub(super) const JEDIS: ClientLibraryPreset = ClientLibraryPreset {
    name: "jedis-sentinel",
    aliases: &[],
    id: "S5",
    represents: "jedis with Sentinel: knows only the primary that it was told at the start, or by +switch-master",
    source: "redis/jedis 07c99d97: SentineledConnectionProvider.java",
    release: Some("jedis, commit 07c99d97"),
    read: &[
        "no CLIENT CAPA in its source: capa",
        "SentineledConnectionProvider.java (initSentinels): sentinel.ask sentinel.check_role",
        "SentineledConnectionProvider.java (getConnection): sentinel.each_connection",
        "SentineledConnectionProvider.java (SentinelListener): sentinel.on_switch",
    ],
    build: || Policy {
        sentinel: Some(SentinelPolicy {
            each_connection: false,
            on_switch: Some(Duration::ZERO),
            ..QUERY_BEFORE_CONNECT
        }),
        ..super::standalone::jedis()
    },
};

pub(super) const LETTUCE: ClientLibraryPreset = ClientLibraryPreset {
    name: "lettuce-sentinel",
    aliases: &[],
    id: "S6",
    represents: "lettuce's MasterReplica with Sentinel: asks five seconds after the first event",
    source: "redis/lettuce 1241b101: masterreplica/SentinelTopologyRefresh.java",
    release: Some("lettuce, commit 1241b101"),
    read: &[
        "no CLIENT CAPA in its source: capa",
        "SentinelTopologyProvider.java (getNodesAsync): sentinel.ask sentinel.check_role",
        "SentinelConnector.java (connectAsync): sentinel.each_connection",
        "SentinelTopologyRefresh.java (processMessage, TimedSemaphore): sentinel.on_switch",
    ],
    build: || Policy {
        sentinel: Some(SentinelPolicy {
            each_connection: false,
            on_switch: Some(Duration::secs(5)),
            ..QUERY_BEFORE_CONNECT
        }),
        ..super::standalone::lettuce()
    },
};

pub(super) const REDISSON: ClientLibraryPreset = ClientLibraryPreset {
    name: "redisson-sentinel",
    aliases: &[],
    id: "S7",
    represents: "redisson with Sentinel: asks each second",
    source: "redisson/redisson 002f1932: connection/SentinelConnectionManager.java",
    release: Some("redisson, commit 002f1932"),
    read: &[
        "no CLIENT CAPA with Sentinel: capa",
        "SentinelConnectionManager.java (checkMasterChange): sentinel.ask sentinel.check_role",
        "SentinelConnectionManager.java (scheduleChangeCheck): refresh sentinel.each_connection",
        "SentinelConnectionManager.java, which subscribes to nothing: sentinel.on_switch",
    ],
    build: || Policy {
        capa: false,
        warm_up: false,
        refresh: Some(Duration::secs(1)),
        sentinel: Some(SentinelPolicy {
            each_connection: false,
            ..QUERY_BEFORE_CONNECT
        }),
        ..super::redirecting::redisson()
    },
};

pub(super) const STACKEXCHANGE: ClientLibraryPreset = ClientLibraryPreset {
    name: "stackexchange-redis-sentinel",
    aliases: &[],
    id: "S7",
    represents: "StackExchange.Redis with Sentinel: asks each second while it is not connected, and at +switch-master",
    source: "StackExchange/StackExchange.Redis 028637de: ConnectionMultiplexer.Sentinel.cs",
    release: Some("StackExchange.Redis, commit 028637de"),
    read: &[
        "no CLIENT CAPA in its source: capa",
        "ConnectionMultiplexer.Sentinel.cs (GetConfiguredMasterForService): sentinel.ask",
        "ConnectionMultiplexer.Sentinel.cs (GetSentinelMasterConnection): sentinel.check_role",
        "ConnectionMultiplexer.Sentinel.cs (OnManagedConnectionFailed): on_disconnect",
        "ConnectionMultiplexer.Sentinel.cs (OnManagedConnectionFailed): sentinel.each_connection",
        "ConnectionMultiplexer.Sentinel.cs (InitializeSentinel): sentinel.on_switch",
    ],
    build: || {
        let (attempts, backoff) = (5, Backoff::constant(Duration::secs(1)));
        Policy {
            on_disconnect: DisconnectAction::Rediscover { attempts, backoff },
            sentinel: Some(SentinelPolicy {
                check_role: true,
                on_switch: Some(Duration::ZERO),
                ..QUERY_BEFORE_CONNECT
            }),
            ..no_capa()
        }
    },
};

pub(super) const VALKEY_GO: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-go-sentinel",
    aliases: &["rueidis-sentinel"],
    id: "S5",
    represents: "valkey-go with Sentinel: dials the same address until a Sentinel announces \
                 another",
    source: "valkey-io/valkey-go 016fdfe4: sentinel.go",
    release: Some("valkey-go, commit 016fdfe4"),
    read: &[
        "no CLIENT CAPA with Sentinel: capa",
        "sentinel.go (listWatch): sentinel.ask",
        "sentinel.go (switchTargetRetry): sentinel.check_role",
        "sentinel.go (pick): sentinel.each_connection",
        "sentinel.go (listWatch): sentinel.on_switch",
    ],
    build: || Policy {
        sentinel: Some(SentinelPolicy {
            each_connection: false,
            check_role: true,
            on_switch: Some(Duration::ZERO),
            ..QUERY_BEFORE_CONNECT
        }),
        ..no_capa()
    },
};

pub(super) const REDIS_RS: ClientLibraryPreset = ClientLibraryPreset {
    name: "redis-rs-sentinel",
    aliases: &[],
    id: "S1",
    represents: "redis-rs with Sentinel: the application asks for a new connection after an error",
    source: "redis-rs 06cb0d9d: redis/src/sentinel.rs",
    release: Some("redis-rs, commit 06cb0d9d"),
    read: &[
        "no CLIENT CAPA in its source: capa",
        "sentinel.rs (find_valid_master): sentinel.ask sentinel.check_role",
        "sentinel.rs (SentinelClient.get_connection): sentinel.each_connection",
        "sentinel.rs, which subscribes to nothing: sentinel.on_switch",
        "1.8.5, sentinel.rs:427-445, 1344-1347: ask_over",
        "1.8.5, sentinel.rs (find_master_address): sentinel.order",
    ],
    build: || Policy {
        ask_over: QueryConnection::New,
        on_readonly: ErrorAction::Leave,
        dial_attempts: Some(1),
        timeout_resends: Some(0),
        sentinel: Some(SentinelPolicy {
            ask: DiscoveryMethod::Masters,
            order: SentinelOrder::UntilConfirmed,
            check_role: true,
            ..QUERY_BEFORE_CONNECT
        }),
        ..no_capa()
    },
};

pub(super) const FRED: ClientLibraryPreset = ClientLibraryPreset {
    name: "fred-sentinel",
    aliases: &[],
    id: "S2",
    represents: "fred with Sentinel and its default ReconnectPolicy: commands wait while it asks once a second",
    source: "aembke/fred.rs v10.1.0",
    release: Some("fred 10.1.0"),
    read: &[
        "no CLIENT CAPA in its source: capa",
        "src/types/config.rs:124-133: dial_backoff dial_attempts",
        "src/types/config.rs:474-488: dial_timeout timeout_resends",
        "src/types/config.rs:535-538: command_timeout",
        "src/router/utils.rs:383-408: resend_delay on_disconnect",
        "src/router/responses.rs:282-293: on_readonly on_transient on_noreplicas",
        "src/router/sentinel.rs:196: sentinel.ask",
        "src/router/sentinel.rs:236: sentinel.check_role sentinel.close_replica",
        "src/router/sentinel.rs:318: sentinel.each_connection sentinel.on_switch",
    ],
    build: || Policy {
        on_disconnect: DisconnectAction::Rediscover {
            attempts: u32::MAX,
            backoff: FRED_WAIT,
        },
        sentinel: Some(SentinelPolicy {
            check_role: true,
            close_replica: true,
            ..QUERY_BEFORE_CONNECT
        }),
        ..fred()
    },
};

/// Queries a Sentinel before each connection, and trusts the answer.
const QUERY_BEFORE_CONNECT: SentinelPolicy = SentinelPolicy {
    ask: DiscoveryMethod::Address,
    order: SentinelOrder::UntilNamed,
    each_connection: true,
    check_role: false,
    close_replica: false,
    redial: false,
    on_switch: None,
};

/// The policy of ioredis and iovalkey, which queue commands while they reconnect, for up to 20
/// attempts.
fn waiting(backoff: Backoff) -> Policy {
    Policy {
        dial_timeout: Duration::secs(10),
        dial_backoff: backoff,
        command_timeout: None,
        timeout_resends: None,
        resend_delay: backoff,
        on_disconnect: DisconnectAction::Rediscover {
            attempts: 20,
            backoff,
        },
        sentinel: Some(SentinelPolicy {
            order: SentinelOrder::InTurn,
            check_role: true,
            close_replica: true,
            ..QUERY_BEFORE_CONNECT
        }),
        ..no_capa()
    }
}
