//! Presets of cluster clients. A parameter that the sources do not give has the value of
//! [`neutral`].

use super::ClientLibraryPreset;
use super::neutral::{retry, warm};
use super::redirecting::{self, SLOW_BACKOFF};
use super::standalone::{FRED_WAIT, doubling, node_redis};
use crate::policy::default_triggers;
use crate::policy::{
    Backoff, ClusterPolicy, ErrorAction, InitialTargetNode, Policy, QueryConnection, ReadFrom,
    RedirectScope, RefreshPolicy, RefreshTarget, RefreshTrigger, SelfRedirectAction, TimeoutAction,
};
use rebound_engine::Duration;

pub(super) const WARM_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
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

pub(super) const VALKEY_GO_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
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

pub(super) const JEDIS_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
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

pub(super) const LETTUCE_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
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
        "SocketOptions.java:43, 327-331: keepalive",
    ],
    build: lettuce,
};

pub(super) const LETTUCE_6_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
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

pub(super) const GO_REDIS_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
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
        "options.go:608-613: keepalive",
    ],
    build: go_redis,
};

pub(super) const REDIS_PY_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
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

pub(super) const VALKEY_PY_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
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

pub(super) const IOREDIS_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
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
        "6.2.0, RedisOptions.ts (keepAlive): keepalive",
    ],
    build: ioredis,
};

pub(super) const GLIDE_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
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

pub(super) const VALKEY_CLI_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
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

pub(super) const REDIS_RS_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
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

pub(super) const REDIS_RS_ASYNC_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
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

pub(super) const NODE_REDIS_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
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
        "6.4.0, dist/lib/client/socket.js:124-125: keepalive",
    ],
    build: node_redis_cluster,
};

pub(super) const REDISSON_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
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

pub(super) const STACKEXCHANGE_REDIS_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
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

pub(super) const FRED_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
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

pub(super) const LIBVALKEY_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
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

pub(super) const VALKEY_SWIFT_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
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

/// The simplest client that follows `MOVED` and `ASK`: immediately, without limit, over open
/// connections. It corrects the slot and refreshes the slot map.
fn neutral() -> Policy {
    Policy {
        capa: false,
        scope: RedirectScope::Command,
        warm_up: false,
        cluster: Some(ClusterPolicy {
            send_to: InitialTargetNode::Owner,
            moved_corrects: true,
            moved_promotes: false,
            on_moved: RefreshPolicy::AtOnce,
            on_ask: RefreshPolicy::Never,
            on_trouble: RefreshPolicy::AtOnce,
            trouble: default_triggers(),
            every: None,
            ask: RefreshTarget::Any,
            ask_timeout: None,
            own_address: SelfRedirectAction::Resend,
            read_from: ReadFrom::Primary,
            on_tryagain: retry(100, Backoff::constant(Duration::millis(50))),
            on_clusterdown: retry(100, Backoff::constant(Duration::millis(100))),
        }),
        ..warm()
    }
}

/// Returns [`neutral`] with its cluster policy changed.
fn neutral_with(change: impl FnOnce(&mut ClusterPolicy)) -> Policy {
    with_cluster(neutral(), change)
}

/// Returns `policy` with its cluster policy changed.
fn with_cluster(mut policy: Policy, change: impl FnOnce(&mut ClusterPolicy)) -> Policy {
    if let Some(cluster) = &mut policy.cluster {
        change(cluster);
    }
    policy
}

/// On `MOVED` the library updates the slot map only where it had no connection; otherwise it relies
/// on its lazy refresh. It queries up to four nodes at once and takes the first answer; the model
/// queries one. It retries only reads; the model reports the error to the application.
fn valkey_go() -> Policy {
    let lazily = RefreshPolicy::AtMostEvery(Duration::secs(1));
    Policy {
        linger: Duration::secs(5),
        dial_backoff: Backoff::exponential(Duration::micros(2), Duration::secs(1)),
        command_timeout: Some(Duration::secs(10)),
        timeout_resends: Some(0),
        on_transient: ErrorAction::Surface,
        ..neutral_with(|cluster| {
            cluster.moved_corrects = false;
            cluster.on_moved = lazily;
            cluster.on_ask = lazily;
            cluster.on_trouble = lazily;
            cluster
                .trouble
                .extend([RefreshTrigger::Tryagain, RefreshTrigger::Loading]);
            cluster.own_address = SelfRedirectAction::Reconnect;
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Surface;
        })
    }
}

