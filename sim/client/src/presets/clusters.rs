//! Presets of cluster clients. A parameter that the sources do not give has the value of
//! [`neutral`].

use super::ClientLibraryPreset;
use super::neutral::{retries, retries_and_redirects, retry, warm};
use super::redirecting::{self, SLOW_BACKOFF, VALKEY_GO_RETRY};
use super::standalone::{self, FRED_WAIT};
use crate::policy::default_triggers;
use crate::policy::{
    Backoff, ClusterPolicy, DialSchedule, ErrorAction, InitialTargetNode, KeepalivePolicy,
    PipelineRetry, Policy, QueryConnection, ReadFrom, RedirectAction, RedirectConnection,
    RedirectScope, RefreshPolicy, RefreshTarget, RefreshTrigger, RetryTarget, SelfRedirectAction,
    TimeoutAction,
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
    represents: "valkey-go's cluster client: follows without limit and retries only reads; a \
                 redirect or failure refreshes its slot map within a second",
    source: "valkey-io/valkey-go v1.0.76; redis/rueidis v1.0.76",
    release: Some("valkey-go 1.0.76"),
    read: &[
        "cluster.go:612-662: redirect max_redirects retry_commands dial_attempts timeout_resends",
        "cluster.go:1522-1540: cluster.trouble on_readonly on_transient on_loading on_masterdown",
        "cluster.go:1522-1540: on_noreplicas cluster.on_tryagain cluster.on_clusterdown",
        "cluster.go:156-198: cluster.on_moved cluster.on_ask cluster.on_trouble",
        "cluster.go:567-599: cluster.moved_corrects cluster.own_address linger",
        "retry.go:11-27: dial_backoff resend_delay",
        "valkey.go:55: dial_timeout",
        "valkey.go:512-513: command_timeout",
        "pipe.go:1375-1404: on_timeout notices_close",
        "valkey.go:509-510: keepalive",
    ],
    build: valkey_go,
};

pub(super) const JEDIS_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "jedis-cluster",
    aliases: &["valkey-java-cluster"],
    id: "C2",
    represents: "JedisCluster: five attempts within 10 s; each MOVED refreshes the slot map from \
                 the node that sent it",
    source: "redis/jedis v7.5.3; valkey-io/valkey-java v5.3.0",
    release: Some("jedis 7.5.3"),
    read: &[
        "ClusterCommandExecutor.java:97-158: redirect max_redirects redirect_deadline",
        "ClusterCommandExecutor.java:97-158: redirect_delay retry_budget dial_attempts",
        "ClusterCommandExecutor.java:97-158: timeout_resends notices_close on_readonly",
        "ClusterCommandExecutor.java:97-158: on_transient on_loading on_masterdown on_noreplicas",
        "ClusterCommandExecutor.java:97-158: cluster.moved_corrects cluster.on_moved",
        "ClusterCommandExecutor.java:97-158: cluster.on_ask cluster.on_tryagain",
        "ClusterCommandExecutor.java:97-158: cluster.on_clusterdown",
        "ClusterCommandExecutor.java:178-217: dial_backoff cluster.on_trouble cluster.retry_at",
        "JedisClusterInfoCache.java:192-237: cluster.ask",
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
        "ConnectionWatchdog.java (scheduleReconnect): dial_schedule",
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
    represents: "lettuce 6's cluster client, with its defaults: five redirects, and a slot map \
                 that is never refreshed",
    source: "redis/lettuce 6.8.1.RELEASE",
    release: Some("lettuce 6.8.1"),
    read: &[
        "ClusterClientOptions.java:48: max_redirects",
        "SocketOptions.java:36: dial_timeout",
        "DefaultClientResources.java:106: dial_backoff",
        "ConnectionWatchdog.java (scheduleReconnect): dial_schedule",
        "DefaultEndpoint.java:144: timeout_resends",
        "ClusterCommand.java:34-52: redirect redirect_delay cluster.on_tryagain",
        "ClusterCommand.java:34-52: cluster.on_clusterdown",
        "ClusterTopologyRefreshOptions.java:40-53: cluster.on_moved cluster.on_ask",
        "ClusterTopologyRefreshOptions.java:40-53: cluster.on_trouble cluster.every",
        "RedisURI.java:223: command_timeout unsent_timeout",
        "ClientOptions.java:93: on_timeout",
    ],
    build: lettuce_6,
};

