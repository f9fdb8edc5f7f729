//! Settings that model the client libraries that find the primary through Sentinel.

use super::Citation::{At, OthersAt, SamePlacesAs};
use super::ClientLibraryPreset;
use super::neutral::no_capa;
use super::redirecting::valkey_go;
use super::standalone::{FRED_WAIT, bare_connection, fred, ioredis, iovalkey, node_redis};
use crate::policy::{
    Backoff, ConnectBackoffScope, DisconnectAction, ErrorAction, InternalQueryConnMode,
    PipelineResendScope, Policy, PrimaryAddressQuery, RedirectAction, SentinelClientPolicy,
    SentinelQueryOrder,
};
use rebound_engine::Duration;

pub(super) const SENTINEL_AWARE: ClientLibraryPreset = ClientLibraryPreset {
    name: "sentinel-aware",
    id: "S0",
    represents: "what Sentinel's documentation asks of clients: ask Sentinels at every connection, and check the ROLE of what they name",
    source: "valkey-io/valkey-doc: topics/sentinel-clients.md:62-94",
    build: || {
        let (attempts, backoff) = (300, Backoff::constant(Duration::millis(100)));
        Policy {
            on_readonly: ErrorAction::Rediscover { attempts, backoff },
            on_disconnect: DisconnectAction::Rediscover { attempts, backoff },
            sentinel: Some(SentinelClientPolicy {
                check_role: true,
                ..QUERY_BEFORE_CONNECT
            }),
            ..no_capa()
        }
    },
    ..super::neutral::WARM
};

pub(super) const REDIS_PY: ClientLibraryPreset = ClientLibraryPreset {
    name: "redis-py-sentinel",
    id: "S1",
    represents: "redis-py with Sentinel: the next connection asks, and an error goes to the \
                 application",
    read: &[
        At("no CLIENT CAPA in its source", "capa"),
        At(
            "redis/sentinel.py (check_master_state, discover_master)",
            "sentinel.ask",
        ),
        At(
            "redis/sentinel.py:48-70",
            "sentinel.each_connection sentinel.check_role on_disconnect",
        ),
        At(
            "redis/sentinel.py, which subscribes to nothing",
            "sentinel.on_switch",
        ),
        At(
            "redis/sentinel.py (SentinelManagedConnection.read_response)",
            "on_readonly",
        ),
        At(
            "redis/connection.py:1066-1067",
            "dial_timeout command_timeout",
        ),
        At("redis/connection.py:1165", "dial_attempts timeout_resends"),
        At(
            "redis/sentinel.py:97-107",
            "on_transient on_loading on_masterdown",
        ),
        At("redis/_defaults.py:12-33", "keepalive"),
        At(
            "redis/connection.py:4371-4449",
            "unsent_timeout warm_up notices_close",
        ),
        At("redis/connection.py (on_connect)", "readonly"),
        At("redis/connection.py:1778", "on_timeout"),
        At("redis/sentinel.py:97-107", "on_noreplicas"),
        At("redis/client.py:1391-1420", "resubscribe"),
    ],
    build: || Policy {
        keepalive: super::standalone::redis_py().keepalive,
        on_transient: ErrorAction::Leave,
        on_loading: Some(ErrorAction::Surface),
        on_masterdown: Some(ErrorAction::Surface),
        ..valkey_py()
    },
    ..super::standalone::REDIS_PY
};