/// All kinds of failure share the library's five attempts; the model counts them separately. A
/// thread that receives `MOVED` waits for the new slot map before it follows; the model does not.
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
        ..neutral_with(|cluster| {
            cluster.moved_corrects = false;
            cluster.on_trouble = RefreshPolicy::EveryNth(2);
            cluster.ask = RefreshTarget::Redirector;
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Surface;
        })
    }
}

/// The library's refresh triggers, all enabled since 7.0, share one rate limit of 5 s; in the model
/// each counts from the last refresh. The library refreshes after five failed reconnects, the model
/// after one. Its 60 s timeout runs from the command's issue; the model allows 60 s for each send.
fn lettuce() -> Policy {
    let rarely = RefreshPolicy::AtMostEvery(Duration::secs(5));
    let limit = Some(Duration::secs(60));
    Policy {
        keepalive: super::standalone::lettuce().keepalive,
        dial_backoff: doubling(Duration::millis(1), Duration::secs(30), Duration::ZERO),
        command_timeout: limit,
        on_timeout: TimeoutAction::Keep,
        unsent_timeout: limit,
        timeout_resends: None,
        ..with_cluster(lettuce_6(), |cluster| {
            cluster.on_moved = rarely;
            cluster.on_ask = rarely;
            cluster.on_trouble = rarely;
            cluster.trouble = vec![RefreshTrigger::Unreachable];
        })
    }
}

/// Adaptive and periodic refresh were both off by default, so the slot map never changes.
fn lettuce_6() -> Policy {
    Policy {
        max_redirects: Some(5),
        dial_timeout: Duration::secs(10),
        dial_backoff: Backoff::exponential(Duration::millis(1), Duration::secs(30)),
        command_timeout: Some(Duration::secs(60)),
        on_transient: ErrorAction::Surface,
        ..neutral_with(|cluster| {
            cluster.moved_corrects = false;
            cluster.on_moved = RefreshPolicy::Never;
            cluster.on_trouble = RefreshPolicy::Never;
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Surface;
        })
    }
}

/// Redirects and errors share the library's three retries; the model counts them separately. The
/// library refreshes a slot map that is used when older than 10 s; the model refreshes every 10 s.
fn go_redis() -> Policy {
    // 8 ms + rand(8 ms · 2^n), at most 512 ms.
    let backoff = Backoff {
        low: Duration::millis(8),
        high: Duration::millis(512),
        base: Duration::millis(16),
        factor: 2,
        jitter: None,
    };
    let lazily = RefreshPolicy::AtMostEvery(Duration::millis(200));
    Policy {
        keepalive: super::standalone::go_redis().keepalive,
        max_redirects: Some(3),
        dial_backoff: backoff,
        dial_attempts: Some(4),
        on_readonly: retry(3, backoff),
        on_transient: retry(3, backoff),
        ..neutral_with(|cluster| {
            cluster.moved_corrects = false;
            cluster.on_moved = lazily;
            cluster.on_ask = lazily;
            cluster.on_trouble = RefreshPolicy::Never;
            cluster.every = Some(Duration::secs(10));
            cluster.on_tryagain = retry(3, backoff);
            cluster.on_clusterdown = retry(3, backoff);
        })
    }
}