pub(super) const GO_REDIS_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "go-redis-cluster",
    aliases: &[],
    id: "C4",
    represents: "go-redis' ClusterClient: three redirects; they refresh its slot map at most \
                 every 200 ms, and a dead node does not, so it may be 60 s old",
    source: "redis/go-redis v9.22.0",
    release: Some("go-redis 9.22.0"),
    read: &[
        "osscluster.go:213-217: max_redirects timeout_resends",
        "osscluster.go:224-232: dial_timeout dial_attempts dial_backoff",
        "osscluster.go:249-254: command_timeout",
        "osscluster.go:265-276: resend_delay",
        "osscluster.go:290-291: cluster.every",
        "osscluster.go:1293-1392: redirect redirect_delay on_readonly on_transient on_loading",
        "osscluster.go:1293-1392: on_masterdown on_noreplicas cluster.moved_corrects",
        "osscluster.go:1293-1392: cluster.on_moved cluster.on_ask cluster.on_trouble",
        "osscluster.go:1293-1392: cluster.trouble cluster.on_tryagain cluster.on_clusterdown",
        "osscluster.go:1573: cluster.ask",
        "error.go:209: cluster.own_address",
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
    source: "redis/redis-py 8.2.1",
    release: Some("redis-py 8.2.1"),
    read: &[
        "redis/cluster.py:903: max_redirects",
        "redis/cluster.py:3008-3045: redirect redirect_delay cluster.moved_corrects",
        "redis/cluster.py:3008-3045: cluster.on_moved",
        "redis/cluster.py:3056-3157: on_readonly on_transient on_loading on_masterdown",
        "redis/cluster.py:3056-3157: cluster.on_ask cluster.on_trouble cluster.trouble",
        "redis/cluster.py:3056-3157: cluster.on_tryagain cluster.on_clusterdown",
        "redis/cluster.py:2604-2768: retry_budget resend_delay cluster.retry_at",
        "redis/_defaults.py:7-8: dial_timeout command_timeout",
        "redis/_defaults.py:37-39: dial_backoff dial_attempts timeout_resends",
        "redis/cluster.py:3561-3600, 4497: cluster.moved_promotes",
        "redis/cluster.py:3944-3974: ask_over",
        "redis/_defaults.py:12-33: keepalive",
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
        "valkey/cluster.py:1169-1184: cluster.retry_at",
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
    aliases: &[],
    id: "C6",
    represents: "ioredis' Cluster: sixteen redirects and retries in all; MOVED corrects the \
                 slot and refreshes the slot map, and a failed command goes to a random primary",
    source: "redis/ioredis 6.2.0",
    release: Some("ioredis 6.2.0"),
    read: &[
        "built/cluster/ClusterOptions.js:5-25: max_redirects redirect_delay dial_backoff",
        "built/cluster/ClusterOptions.js:5-25: dial_attempts timeout_resends resend_delay",
        "built/cluster/ClusterOptions.js:5-25: cluster.ask_timeout cluster.read_from",
        "built/cluster/ClusterOptions.js:5-25: cluster.every cluster.on_tryagain",
        "built/cluster/ClusterOptions.js:5-25: cluster.on_clusterdown",
        "built/redis/RedisOptions.js:9: dial_timeout",
        "built/redis/RedisOptions.js (no commandTimeout): command_timeout on_timeout",
        "built/cluster/index.js (sendCommand): redirect cluster.moved_corrects cluster.on_moved",
        "built/cluster/index.js (sendCommand): cluster.on_ask cluster.own_address",
        "built/cluster/index.js (sendCommand): cluster.retry_at",
        "built/cluster/index.js (handleError): retry_budget cluster.on_trouble cluster.trouble",
        "built/cluster/index.js (handleError): on_readonly on_transient on_loading on_masterdown",
        "built/cluster/index.js (handleError): on_noreplicas",
        "built/cluster/index.js (getInfoFromNode): ask_over",
        "built/redis/RedisOptions.js:17: keepalive",
    ],
    build: || ioredis(standalone::ioredis()),
};

pub(super) const IOVALKEY_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "iovalkey-cluster",
    represents: "iovalkey's Cluster: like ioredis, with the system's keepalive",
    source: "valkey-io/iovalkey 0.4.0",
    release: Some("iovalkey 0.4.0"),
    read: &[
        "built/cluster/ClusterOptions.js:5-20: max_redirects redirect_delay dial_backoff",
        "built/cluster/ClusterOptions.js:5-20: dial_attempts timeout_resends resend_delay",
        "built/cluster/ClusterOptions.js:5-20: cluster.ask_timeout cluster.read_from",
        "built/cluster/ClusterOptions.js:5-20: cluster.every cluster.on_tryagain",
        "built/cluster/ClusterOptions.js:5-20: cluster.on_clusterdown",
        "built/redis/RedisOptions.js:9: dial_timeout",
        "built/redis/RedisOptions.js (no commandTimeout): command_timeout on_timeout",
        "built/cluster/index.js (sendCommand): redirect cluster.moved_corrects cluster.on_moved",
        "built/cluster/index.js (sendCommand): cluster.on_ask cluster.own_address",
        "built/cluster/index.js (sendCommand): cluster.retry_at",
        "built/cluster/index.js (handleError): retry_budget cluster.on_trouble cluster.trouble",
        "built/cluster/index.js (handleError): on_readonly on_transient on_loading on_masterdown",
        "built/cluster/index.js (handleError): on_noreplicas",
        "built/cluster/index.js (getInfoFromNode): ask_over",
    ],
    build: || ioredis(standalone::iovalkey()),
    ..IOREDIS_CLUSTER
};