pub(super) const VALKEY_PY: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-py-sentinel",
    represents: "valkey-py with Sentinel: like redis-py, but without keepalive or a timeout for \
                 Sentinels, and it keeps the connection after UNBLOCKED",
    source: "valkey-io/valkey-py 6.2.0",
    release: Some("valkey-py 6.2.0"),
    read: &[
        At("no CLIENT CAPA in its source", "capa"),
        At(
            "valkey/sentinel.py (check_master_state, discover_master)",
            "sentinel.ask",
        ),
        At(
            "valkey/sentinel.py:49-63",
            "sentinel.each_connection sentinel.check_role on_disconnect",
        ),
        At(
            "valkey/sentinel.py, which subscribes to nothing",
            "sentinel.on_switch",
        ),
        At(
            "valkey/sentinel.py (SentinelManagedConnection.read_response)",
            "on_readonly",
        ),
        At(
            "valkey/connection.py:159-160",
            "dial_timeout command_timeout",
        ),
        At(
            "valkey/sentinel.py (Sentinel.__init__), valkey/client.py:180-181",
            "sentinel.waits_forever",
        ),
        At("valkey/connection.py:228", "dial_attempts timeout_resends"),
        At(
            "valkey/client.py (_disconnect_raise_connect)",
            "resubscribe",
        ),
        At(
            "valkey/connection.py:1131-1165",
            "notices_close unsent_timeout warm_up",
        ),
        At(
            "valkey/client.py:560-571",
            "on_noreplicas on_transient on_timeout",
        ),
        At("valkey/connection.py (on_connect)", "readonly"),
    ],
    build: || {
        let mut policy = valkey_py();
        if let Some(sentinel) = &mut policy.sentinel {
            sentinel.waits_forever = true;
        }
        policy
    },
    ..REDIS_PY
};

pub(super) const IOREDIS: ClientLibraryPreset = ClientLibraryPreset {
    name: "ioredis-sentinel",
    id: "S2",
    represents: "ioredis with Sentinel: commands wait while it connects again, more slowly each time",
    read: &[
        At("no CLIENT CAPA in its source", "capa"),
        At("RedisOptions.js (connectTimeout)", "dial_timeout"),
        At(
            "RedisOptions.js (retryStrategy, maxRetriesPerRequest)",
            "on_disconnect dial_backoff",
        ),
        At("RedisOptions.js (keepAlive)", "keepalive"),
        At("RedisOptions.js (commandTimeout)", "command_timeout"),
        At(
            "RedisOptions.js (autoResubscribe, autoResendUnfulfilledCommands)",
            "resubscribe timeout_resends",
        ),
        At("RedisOptions.js (reconnectOnError)", "on_readonly"),
        At("SentinelConnector/index.js (resolveMaster)", "sentinel.ask"),
        At(
            "SentinelConnector/index.js (connect)",
            "sentinel.each_connection sentinel.order",
        ),
        At("Redis.js (_readyCheck)", "sentinel.check_role"),
        At(
            "redis/event_handler.js (connectHandler, closeHandler)",
            "sentinel.close_replica resend_delay",
        ),
        At(
            "SentinelConnector/index.js (failoverDetector, off by default)",
            "sentinel.on_switch",
        ),
        At(
            "redis/event_handler.js (closeHandler)",
            "dial_attempts dial_schedule notices_close",
        ),
        At(
            "RedisOptions.js (reconnectOnError)",
            "on_transient on_noreplicas",
        ),
        At(
            "RedisOptions.js (enableOfflineQueue, readOnly, lazyConnect)",
            "unsent_timeout readonly warm_up",
        ),
    ],
    build: || queueing_sentinel_policy(ioredis()),
    ..super::standalone::IOREDIS
};

/// iovalkey is a fork of ioredis, so both have the same citations.
pub(super) const IOVALKEY: ClientLibraryPreset = ClientLibraryPreset {
    name: "iovalkey-sentinel",
    represents: "iovalkey with Sentinel: the same, with waits that grow by 50 ms",
    source: "valkey-io/iovalkey 0.4.0",
    release: Some("iovalkey 0.4.0"),
    build: || queueing_sentinel_policy(iovalkey()),
    ..IOREDIS
};