/// Sixteen attempts allow fifteen redirects. On `TRYAGAIN` the library waits 50 ms only in the
/// second half of its attempts; the model retries eight times and always waits. The slots of a
/// range share one list of nodes, so a `MOVED` to a replica promotes it for that range; the model
/// promotes it for the whole shard.
fn redis_py() -> Policy {
    Policy {
        max_redirects: Some(15),
        ask_over: QueryConnection::NewAtStart,
        dial_backoff: super::standalone::redis_py().dial_backoff,
        dial_attempts: Some(11),
        timeout_resends: Some(10),
        on_transient: ErrorAction::Surface,
        ..neutral_with(|cluster| {
            cluster.moved_promotes = true;
            cluster.on_moved = RefreshPolicy::EveryNth(5);
            cluster.on_tryagain = retry(8, Backoff::constant(Duration::millis(50)));
            cluster.on_clusterdown = retry(10, Backoff::constant(Duration::millis(250)));
        })
    }
}

/// The library waits for a new slot map before each attempt; the model does not.
fn valkey_py() -> Policy {
    Policy {
        dial_backoff: Backoff::NONE,
        dial_attempts: Some(4),
        command_timeout: None,
        timeout_resends: Some(3),
        ..with_cluster(redis_py(), |cluster| {
            cluster.on_clusterdown = retry(3, Backoff::constant(Duration::millis(250)));
        })
    }
}

/// Every retry counts towards the library's sixteen redirections; the model counts each kind
/// separately.
fn ioredis() -> Policy {
    let pause = Backoff::constant(Duration::millis(100));
    Policy {
        keepalive: super::standalone::ioredis().keepalive,
        max_redirects: Some(16),
        dial_timeout: Duration::secs(10),
        ask_over: QueryConnection::New,
        dial_backoff: pause,
        dial_attempts: Some(16),
        command_timeout: None,
        timeout_resends: Some(16),
        on_transient: ErrorAction::Surface,
        ..neutral_with(|cluster| {
            cluster.ask_timeout = Some(Duration::secs(1));
            cluster.own_address = SelfRedirectAction::Reconnect;
            cluster.on_tryagain = retry(16, pause);
            cluster.on_clusterdown = retry(16, pause);
        })
    }
}

/// A request has 250 ms in total, so nothing is resent after a timeout. Refreshes are 15 s apart
/// plus up to 15 s of jitter, which the model omits. While reconnecting, the library queues 1,000
/// commands; the model has no limit.
fn glide() -> Policy {
    let rarely = RefreshPolicy::AtMostEvery(Duration::secs(15));

    Policy {
        max_redirects: Some(3),
        redirect_deadline: Some(Duration::millis(250)),
        dial_timeout: Duration::secs(2),
        warm_up: true,
        ask_over: QueryConnection::Own,
        command_timeout: Some(Duration::millis(250)),
        on_timeout: TimeoutAction::Keep,
        unsent_timeout: Some(Duration::millis(250)),
        timeout_resends: Some(0),
        on_transient: ErrorAction::Surface,
        ..neutral_with(|cluster| {
            cluster.moved_promotes = true;
            cluster.on_moved = rarely;
            cluster.on_trouble = rarely;
            cluster.every = Some(Duration::secs(60));
            cluster.own_address = SelfRedirectAction::Reconnect;
            cluster.on_tryagain = retry(3, SLOW_BACKOFF);
            cluster.on_clusterdown = retry(3, SLOW_BACKOFF);
        })
    }
}

/// `valkey-cli` has one connection and replaces it on each redirect; the model keeps them all.
fn cli() -> Policy {
    Policy {
        timeout_resends: Some(0),
        on_transient: ErrorAction::Surface,
        ..neutral_with(|cluster| {
            cluster.send_to = InitialTargetNode::PresentNode;
            cluster.on_moved = RefreshPolicy::Never;
            cluster.on_trouble = RefreshPolicy::Never;
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Surface;
        })
    }
}

/// All kinds of failure share the library's 16 attempts; the model counts them separately. On
/// `READONLY` the library refreshes the slot map after the wait, and the model before it.
fn redis_rs() -> Policy {
    let again = retry(16, SLOW_BACKOFF);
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
        ..neutral_with(|cluster| {
            cluster.moved_corrects = false;
            cluster.trouble = vec![RefreshTrigger::Readonly];
            cluster.on_tryagain = again;
            cluster.on_clusterdown = again;
        })
    }
}