pub(super) const GLIDE_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "glide-cluster",
    aliases: &["valkey-glide-cluster"],
    id: "C7",
    represents: "valkey-glide's cluster client: three redirects within 250 ms; MOVED corrects the \
                 slot, or the shard after a failover; the slot map is refreshed at most every 15 \
                 s",
    source: "valkey-io/valkey-glide v2.5.1",
    release: Some("valkey-glide 2.5.1"),
    read: &[
        "glide-core/src/client/mod.rs:53-56: max_redirects redirect_deadline command_timeout",
        "glide-core/src/client/mod.rs:53-56: unsent_timeout cluster.every",
        "glide-core/src/client/mod.rs:336: on_timeout",
        "glide-core/src/client/types.rs:57: dial_timeout",
        "cluster_client.rs:67-91: cluster.on_tryagain cluster.on_clusterdown",
        "cluster_async/mod.rs:1402-1490: redirect redirect_delay timeout_resends on_readonly",
        "cluster_async/mod.rs:1402-1490: cluster.moved_corrects cluster.own_address",
        "cluster_async/mod.rs:3378-3427: dial_backoff cluster.retry_at",
        "cluster_topology.rs:33-36: cluster.on_moved cluster.on_trouble",
        "cluster_async/mod.rs (update_upon_moved_error): cluster.moved_promotes",
        "cluster_async/mod.rs:4438: warm_up ask_over",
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
        "valkey-cli.c (cliReadReply): cluster.on_clusterdown command_timeout",
        "valkey-cli.c:3053-3075: dial_attempts notices_close",
        "valkey-cli.c:75, 1663: keepalive",
    ],
    build: cli,
};

pub(super) const REDIS_RS_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "redis-rs-cluster",
    aliases: &[],
    id: "C9",
    represents: "redis-rs' blocking cluster client: 16 retries in all, and no reply timeout; it \
                 waits 1.28 s or more after an error reply, and a dead node does not refresh \
                 its slot map",
    source: "redis-rs/redis-rs redis-1.8.5",
    release: Some("redis-rs 1.8.5"),
    read: &[
        "cluster_handling/client.rs:170-174: max_redirects redirect_delay timeout_resends",
        "cluster_handling/client.rs:170-174: dial_attempts retry_budget",
        "cluster_handling/client.rs:361-364: dial_timeout command_timeout",
        "errors/server_error.rs:60-81: on_transient on_loading on_masterdown on_noreplicas",
        "errors/server_error.rs:60-81: cluster.on_tryagain cluster.on_clusterdown",
        "cluster_handling/sync_connection/mod.rs:889-1025: redirect on_readonly dial_backoff",
        "cluster_handling/sync_connection/mod.rs:889-1025: cluster.moved_corrects",
        "cluster_handling/sync_connection/mod.rs:889-1025: cluster.on_moved cluster.on_ask",
        "cluster_handling/sync_connection/mod.rs:889-1025: cluster.on_trouble cluster.trouble",
        "cluster_handling/sync_connection/mod.rs:889-1025: cluster.every",
        "cluster_handling/sync_connection/mod.rs:512-544: warm_up",
    ],
    build: redis_rs,
};