pub(super) const NODE_REDIS: ClientLibraryPreset = ClientLibraryPreset {
    name: "node-redis-sentinel",
    id: "S3",
    represents: "node-redis with Sentinel: looks again each second, and a second after a Sentinel \
                 announces a change",
    read: &[
        SamePlacesAs("node-redis"),
        At(
            "dist/lib/sentinel/index.js:841-882",
            "on_readonly on_disconnect timeout_resends",
        ),
        At(
            "dist/lib/sentinel/index.js:841-882",
            "sentinel.each_connection",
        ),
        At(
            "dist/lib/sentinel/index.js:1166-1213",
            "sentinel.check_role",
        ),
        At(
            "dist/lib/sentinel/index.js:885, by +slave, since +switch-master is misspelt",
            "sentinel.on_switch",
        ),
        At("dist/lib/sentinel/utils.js (parseNode)", "sentinel.ask"),
        At("dist/lib/sentinel/index.js:806-834", "sentinel.order"),
        At("dist/lib/sentinel/index.js:1336", "sentinel.redial"),
        At(
            "dist/lib/sentinel/pub-sub-proxy.js (changeNode)",
            "resubscribe",
        ),
        At(
            "dist/lib/sentinel/index.js:841-882",
            "on_noreplicas on_transient unsent_timeout",
        ),
        At("dist/lib/sentinel/index.js:1236, 1315-1354", "warm_up"),
        At("measured (reports/presets.md)", "linger"),
    ],
    build: || {
        let (attempts, backoff) = (17, Backoff::constant(Duration::secs(1)));
        Policy {
            on_readonly: ErrorAction::Rediscover { attempts, backoff },
            on_disconnect: DisconnectAction::Rediscover { attempts, backoff },
            // Commands wait for discovery before they reach a connection's queue.
            dial_schedule: ConnectBackoffScope::PerCommand,
            unsent_timeout: None,
            timeout_resends: Some(16),
            linger: CLOSE_AT_ONCE,
            sentinel: Some(SentinelClientPolicy {
                ask: PrimaryAddressQuery::Settled,
                order: SentinelQueryOrder::Same,
                redial: true,
                on_switch: Some(Duration::secs(1)),
                ..QUERY_BEFORE_CONNECT
            }),
            ..node_redis()
        }
    },
    ..super::standalone::NODE_REDIS
};

pub(super) const JEDIS: ClientLibraryPreset = ClientLibraryPreset {
    name: "jedis-sentinel",
    id: "S5",
    represents: "jedis with Sentinel: knows only the primary that it was told at the start, or by +switch-master",
    read: &[
        SamePlacesAs("jedis"),
        At(
            "SentineledConnectionProvider.java:246",
            "sentinel.ask sentinel.check_role",
        ),
        At(
            "SentineledConnectionProvider.java:172-179",
            "sentinel.each_connection",
        ),
        At(
            "SentineledConnectionProvider.java:329-379",
            "sentinel.on_switch",
        ),
        At(
            "DefaultCommandExecutor.java:22-26",
            "on_readonly on_transient on_loading on_masterdown",
        ),
        At("Connection.java:477-488", "on_timeout"),
        At("measured (reports/presets.md)", "refresh"),
    ],
    build: || Policy {
        // The library listens to every Sentinel, and the model to one. Polling stands for the
        // others, so that one silent Sentinel does not hide the switch.
        refresh: Some(Duration::secs(2)),
        sentinel: Some(SentinelClientPolicy {
            each_connection: false,
            on_switch: Some(Duration::ZERO),
            ..QUERY_BEFORE_CONNECT
        }),
        ..super::standalone::jedis()
    },
    ..super::standalone::JEDIS
};