/// After `READONLY` the library waits for the new slot map. The model retries after 10 ms instead.
fn redis_rs_async() -> Policy {
    Policy {
        on_readonly: retry(16, Backoff::constant(Duration::millis(10))),
        ..redis_rs()
    }
}

/// After `MOVED` the library routes by the new slot map. The model follows the `MOVED` while the
/// map is being refreshed.
fn node_redis_cluster() -> Policy {
    let alone = node_redis();
    Policy {
        keepalive: alone.keepalive,
        max_redirects: Some(16),
        dial_timeout: alone.dial_timeout,
        ask_over: QueryConnection::New,
        dial_backoff: alone.dial_backoff,
        command_timeout: alone.command_timeout,
        unsent_timeout: alone.unsent_timeout,
        timeout_resends: alone.timeout_resends,
        on_transient: ErrorAction::Surface,
        ..neutral_with(|cluster| {
            cluster.on_trouble = RefreshPolicy::After(Duration::secs(5));
            cluster.trouble = vec![RefreshTrigger::Unreachable];
            cluster.ask = RefreshTarget::Redirector;
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Surface;
        })
    }
}

/// The library treats a second `MOVED` to the same address as an error; the model follows it.
fn redisson() -> Policy {
    let backoff = redirecting::redisson().dial_backoff;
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
        ..neutral_with(|cluster| {
            cluster.moved_corrects = false;
            cluster.on_moved = RefreshPolicy::Never;
            cluster.on_trouble = RefreshPolicy::Never;
            cluster.every = Some(Duration::secs(5));
            cluster.read_from = ReadFrom::Replicas;
            cluster.on_tryagain = again;
            cluster.on_clusterdown = again;
        })
    }
}

/// The library waits 2.5 s between connection attempts, and up to 10% more each time. The model
/// omits the growth.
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
        ..neutral_with(|cluster| {
            cluster.on_moved = RefreshPolicy::AtMostEvery(Duration::secs(5));
            cluster.trouble = vec![RefreshTrigger::LostConnection, RefreshTrigger::Unreachable];
            cluster.every = Some(Duration::secs(60));
            cluster.own_address = SelfRedirectAction::Reconnect;
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Surface;
        })
    }
}

fn fred() -> Policy {
    let alone = super::standalone::fred();
    Policy {
        max_redirects: Some(5),
        dial_timeout: alone.dial_timeout,
        ask_over: QueryConnection::New,
        dial_backoff: alone.dial_backoff,
        command_timeout: alone.command_timeout,
        timeout_resends: alone.timeout_resends,
        resend_delay: alone.resend_delay,
        on_transient: ErrorAction::Surface,
        ..neutral_with(|cluster| {
            cluster.ask_timeout = Some(Duration::secs(10));
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Reconnect {
                attempts: 2,
                backoff: FRED_WAIT,
            };
        })
    }
}

/// Redirects and errors share the library's five retries; the model counts them separately.
fn libvalkey() -> Policy {
    let again = retry(5, Backoff::NONE);
    Policy {
        max_redirects: Some(5),
        dial_attempts: Some(1),
        command_timeout: None,
        timeout_resends: Some(0),
        on_transient: ErrorAction::Surface,
        ..neutral_with(|cluster| {
            cluster.trouble = vec![RefreshTrigger::LostConnection, RefreshTrigger::Timeout];
            cluster.ask = RefreshTarget::Redirector;
            cluster.on_tryagain = again;
            cluster.on_clusterdown = again;
        })
    }
}

/// The library also waits before it resends after a lost connection; the model does not.
fn valkey_swift() -> Policy {
    let again = retry(16, SLOW_BACKOFF);
    Policy {
        max_redirects: Some(4),
        dial_backoff: SLOW_BACKOFF,
        command_timeout: Some(Duration::secs(30)),
        timeout_resends: Some(16),
        on_transient: ErrorAction::Surface,
        on_loading: Some(again),
        on_masterdown: Some(again),
        ..neutral_with(|cluster| {
            cluster.on_moved = RefreshPolicy::Never;
            cluster.every = Some(Duration::secs(30));
            cluster.on_tryagain = again;
            cluster.on_clusterdown = again;
        })
    }
}
