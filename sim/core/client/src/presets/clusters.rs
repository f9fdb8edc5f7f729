//! The catalogue of modelled cluster client libraries, with citations of their source code.

use super::ClientLibraryPreset;
use super::cluster_policies::{
    fred, glide, ioredis, jedis, lettuce, lettuce_6, libvalkey, neutral_policy, node_redis_cluster,
    redis_py, redis_rs, redis_rs_async, redisson, stackexchange, valkey_cli_policy, valkey_go,
    valkey_py, valkey_swift,
};
use super::standalone;

pub(super) const WARM_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "warm-cluster",
    id: "C0",
    represents: "a neutral cluster client: follows at once, without limit, corrects the slot and \
                 asks for the topology",
    source: "none: the simplest client of a cluster",
    build: neutral_policy,
    ..super::neutral::WARM
};

pub(super) const VALKEY_GO_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-go-cluster",
    aliases: &["rueidis-cluster"],
    id: "C1",
    represents: "valkey-go's cluster client: follows without limit and retries only reads; a \
                 redirect or failure refreshes its slot map within a second",
    read: &[
        "same places as in valkey-go-redirect: *",
        "cluster.go:612-662: redirect max_redirects retry_commands dial_attempts timeout_resends",
        "cluster.go:1522-1540: cluster.trouble on_readonly on_transient on_loading on_masterdown",
        "cluster.go:1522-1540: on_noreplicas cluster.on_tryagain cluster.on_clusterdown",
        "cluster.go:156-198: cluster.on_moved cluster.on_ask cluster.on_trouble",
        "cluster.go:567-599: cluster.moved_corrects cluster.own_address",
        "cluster.go (_refresh, redirectOrNew): linger",
        "mux.go:157-196: unsent_timeout warm_up",
        "cluster.go:612-662: redirect_deadline redirect_delay",
        "cluster.go:811-885: follow_pipelines follow_transactions",
        "cluster.go:1419-1442: resubscribe",
        "cluster.go:361-403: cluster.ask cluster.ask_others",
        "cluster.go:108: cluster.every",
        "cluster.go:530-553: cluster.send_to cluster.read_from",
    ],
    build: valkey_go,
    ..super::redirecting::VALKEY_GO_REDIRECT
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
        "ClusterCommandExecutor.java:178-217: dial_backoff dial_round cluster.on_trouble",
        "ClusterCommandExecutor.java:178-217: cluster.retry_at",
        "JedisClusterInfoCache.java:192-237: cluster.ask ask_over",
        "JedisCluster.java:37-42: dial_timeout command_timeout",
        "Connection.java:599: readonly",
        "JedisPubSubBase.java:106-115: resubscribe",
        "ConnectionPoolConfig.java:8-15: warm_up",
        "Connection.java:477-488: on_timeout linger",
        "MultiNodePipelineBase.java:95-153: follow_pipelines",
        "JedisCluster.java:465, which has no transactions: follow_transactions",
        "ClusterCommandExecutor.java:97-158: unsent_timeout cluster.own_address cluster.send_to",
        "ClusterCommandExecutor.java:97-158: cluster.read_from",
        "JedisClusterInfoCache.java:111: cluster.every",
    ],
    build: jedis,
};

pub(super) const LETTUCE_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "lettuce-cluster",
    id: "C3",
    represents: "lettuce 7's cluster client: five redirects; redirects and persistent reconnects \
                 refresh its slot map, at most every 5 s",
    read: &[
        "same places as in lettuce: *",
        "ClusterClientOptions.java:48: max_redirects",
        "ClusterTopologyRefreshOptions.java:41-66: cluster.on_moved cluster.on_ask",
        "ClusterTopologyRefreshOptions.java:41-66: cluster.on_trouble cluster.trouble",
        "ClusterTopologyRefreshOptions.java:41-66: cluster.every",
        "ClusterCommand.java:33-50: redirect redirect_delay cluster.on_tryagain",
        "ClusterCommand.java:33-50: cluster.on_clusterdown",
        "RedisClusterClient.java:87, which has no transactions: follow_transactions",
        "ClusterDistributionChannelWriter.java (doWrite): follow_pipelines redirect_deadline",
        "ClusterDistributionChannelWriter.java (doWrite): cluster.moved_corrects",
        "ClusterDistributionChannelWriter.java (doWrite): cluster.own_address linger",
        "PooledClusterConnectionProvider.java (getWriteConnection): cluster.send_to warm_up",
        "PooledClusterConnectionProvider.java:151: cluster.read_from readonly",
        "PooledClusterConnectionProvider.java (isStale): cluster.retry_at",
        "DefaultClusterTopologyRefresh.java (loadViews): ask_over cluster.ask cluster.ask_others",
        "DefaultClusterTopologyRefresh.java (loadViews): cluster.ask_at_start",
        "StatefulRedisClusterPubSubConnectionImpl.java:124-128: resubscribe",
    ],
    build: lettuce,
    ..standalone::LETTUCE
};