pub(super) const LETTUCE: ClientLibraryPreset = ClientLibraryPreset {
    name: "lettuce-sentinel",
    id: "S2",
    represents: "lettuce's RedisClient.connect() with Sentinel, which Spring uses unless readFrom \
                 is set: asks only when it reconnects, and no timeout closes its connection",
    read: &[
        At(
            "RedisClient.java:746-754",
            "sentinel.ask sentinel.check_role",
        ),
        At(
            "RedisClient.java:329, 698-705",
            "sentinel.each_connection on_disconnect",
        ),
        At(
            "RedisClient.java, which subscribes to nothing",
            "sentinel.on_switch",
        ),
        OthersAt("as in lettuce"),
    ],
    build: || Policy {
        // Commands stay queued while no Sentinel answers.
        on_disconnect: DisconnectAction::Rediscover {
            attempts: u32::MAX,
            backoff: super::standalone::lettuce().dial_backoff,
        },
        sentinel: Some(QUERY_BEFORE_CONNECT),
        ..super::standalone::lettuce()
    },
    ..super::standalone::LETTUCE
};

pub(super) const LETTUCE_MASTER_REPLICA: ClientLibraryPreset = ClientLibraryPreset {
    name: "lettuce-master-replica-sentinel",
    id: "S6",
    represents: "lettuce's MasterReplica with Sentinel: asks five seconds after the first event, \
                 and then closes its connection to the old primary",
    read: &[
        SamePlacesAs("lettuce"),
        At(
            "SentinelTopologyProvider.java:85-103",
            "sentinel.ask sentinel.check_role",
        ),
        At(
            "MasterReplicaConnectionProvider.java:272-281",
            "sentinel.each_connection",
        ),
        At("SentinelTopologyRefresh.java:288-355", "sentinel.on_switch"),
        At("MasterReplicaChannelWriter.java:67-95", "readonly warm_up"),
        At(
            "StatefulRedisPubSubConnectionImpl.java:127-156",
            "resubscribe",
        ),
        At(
            "MasterReplicaConnectionProvider.java:181-212; DefaultEndpoint.java:609",
            "sentinel.fails_waiting",
        ),
        At(
            "MasterReplicaTopologyRefresh.java:56-75",
            "sentinel.checks_nodes",
        ),
    ],
    build: || Policy {
        sentinel: Some(SentinelClientPolicy {
            each_connection: false,
            on_switch: Some(Duration::secs(5)),
            fails_waiting: true,
            checks_nodes: true,
            ..QUERY_BEFORE_CONNECT
        }),
        ..super::standalone::lettuce()
    },
    ..super::standalone::LETTUCE
};

pub(super) const REDISSON: ClientLibraryPreset = ClientLibraryPreset {
    name: "redisson-sentinel",
    id: "S7",
    represents: "redisson with Sentinel: asks each second",
    read: &[
        SamePlacesAs("redisson-redirect"),
        At("Config.java:115", "capa"),
        At(
            "SentinelConnectionManager.java:515",
            "sentinel.ask sentinel.check_role",
        ),
        At(
            "SentinelConnectionManager.java:311-324",
            "sentinel.each_connection",
        ),
        At("SentinelServersConfig.java:48", "refresh"),
        At(
            "SentinelConnectionManager.java, which subscribes to nothing",
            "sentinel.on_switch",
        ),
        At("SentinelConnectionManager.java:311-324", "refresh_delay"),
    ],
    build: || Policy {
        capa: false,
        refresh: Some(Duration::secs(1)),
        sentinel: Some(SentinelClientPolicy {
            each_connection: false,
            ..QUERY_BEFORE_CONNECT
        }),
        ..super::redirecting::redisson()
    },
    ..super::redirecting::REDISSON
};