pub(super) const REDIS_RS_ASYNC_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "redis-rs-async-cluster",
    aliases: &[],
    id: "C9",
    represents: "redis-rs' asynchronous cluster client: the same, but a READONLY is tried again \
                 as soon as the slot map is refreshed",
    source: "redis-rs/redis-rs redis-1.8.5",
    release: Some("redis-rs 1.8.5"),
    read: &[
        "cluster_handling/client.rs:170-174: max_redirects redirect_delay timeout_resends",
        "cluster_handling/client.rs:170-174: dial_attempts retry_budget",
        "cluster_handling/client.rs:361-364: dial_timeout command_timeout",
        "errors/server_error.rs:60-81: on_transient on_loading on_masterdown on_noreplicas",
        "errors/server_error.rs:60-81: cluster.on_tryagain cluster.on_clusterdown",
        "cluster_handling/async_connection/request.rs:165-305: redirect on_readonly",
        "cluster_handling/async_connection/request.rs:165-305: cluster.moved_corrects",
        "cluster_handling/async_connection/request.rs:165-305: cluster.on_moved cluster.on_ask",
        "cluster_handling/async_connection/request.rs:165-305: cluster.on_trouble cluster.trouble",
    ],
    build: redis_rs_async,
};

pub(super) const NODE_REDIS_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "node-redis-cluster",
    aliases: &[],
    id: "C10",
    represents: "node-redis' cluster client: 16 redirects; each MOVED refreshes the slot map \
                 first",
    source: "redis/node-redis 6.4.0: @redis/client",
    release: Some("node-redis 6.4.0"),
    read: &[
        "dist/lib/cluster/index.js:382: max_redirects",
        "dist/lib/cluster/index.js:401-475: redirect redirect_delay on_readonly on_transient",
        "dist/lib/cluster/index.js:401-475: on_loading on_masterdown on_noreplicas",
        "dist/lib/cluster/index.js:401-475: cluster.on_moved cluster.on_ask",
        "dist/lib/cluster/index.js:401-475: cluster.moved_corrects cluster.on_tryagain",
        "dist/lib/cluster/index.js:401-475: cluster.on_clusterdown",
        "dist/lib/client/socket.js:47: dial_timeout",
        "dist/lib/client/socket.js:450-460: dial_backoff dial_attempts dial_schedule",
        "dist/lib/client/commands-queue.js (addCommand): command_timeout on_timeout",
        "dist/lib/defaults.js:5: unsent_timeout",
        "dist/lib/client/index.js:688: timeout_resends",
        "dist/lib/cluster/cluster-slots.js:503-520: ask_over",
        "dist/lib/cluster/cluster-slots.js:696-701: cluster.ask",
        "dist/lib/cluster/cluster-slots.js:739-749: cluster.trouble",
        "dist/lib/cluster/cluster-reconnection-tracker.js:20: cluster.on_trouble",
        "dist/lib/client/socket.js:124-125: keepalive",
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
        "RedisExecutor.java:467-483: resend_delay retry_budget",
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
        "ExponentialRetry.cs:50-57: dial_backoff dial_schedule",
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
        "src/router/utils.rs:383-408: resend_delay cluster.on_trouble cluster.retry_at",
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
        "src/cluster.c:1886-1905: dial_attempts dial_backoff",
        "src/cluster.c:1923-1940: notices_close retry_budget",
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
        "ValkeyClientConfiguration.swift:105-134: resend_delay",
        "ValkeyClientConfiguration.swift:185: dial_attempts unsent_timeout",
        "the connection pool (calculateBackoff): dial_backoff dial_schedule",
        "ValkeyClientConfiguration.swift:320: command_timeout",
        "HashSlotShardMap.swift:144: cluster.moved_corrects cluster.on_moved cluster.on_ask",
        "HashSlotShardMap.swift:155-156: cluster.moved_promotes",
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
            retry_at: RetryTarget::Owner,
        }),
        ..warm()
    }
}