pub(super) const LETTUCE_6_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "lettuce-6-cluster",
    represents: "lettuce 6's cluster client, with its defaults: five redirects, and a slot map \
                 that is never refreshed",
    source: "redis/lettuce 6.8.1.RELEASE",
    release: Some("lettuce 6.8.1"),
    read: &[
        "same places as in lettuce-cluster: *",
        "SocketOptions.java:36: dial_timeout",
        "DefaultClientResources.java:106: dial_backoff",
        "DefaultEndpoint.java:144: timeout_resends",
        "ClusterCommand.java:34-52: redirect redirect_delay cluster.on_tryagain",
        "ClusterCommand.java:34-52: cluster.on_clusterdown",
        "ClusterTopologyRefreshOptions.java:40-53: cluster.on_moved cluster.on_ask",
        "ClusterTopologyRefreshOptions.java:40-53: cluster.on_trouble cluster.every",
        "RedisURI.java:223: command_timeout unsent_timeout",
        "ClientOptions.java:93: on_timeout",
    ],
    build: lettuce_6,
    ..LETTUCE_CLUSTER
};

pub(super) const REDIS_PY_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "redis-py-cluster",
    id: "C5",
    represents: "redis-py's RedisCluster: sixteen attempts; every fifth MOVED refreshes the slot \
                 map",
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
        "redis/connection.py:4371-4449: unsent_timeout warm_up notices_close",
        "redis/connection.py:1778: on_timeout",
        "redis/client.py:1391-1420: resubscribe",
        "redis/cluster.py:7210: follow_pipelines",
        "redis/cluster.py:7555-7560: follow_transactions",
        "redis/cluster.py:3056-3157: on_noreplicas linger redirect_deadline cluster.own_address",
        "redis/cluster.py:3056-3157: cluster.send_to",
        "redis/cluster.py:1291, 1713: readonly cluster.read_from",
        "redis/cluster.py:4203, 4326: cluster.ask",
        "redis/cluster.py:4088, which has no timer: cluster.every",
    ],
    build: redis_py,
    ..standalone::REDIS_PY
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
        "valkey/client.py (_disconnect_raise_connect): resubscribe",
        "valkey/client.py:179: dial_timeout",
        "valkey/connection.py:1131-1165: notices_close unsent_timeout warm_up",
        "valkey/cluster.py:794, which has no transactions: follow_transactions",
        "valkey/cluster.py:2251: follow_pipelines",
        "valkey/cluster.py:1134-1225: on_noreplicas on_transient redirect_deadline linger",
        "valkey/cluster.py:1134-1225: cluster.own_address cluster.send_to cluster.every",
        "valkey/cluster.py:504, 684: readonly cluster.read_from",
        "valkey/cluster.py:1527-1661: cluster.ask",
        "measured (reports/presets.md): cluster.refresh_cost",
    ],
    build: valkey_py,
};

pub(super) const IOREDIS_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "ioredis-cluster",
    id: "C6",
    represents: "ioredis' Cluster: sixteen redirects and retries in all; MOVED corrects the \
                 slot and refreshes the slot map, and so does a failed command before it goes to a \
                 random primary",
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
        "built/Pipeline.js (fillResult): follow_pipelines follow_transactions",
        "built/cluster/ConnectionPool.js: linger notices_close readonly unsent_timeout warm_up",
        "built/cluster/index.js (handleError): redirect_deadline",
        "built/cluster/index.js (sendCommand): cluster.send_to",
        "built/cluster/index.js (refreshSlotsCache): cluster.ask",
        "built/cluster/ClusterSubscriber.js (selectSubscriber): resubscribe",
        "measured (reports/presets.md): cluster.refresh_cost",
    ],
    build: || ioredis(standalone::ioredis()),
    ..standalone::IOREDIS
};