pub(super) const STACKEXCHANGE_2: ClientLibraryPreset = ClientLibraryPreset {
    name: "stackexchange-redis-2-sentinel",
    aliases: &[],
    id: "S7",
    represents: "StackExchange.Redis with Sentinel before 3.0.25: ignores a switch between \
                 nodes that it knows, and keeps writing to the demoted one",
    source: "StackExchange/StackExchange.Redis 028637de (after 2.5.61); 544785cf fixes it",
    release: Some("StackExchange.Redis, commit 028637de"),
    read: &[
        At("no CLIENT CAPA in its source", "capa"),
        At(
            "ConnectionMultiplexer.Sentinel.cs (GetSentinelMasterConnection)",
            "sentinel.ask",
        ),
        At(
            "ConnectionMultiplexer.Sentinel.cs (GetSentinelMasterConnection)",
            "sentinel.check_role",
        ),
        At(
            "ConnectionMultiplexer.Sentinel.cs (OnManagedConnectionFailed)",
            "on_disconnect",
        ),
        At(
            "ConnectionMultiplexer.Sentinel.cs:377-419",
            "sentinel.each_connection sentinel.on_switch",
        ),
        At(
            "DefaultOptionsProvider.cs:154",
            "command_timeout unsent_timeout",
        ),
        At(
            "PhysicalConnection.cs (RecordConnectionFailed)",
            "notices_close timeout_resends",
        ),
        At(
            "PhysicalConnection.cs (ReusableReadOnlyCommand)",
            "readonly",
        ),
        At("ConnectionMultiplexer.cs (ActivateAllServers)", "warm_up"),
        At("ExponentialRetry.cs (ShouldRetry)", "dial_attempts"),
        At(
            "ResultProcessor.cs (SetResult)",
            "on_noreplicas on_readonly on_transient",
        ),
        At(
            "ConfigurationOptions.cs (ConnectTimeout, ReconnectRetryPolicy)",
            "dial_timeout",
        ),
        At(
            "ConfigurationOptions.cs (ConnectTimeout, ReconnectRetryPolicy)",
            "dial_backoff",
        ),
        At("PhysicalConnection.cs:652", "on_timeout"),
        At("PhysicalBridge.cs (OnHeartbeat), since 2.7.10", "keepalive"),
        At("ServerEndPoint.cs:658", "resubscribe"),
    ],
    build: || {
        stackexchange(SentinelClientPolicy {
            each_connection: false,
            ..QUERY_BEFORE_CONNECT
        })
    },
};

pub(super) const STACKEXCHANGE_3_1: ClientLibraryPreset = ClientLibraryPreset {
    name: "stackexchange-redis-3.1-sentinel",
    aliases: &[],
    represents: "StackExchange.Redis with Sentinel from 3.0.25 to 3.4.0: asks each second while it \
                 is not connected, and at +switch-master",
    source: "StackExchange/StackExchange.Redis 3.1.31",
    release: Some("StackExchange.Redis 3.1.31"),
    read: &[
        SamePlacesAs("stackexchange-redis-2-sentinel"),
        At(
            "ConnectionMultiplexer.Sentinel.cs:434-499",
            "sentinel.each_connection sentinel.on_switch",
        ),
        At(
            "DefaultOptionsProvider.cs:206",
            "command_timeout unsent_timeout",
        ),
        At("PhysicalConnection.cs:837", "on_timeout"),
        At("PhysicalBridge.cs:674-687", "keepalive"),
        At("ServerEndPoint.cs:778", "resubscribe"),
    ],
    build: || {
        stackexchange(SentinelClientPolicy {
            on_switch: Some(Duration::ZERO),
            ..QUERY_BEFORE_CONNECT
        })
    },
    ..STACKEXCHANGE_2
};

/// The library asks Sentinel once `INFO` shows the demotion. The model follows the demoted node.
pub(super) const STACKEXCHANGE: ClientLibraryPreset = ClientLibraryPreset {
    name: "stackexchange-redis-sentinel",
    aliases: &["stackexchange-redis-3-sentinel"],
    represents: "StackExchange.Redis with Sentinel: asks each second while it is not connected, and \
                 at +switch-master; it leaves a demoted primary within a minute",
    source: "StackExchange/StackExchange.Redis 3.1.31 and its changes up to 3.4.35",
    release: Some("StackExchange.Redis 3.4.35"),
    read: &[
        SamePlacesAs("stackexchange-redis-3.1-sentinel"),
        At(
            "ConnectionMultiplexer.Sentinel.cs (RecoverDemotedPrimary)",
            "refresh",
        ),
    ],
    build: || Policy {
        refresh: Some(Duration::secs(60)),
        ..STACKEXCHANGE_3_1.policy()
    },
    ..STACKEXCHANGE_2
};