/// Returns a library's standalone policy, which supplies its timeouts and its handling of
/// connections, as a cluster client that differs from [`neutral`] by `change`.
fn in_cluster(alone: Policy, change: impl FnOnce(&mut ClusterPolicy)) -> Policy {
    Policy {
        capa: false,
        redirect: RedirectAction::Follow,
        scope: RedirectScope::Command,
        reach: RedirectConnection::Warm,
        batch: PipelineRetry::Each,
        cluster: neutral_with(change).cluster,
        ..alone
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
/// queries one.
fn valkey_go() -> Policy {
    let lazily = RefreshPolicy::Within(Duration::secs(1));
    in_cluster(redirecting::valkey_go(), |cluster| {
        cluster.moved_corrects = false;
        cluster.on_moved = lazily;
        cluster.on_ask = lazily;
        cluster.on_trouble = lazily;
        cluster
            .trouble
            .extend([RefreshTrigger::Tryagain, RefreshTrigger::Loading]);
        cluster.own_address = SelfRedirectAction::Reconnect;
        cluster.on_tryagain = VALKEY_GO_RETRY;
        cluster.on_clusterdown = VALKEY_GO_RETRY;
    })
}

/// The library waits and then refreshes its slot map after every second failed connection; the
/// model does both after each, with shorter waits. A thread that receives `MOVED` waits for the new
/// slot map before it follows; the model does not.
fn jedis() -> Policy {
    let deadline = Duration::secs(10);
    Policy {
        follow_transactions: false,
        follow_pipelines: false,
        max_redirects: Some(4),
        redirect_deadline: Some(deadline),
        // U[0, time left / attempts left²]; the first failure's wait, doubled from there.
        dial_backoff: Backoff::exponential(Duration(deadline.as_nanos() / 16), deadline),
        dial_attempts: Some(5),
        timeout_resends: Some(4),
        retry_budget: retries_and_redirects(4),
        ..in_cluster(standalone::jedis(), |cluster| {
            cluster.moved_corrects = false;
            cluster.on_trouble = RefreshPolicy::Never;
            cluster.retry_at = RetryTarget::RefreshedOwner;
            cluster.ask = RefreshTarget::Redirector;
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Surface;
        })
    }
}

/// The library's refresh triggers, all enabled since 7.0, share one rate limit of 5 s; in the model
/// each counts from the last refresh. The library refreshes after five failed reconnects, the model
/// after one.
fn lettuce() -> Policy {
    let rarely = RefreshPolicy::AtMostEvery(Duration::secs(5));
    Policy {
        keepalive: standalone::lettuce().keepalive,
        ..with_cluster(lettuce_6(), |cluster| {
            cluster.on_moved = rarely;
            cluster.on_ask = rarely;
            cluster.on_trouble = rarely;
            cluster.trouble = vec![RefreshTrigger::Unreachable];
        })
    }
}

/// Adaptive and periodic refresh are both off by default, so the slot map never changes.
fn lettuce_6() -> Policy {
    Policy {
        keepalive: None,
        max_redirects: Some(5),
        ..in_cluster(standalone::lettuce(), |cluster| {
            cluster.moved_corrects = false;
            cluster.on_moved = RefreshPolicy::Never;
            cluster.on_trouble = RefreshPolicy::Never;
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Surface;
        })
    }
}

/// Redirects and errors share the library's three retries; the model counts them separately. The
/// library refreshes a slot map that is used when older than 60 s; the model refreshes every 60 s.
fn go_redis() -> Policy {
    let alone = standalone::go_redis();
    let again = retry(3, alone.resend_delay);
    let lazily = RefreshPolicy::AtMostEvery(Duration::millis(200));
    Policy {
        max_redirects: Some(3),
        ..in_cluster(alone, |cluster| {
            cluster.moved_corrects = false;
            cluster.on_moved = lazily;
            cluster.on_ask = lazily;
            cluster.on_trouble = lazily;
            cluster.trouble = vec![RefreshTrigger::Readonly];
            cluster.every = Some(Duration::secs(60));
            cluster.own_address = SelfRedirectAction::Reconnect;
            cluster.on_tryagain = again;
            cluster.on_clusterdown = again;
        })
    }
}

/// Sixteen attempts allow fifteen redirects. On `TRYAGAIN` the library waits 50 ms only in the
/// second half of those attempts; the model retries eight times and always waits. The slots of a
/// range share one list of nodes, so a `MOVED` to a replica promotes it for that range; the model
/// promotes it for the whole shard.
fn redis_py() -> Policy {
    let alone = standalone::redis_py();
    let backoff = alone.dial_backoff;
    // The library sleeps for 250 ms before its usual backoff.
    let after_clusterdown = Backoff {
        low: Duration::millis(250),
        cap: Some(Duration::millis(1_250)),
        ..backoff
    };
    Policy {
        max_redirects: Some(15),
        ask_over: QueryConnection::NewAtStart,
        retry_budget: retries(10),
        on_readonly: retry(10, backoff),
        on_transient: ErrorAction::Reconnect {
            attempts: 10,
            backoff,
        },
        on_loading: Some(ErrorAction::Leave),
        on_masterdown: Some(ErrorAction::Surface),
        ..in_cluster(alone, |cluster| {
            cluster.moved_promotes = true;
            cluster.on_moved = RefreshPolicy::EveryNth(5);
            cluster.on_trouble = RefreshPolicy::Never;
            cluster.retry_at = RetryTarget::RefreshedOwner;
            cluster.on_tryagain = retry(8, Backoff::constant(Duration::millis(50)));
            cluster.on_clusterdown = retry(10, after_clusterdown);
        })
    }
}

/// The library's refresh takes processor time, which paces its attempts; in the model it takes none.
fn valkey_py() -> Policy {
    Policy {
        max_redirects: Some(15),
        ask_over: QueryConnection::NewAtStart,
        dial_backoff: Backoff::NONE,
        dial_attempts: Some(4),
        command_timeout: None,
        timeout_resends: Some(3),
        on_transient: ErrorAction::Surface,
        ..with_cluster(
            Policy {
                cluster: redis_py().cluster,
                ..neutral()
            },
            |cluster| {
                cluster.on_clusterdown = retry(3, Backoff::constant(Duration::millis(250)));
            },
        )
    }
}

/// Returns ioredis or iovalkey as a cluster client. Its node connections never reconnect by
/// themselves.
fn ioredis(alone: Policy) -> Policy {
    let pause = Backoff::constant(Duration::millis(100));
    Policy {
        max_redirects: Some(16),
        ask_over: QueryConnection::New,
        dial_backoff: pause,
        dial_attempts: Some(17),
        dial_schedule: DialSchedule::PerCommand,
        timeout_resends: Some(16),
        resend_delay: pause,
        retry_budget: retries_and_redirects(16),
        ..in_cluster(alone, |cluster| {
            cluster.ask_timeout = Some(Duration::secs(1));
            cluster.own_address = SelfRedirectAction::Reconnect;
            cluster.retry_at = RetryTarget::AnyPrimary;
            cluster.on_tryagain = retry(16, pause);
            cluster.on_clusterdown = retry(16, pause);
        })
    }
}

/// A request has 250 ms in total, so nothing is resent after a timeout. Refreshes are 15 s apart
/// plus up to 15 s of jitter, which the model omits. The library sends a command for a dead node to
/// another one at once, and then waits for a connection; the model waits first.
fn glide() -> Policy {
    let rarely = RefreshPolicy::AtMostEvery(Duration::secs(15));
    let again = retry(3, SLOW_BACKOFF);
    Policy {
        max_redirects: Some(3),
        redirect_deadline: Some(Duration::millis(250)),
        warm_up: true,
        ask_over: QueryConnection::Own,
        dial_schedule: DialSchedule::PerCommand,
        on_readonly: again,
        ..in_cluster(standalone::glide(), |cluster| {
            cluster.moved_promotes = true;
            cluster.on_moved = rarely;
            cluster.on_trouble = rarely;
            cluster.every = Some(Duration::secs(60));
            cluster.own_address = SelfRedirectAction::Reconnect;
            cluster.retry_at = RetryTarget::OtherNode;
            cluster.on_tryagain = again;
            cluster.on_clusterdown = again;
        })
    }
}

/// `valkey-cli` has one connection and replaces it on each redirect; the model keeps them all.
fn cli() -> Policy {
    Policy {
        keepalive: Some(KeepalivePolicy::from_secs(15, 5, 3)),
        ..in_cluster(standalone::bare_connection(), |cluster| {
            cluster.send_to = InitialTargetNode::PresentNode;
            cluster.on_moved = RefreshPolicy::Never;
            cluster.on_trouble = RefreshPolicy::Never;
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Surface;
        })
    }
}

/// On `READONLY` the library refreshes the slot map after the wait, and the model before it.
fn redis_rs() -> Policy {
    let again = retry(16, SLOW_BACKOFF);
    Policy {
        max_redirects: Some(16),
        dial_timeout: Duration::secs(1),
        warm_up: true,
        dial_backoff: Backoff::NONE,
        dial_attempts: Some(17),
        command_timeout: None,
        timeout_resends: Some(16),
        retry_budget: retries_and_redirects(16),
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
        warm_up: false,
        dial_backoff: neutral().dial_backoff,
        ..redis_rs()
    }
}

/// After `MOVED` the library routes by the new slot map. The model follows the `MOVED` while the
/// map is being refreshed.
fn node_redis_cluster() -> Policy {
    Policy {
        max_redirects: Some(16),
        ask_over: QueryConnection::New,
        ..in_cluster(standalone::node_redis(), |cluster| {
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
    let alone = redirecting::redisson();
    let again = alone.on_readonly;
    Policy {
        readonly: true,
        warm_up: false,
        ..in_cluster(alone, |cluster| {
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
/// omits the growth. The library also closes a connection that has been silent for four timeouts;
/// the model does not.
fn stackexchange() -> Policy {
    let limit = Some(Duration::secs(5));
    Policy {
        max_redirects: Some(1),
        dial_timeout: Duration::secs(5),
        dial_backoff: Backoff::constant(Duration::millis(2_500)),
        dial_schedule: DialSchedule::PerNode,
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

/// The library stops all commands while it reconnects; the model stops those for the dead node.
fn fred() -> Policy {
    Policy {
        max_redirects: Some(5),
        ask_over: QueryConnection::New,
        dial_schedule: DialSchedule::PerCommand,
        ..in_cluster(standalone::fred(), |cluster| {
            cluster.on_trouble = RefreshPolicy::Never;
            cluster.retry_at = RetryTarget::RefreshedOwner;
            cluster.ask_timeout = Some(Duration::secs(10));
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Reconnect {
                attempts: 2,
                backoff: FRED_WAIT,
            };
        })
    }
}

/// After a failed connection attempt the library refreshes the slot map and dials once more. The
/// model does not wait for the refresh.
fn libvalkey() -> Policy {
    let again = retry(5, Backoff::NONE);
    Policy {
        max_redirects: Some(5),
        dial_backoff: Backoff::NONE,
        dial_attempts: Some(2),
        retry_budget: retries_and_redirects(5),
        ..in_cluster(standalone::bare_connection(), |cluster| {
            cluster.trouble = vec![
                RefreshTrigger::LostConnection,
                RefreshTrigger::Unreachable,
                RefreshTrigger::Timeout,
            ];
            cluster.ask = RefreshTarget::Redirector;
            cluster.on_tryagain = again;
            cluster.on_clusterdown = again;
        })
    }
}

/// The library resends after a lost connection but not after a timeout; the model resends after
/// both.
fn valkey_swift() -> Policy {
    let again = retry(16, SLOW_BACKOFF);
    Policy {
        max_redirects: Some(4),
        redirect_delay: Backoff::NONE,
        timeout_resends: Some(16),
        resend_delay: SLOW_BACKOFF,
        on_masterdown: Some(again),
        ..in_cluster(redirecting::valkey_swift(), |cluster| {
            cluster.moved_promotes = true;
            cluster.on_moved = RefreshPolicy::Never;
            cluster.every = Some(Duration::secs(30));
            cluster.on_tryagain = again;
            cluster.on_clusterdown = again;
        })
    }
}