pub(super) const IOVALKEY_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "iovalkey-cluster",
    represents: "iovalkey's Cluster: like ioredis, with the system's keepalive",
    source: "valkey-io/iovalkey 0.4.0",
    release: Some("iovalkey 0.4.0"),
    read: &[
        "same places as in ioredis-cluster: *",
        "built/cluster/ClusterOptions.js:5-20: max_redirects redirect_delay dial_backoff",
        "built/cluster/ClusterOptions.js:5-20: dial_attempts timeout_resends resend_delay",
        "built/cluster/ClusterOptions.js:5-20: cluster.ask_timeout cluster.read_from",
        "built/cluster/ClusterOptions.js:5-20: cluster.every cluster.on_tryagain",
        "built/cluster/ClusterOptions.js:5-20: cluster.on_clusterdown",
        "built/redis/RedisOptions.js (no commandTimeout): command_timeout on_timeout",
        "built/cluster/index.js (handleError): retry_budget cluster.on_trouble cluster.trouble",
        "built/cluster/index.js (handleError): on_readonly on_transient on_loading on_masterdown",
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
        "measured (reports/presets.md): cluster.trouble",
        "cluster_async/mod.rs (update_upon_moved_error): cluster.moved_promotes",
        "cluster_async/mod.rs:4438: warm_up ask_over",
        "cluster_async/mod.rs:1402-1490: cluster.on_ask linger",
        "aio/tokio.rs:156-173 (connect_tcp): keepalive",
        "types.rs:1125-1150: on_transient on_loading on_masterdown on_noreplicas",
        "cluster_async/mod.rs:2598: notices_close",
        "cluster_async/mod.rs:2677, 4405-4440: cluster.ask cluster.ask_others",
        "cluster_async/mod.rs:3083-3125, 3192: follow_transactions follow_pipelines",
        "cluster_async/mod.rs:3083-3125, 3192: cluster.send_to",
        "cluster_async/connections_logic.rs:358-365: readonly cluster.read_from",
        "glide-core/src/pubsub/synchronizer.rs: resubscribe",
    ],
    build: glide,
    ..standalone::VALKEY_GLIDE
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
        "valkey-cli.c:1617-1656: dial_timeout readonly resubscribe warm_up linger",
        "valkey-cli.c:3053-3080: follow_pipelines redirect_deadline unsent_timeout",
        "valkey-cli.c:3053-3080: cluster.own_address",
    ],
    build: valkey_cli_policy,
};

pub(super) const REDIS_RS_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "redis-rs-cluster",
    id: "C9",
    represents: "redis-rs' blocking cluster client: 16 retries in all, and no reply timeout; it \
                 waits 1.28 s or more after an error reply, and a dead node does not refresh \
                 its slot map",
    read: &[
        "same places as in redis-rs-async-cluster: *",
        "cluster_handling/sync_connection/mod.rs:889-1025: redirect on_readonly dial_backoff",
        "cluster_handling/sync_connection/mod.rs:889-1025: cluster.moved_corrects",
        "cluster_handling/sync_connection/mod.rs:889-1025: cluster.on_moved cluster.on_ask",
        "cluster_handling/sync_connection/mod.rs:889-1025: cluster.on_trouble cluster.trouble",
        "cluster_handling/sync_connection/mod.rs:889-1025: cluster.every",
        "cluster_handling/sync_connection/mod.rs:512-544: warm_up",
        "cluster_handling/sync_connection/mod.rs:889-1025: follow_transactions redirect_deadline",
        "cluster_handling/sync_connection/mod.rs:889-1025: notices_close unsent_timeout linger",
        "cluster_handling/sync_connection/mod.rs:889-1025: cluster.own_address cluster.send_to",
        "cluster_handling/sync_connection/mod.rs:889-1025: resubscribe",
        "cluster_handling/sync_connection/mod.rs:1029-1056: follow_pipelines",
        "cluster_handling/sync_connection/mod.rs:547-585: cluster.ask readonly cluster.read_from",
    ],
    build: redis_rs,
    ..standalone::REDIS_RS
};