pub(super) const VALKEY_SWIFT: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-swift-sentinel",
    id: "S1",
    represents: "valkey-swift with Sentinel, since 1.7: asks before each connection, and follows \
                 redirects",
    read: &[
        SamePlacesAs("valkey-swift"),
        At(
            "ValkeyConnectionFactory.swift:115-140 of 1.7.0",
            "sentinel.ask sentinel.each_connection sentinel.check_role sentinel.on_switch",
        ),
    ],
    build: || Policy {
        sentinel: Some(SentinelClientPolicy {
            check_role: true,
            ..QUERY_BEFORE_CONNECT
        }),
        ..super::redirecting::valkey_swift()
    },
    ..super::redirecting::VALKEY_SWIFT
};

pub(super) const VALKEY_GO: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-go-sentinel",
    aliases: &["rueidis-sentinel", "valkey-go-1.0.80-sentinel"],
    id: "S5",
    represents: "valkey-go with Sentinel: dials the same address until a Sentinel announces \
                 another, and retries only reads",
    read: &[
        SamePlacesAs("valkey-go-redirect"),
        At("no CLIENT CAPA with Sentinel", "capa"),
        At("sentinel.go:605-649", "sentinel.ask sentinel.on_switch"),
        At("sentinel.go:471", "sentinel.check_role"),
        At("sentinel.go:366-380", "sentinel.each_connection"),
        At(
            "sentinel.go:80-100",
            "retry_commands dial_attempts timeout_resends",
        ),
        At(
            "sentinel.go:341-349",
            "on_readonly on_transient on_loading on_masterdown on_noreplicas",
        ),
        At("sentinel.go (Receive)", "resubscribe"),
        At("sentinel.go (newSentinelClient)", "warm_up"),
        At("measured (reports/presets.md)", "linger"),
    ],
    build: || Policy {
        capa: false,
        redirect: RedirectAction::Surface,
        linger: Duration::secs(1),
        batch: PipelineResendScope::Each,
        sentinel: Some(SentinelClientPolicy {
            each_connection: false,
            check_role: true,
            on_switch: Some(Duration::ZERO),
            ..QUERY_BEFORE_CONNECT
        }),
        ..valkey_go()
    },
    ..super::redirecting::VALKEY_GO_REDIRECT
};

pub(super) const REDIS_RS: ClientLibraryPreset = ClientLibraryPreset {
    name: "redis-rs-sentinel",
    id: "S1",
    represents: "redis-rs with Sentinel: the application asks for a new connection after an error",
    read: &[
        At("no CLIENT CAPA in its source", "capa"),
        At(
            "sentinel.rs (find_valid_master)",
            "sentinel.ask sentinel.check_role",
        ),
        At(
            "sentinel.rs (SentinelClient.get_connection)",
            "sentinel.each_connection",
        ),
        At(
            "sentinel.rs, which subscribes to nothing",
            "sentinel.on_switch",
        ),
        At("sentinel.rs:427-445, 1344-1347", "ask_over"),
        At("sentinel.rs (find_master_address)", "sentinel.order"),
        At(
            "client.rs:66-68",
            "dial_attempts command_timeout timeout_resends notices_close",
        ),
        At(
            "client.rs:66-68",
            "dial_timeout on_disconnect readonly resubscribe unsent_timeout warm_up",
        ),
        At(
            "connection.rs:2111, after which the application reconnects",
            "on_readonly on_transient",
        ),
        At(
            "connection.rs:2111, after which the application reconnects",
            "on_noreplicas",
        ),
    ],
    build: || Policy {
        ask_over: InternalQueryConnMode::New,
        on_readonly: ErrorAction::Leave,
        sentinel: Some(SentinelClientPolicy {
            ask: PrimaryAddressQuery::Masters,
            order: SentinelQueryOrder::UntilConfirmed,
            check_role: true,
            ..QUERY_BEFORE_CONNECT
        }),
        ..bare_connection()
    },
    ..super::standalone::REDIS_RS
};

pub(super) const FRED: ClientLibraryPreset = ClientLibraryPreset {
    name: "fred-sentinel",
    id: "S2",
    represents: "fred with Sentinel and its default ReconnectPolicy: commands wait while it asks once a second",
    read: &[
        SamePlacesAs("fred"),
        At("src/router/sentinel.rs:196", "sentinel.ask"),
        At(
            "src/router/sentinel.rs:236",
            "sentinel.check_role sentinel.close_replica",
        ),
        At(
            "src/router/sentinel.rs:318",
            "sentinel.each_connection sentinel.on_switch",
        ),
        At("src/router/sentinel.rs:318-347", "warm_up"),
    ],
    build: || Policy {
        dial_schedule: ConnectBackoffScope::PerCommand,
        on_disconnect: DisconnectAction::Rediscover {
            attempts: u32::MAX,
            backoff: FRED_WAIT,
        },
        sentinel: Some(SentinelClientPolicy {
            check_role: true,
            close_replica: true,
            ..QUERY_BEFORE_CONNECT
        }),
        ..fred()
    },
    ..super::standalone::FRED
};

/// The `linger` of a library that interrupts the commands at its old primary. Zero would wait for them.
pub(super) const CLOSE_AT_ONCE: Duration = Duration::millis(1);

/// Queries a Sentinel before each connection, and trusts the answer.
pub(super) const QUERY_BEFORE_CONNECT: SentinelClientPolicy = SentinelClientPolicy {
    ask: PrimaryAddressQuery::Address,
    order: SentinelQueryOrder::UntilNamed,
    each_connection: true,
    check_role: false,
    close_replica: false,
    redial: false,
    on_switch: None,
    fails_waiting: false,
    checks_nodes: false,
    waits_forever: false,
};

/// Adds Sentinel to ioredis or iovalkey, which queue commands while they reconnect, for up to 20
/// attempts.
fn queueing_sentinel_policy(standalone_policy: Policy) -> Policy {
    let backoff = standalone_policy.dial_backoff;
    Policy {
        on_disconnect: DisconnectAction::Rediscover {
            attempts: 20,
            backoff,
        },
        sentinel: Some(SentinelClientPolicy {
            order: SentinelQueryOrder::InTurn,
            check_role: true,
            close_replica: true,
            ..QUERY_BEFORE_CONNECT
        }),
        ..standalone_policy
    }
}

/// Sentinel's pool creates bare connections, which have a 5 s timeout and no retries whatever the
/// defaults of the client class are.
pub(super) fn valkey_py() -> Policy {
    Policy {
        on_readonly: ErrorAction::Leave,
        dial_attempts: Some(1),
        timeout_resends: Some(0),
        sentinel: Some(SentinelClientPolicy {
            ask: PrimaryAddressQuery::Masters,
            ..QUERY_BEFORE_CONNECT
        }),
        ..no_capa()
    }
}

/// The library asks the Sentinels each second while it cannot connect.
fn stackexchange(sentinel: SentinelClientPolicy) -> Policy {
    Policy {
        on_disconnect: DisconnectAction::Rediscover {
            attempts: 6,
            backoff: Backoff::constant(Duration::secs(1)),
        },
        warm_up: true,
        dial_schedule: ConnectBackoffScope::PerCommand,
        sentinel: Some(SentinelClientPolicy {
            check_role: true,
            ..sentinel
        }),
        ..super::standalone::stackexchange()
    }
}