pub(super) const REDIS_RS_ASYNC_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "redis-rs-async-cluster",
    represents: "redis-rs' asynchronous cluster client: the same, but a READONLY is tried again \
                 as soon as the slot map is refreshed",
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
        "cluster_handling/async_connection/request.rs:165-305: follow_transactions",
        "cluster_handling/async_connection/request.rs:165-305: follow_pipelines redirect_deadline",
        "cluster_handling/async_connection/request.rs:165-305: unsent_timeout linger",
        "cluster_handling/async_connection/request.rs:165-305: cluster.own_address",
        "cluster_handling/async_connection/request.rs:165-305: cluster.send_to",
        "cluster_handling/async_connection/mod.rs:999-1118: cluster.ask warm_up",
        "cluster_handling/async_connection/mod.rs:1120-1139: resubscribe",
        "cluster_handling/async_connection/mod.rs:1903-1914: readonly cluster.read_from",
        "no timer in cluster_handling/async_connection/mod.rs: cluster.every",
    ],
    build: redis_rs_async,
    ..REDIS_RS_CLUSTER
};

pub(super) const NODE_REDIS_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "node-redis-cluster",
    id: "C10",
    represents: "node-redis' cluster client: 16 redirects; each MOVED refreshes the slot map \
                 first",
    read: &[
        "same places as in node-redis: *",
        "dist/lib/cluster/index.js:382: max_redirects",
        "dist/lib/cluster/index.js:401-475: redirect redirect_delay on_readonly on_transient",
        "dist/lib/cluster/index.js:401-475: on_loading on_masterdown on_noreplicas",
        "dist/lib/cluster/index.js:401-475: cluster.on_moved cluster.on_ask",
        "dist/lib/cluster/index.js:401-475: cluster.moved_corrects cluster.on_tryagain",
        "dist/lib/cluster/index.js:401-475: cluster.on_clusterdown",
        "dist/lib/client/commands-queue.js (addCommand): command_timeout on_timeout",
        "dist/lib/cluster/cluster-slots.js:503-520: ask_over",
        "dist/lib/cluster/cluster-slots.js:696-701: cluster.ask",
        "dist/lib/cluster/cluster-slots.js:739-749: cluster.trouble",
        "dist/lib/cluster/cluster-reconnection-tracker.js:20: cluster.on_trouble",
        "dist/lib/cluster/index.js:496-515: follow_pipelines follow_transactions",
        "dist/lib/cluster/index.js:401-475: redirect_deadline cluster.own_address cluster.send_to",
        "dist/lib/cluster/index.js:401-475: linger",
        "dist/lib/cluster/cluster-slots.js:192-203, which connects to primaries: warm_up readonly",
        "dist/lib/cluster/cluster-slots.js:192-203, which connects to primaries: cluster.read_from",
        "no timer in dist/lib/cluster: cluster.every",
    ],
    build: node_redis_cluster,
    ..standalone::NODE_REDIS
};

pub(super) const REDISSON_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "redisson-cluster",
    id: "C11",
    represents: "redisson's cluster mode: follows without limit, reads from replicas, and looks at the cluster every 5 s",
    read: &[
        "same places as in redisson-redirect: *",
        "RedisExecutor.java:467-483: resend_delay retry_budget",
        "BaseMasterSlaveServersConfig.java:61: readonly cluster.read_from",
        "ClusterServersConfig.java:40: cluster.every",
        "RedisExecutor.java:599-618: redirect max_redirects redirect_delay",
        "RedisExecutor.java:599-618: cluster.moved_corrects cluster.on_moved cluster.on_ask",
        "RedisExecutor.java:635-647: cluster.on_tryagain cluster.on_clusterdown",
        "RedisExecutor.java:599-671: cluster.own_address cluster.send_to linger",
        "ClusterConnectionManager.java:453-496: cluster.ask cluster.on_trouble",
    ],
    build: redisson,
    ..super::redirecting::REDISSON
};

pub(super) const STACKEXCHANGE_REDIS_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "stackexchange-redis-cluster",
    aliases: &[
        "stackexchange-redis-2-cluster",
        "stackexchange-redis-3-cluster",
    ],
    id: "C12",
    represents: "StackExchange.Redis: follows once; only the fourth timeout closes a silent connection",
    read: &[
        "same places as in stackexchange-redis-sentinel: *",
        "ServerSelectionStrategy.cs:211-260: redirect max_redirects redirect_delay",
        "ServerSelectionStrategy.cs:211-260: cluster.moved_corrects",
        "ConnectionMultiplexer.cs:384-388: cluster.on_moved cluster.on_ask",
        "ConnectionMultiplexer.Events.cs:24: cluster.trouble cluster.on_trouble",
        "ResultProcessor.cs:313-323: cluster.own_address",
        "ConfigurationOptions.cs:612-624: dial_timeout",
        "ExponentialRetry.cs:50-57: dial_backoff dial_schedule",
        "DefaultOptionsProvider.cs:216: cluster.every",
        "RedisTransaction.cs:211-213, 360: follow_transactions",
        "ServerSelectionStrategy.cs:211-260: follow_pipelines redirect_deadline cluster.read_from",
        "ServerSelectionStrategy.cs:211-260: cluster.send_to",
        "ResultProcessor.cs:313-385: cluster.on_tryagain cluster.on_clusterdown linger",
        "ConnectionMultiplexer.cs:1623-1630: cluster.ask",
    ],
    build: stackexchange,
    ..standalone::STACKEXCHANGE
};

pub(super) const FRED_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "fred-cluster",
    id: "C13",
    represents: "fred with its default ReconnectPolicy: five redirects, three attempts, no reply \
                 timeout; CLUSTERDOWN ends the connection",
    read: &[
        "same places as in fred: *",
        "src/types/config.rs:474-488: dial_timeout max_redirects timeout_resends",
        "src/types/config.rs:479: cluster.ask_timeout",
        "src/router/commands.rs:287-315: redirect redirect_delay cluster.on_moved",
        "src/router/commands.rs:287-315: cluster.on_ask",
        "src/router/responses.rs:282-293: on_readonly on_transient on_loading on_masterdown",
        "src/router/responses.rs:282-293: on_noreplicas cluster.on_clusterdown",
        "src/router/responses.rs:282-293: cluster.on_tryagain",
        "src/router/clustered.rs:405-480, 527-535: ask_over",
        "src/router/utils.rs:383-408: resend_delay cluster.on_trouble cluster.retry_at",
        "src/types/config.rs:387-390: cluster.ask",
        "src/router/transactions.rs:116-214: follow_transactions",
        "src/router/commands.rs:287-315: follow_pipelines redirect_deadline",
        "src/router/commands.rs:287-315: cluster.moved_corrects cluster.own_address",
        "src/router/commands.rs:287-315: cluster.send_to",
        "src/router/clustered.rs:518-592, which connects to primaries: warm_up linger",
        "src/router/clustered.rs:518-592, which connects to primaries: cluster.read_from",
        "no periodic refresh in src/router: cluster.every",
    ],
    build: fred,
    ..standalone::FRED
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
        "src/cluster.c:1218-1219: dial_timeout",
        "src/cluster.c:2470-2517: follow_pipelines",
        "no MULTI, SUBSCRIBE or READONLY in src/cluster.c: follow_transactions resubscribe",
        "no MULTI, SUBSCRIBE or READONLY in src/cluster.c: readonly",
        "src/cluster.c:1876-2017: redirect_deadline unsent_timeout warm_up linger cluster.every",
        "src/cluster.c:1876-2017: cluster.own_address cluster.read_from cluster.send_to",
    ],
    build: libvalkey,
};

pub(super) const VALKEY_SWIFT_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-swift-cluster",
    id: "C15",
    represents: "valkey-swift's cluster client: four redirects; it waits 1.28 s or more at other errors",
    read: &[
        "same places as in valkey-swift: *",
        "ValkeyClusterClientConfiguration.swift:33-34: max_redirects cluster.every",
        "ValkeyClusterClient.swift:163-201: redirect redirect_delay",
        "ValkeyClusterClient.swift:715-743: timeout_resends on_readonly on_transient on_loading",
        "ValkeyClusterClient.swift:715-743: on_masterdown on_noreplicas cluster.on_tryagain",
        "ValkeyClusterClient.swift:715-743: cluster.on_clusterdown",
        "ValkeyClientConfiguration.swift:105-134: resend_delay",
        "HashSlotShardMap.swift:144: cluster.moved_corrects cluster.on_moved cluster.on_ask",
        "HashSlotShardMap.swift:155-156: cluster.moved_promotes",
        "ValkeyClusterClient.swift:163-201: redirect_deadline cluster.own_address cluster.send_to",
        "ValkeyClusterClient.swift:163-201: linger",
        "ValkeyClusterClient.swift:380-429: follow_transactions",
        "ValkeyClusterClient.swift:452-505: follow_pipelines",
        "ValkeyClusterClient.swift:1138-1160: cluster.ask cluster.ask_others",
        "ValkeyClientConfiguration.swift:324: cluster.read_from",
        "ValkeyClusterClient+subscribe.swift:73-82: resubscribe",
        "ValkeyClusterClientStateMachine.swift:462, 704: cluster.on_trouble",
    ],
    build: valkey_swift,
    ..super::redirecting::VALKEY_SWIFT
};
