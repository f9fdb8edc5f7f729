//! The catalogue of modelled cluster client libraries, with citations of their source code.

use super::Citation::{At, SamePlacesAs};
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
    aliases: &[],
    id: "C1",
    represents: "valkey-go's cluster client: follows without limit and retries only reads; \
                 MOVED corrects its slot, and a redirect or failure refreshes its slot map within \
                 a second",
    read: &[
        SamePlacesAs("valkey-go-redirect"),
        At(
            "cluster.go:612-662",
            "redirect max_redirects retry_commands dial_attempts timeout_resends",
        ),
        At(
            "cluster.go:1522-1540",
            "cluster.trouble on_readonly on_transient on_loading on_masterdown",
        ),
        At(
            "cluster.go:1522-1540",
            "on_noreplicas cluster.on_tryagain cluster.on_clusterdown",
        ),
        At(
            "cluster.go:156-198",
            "cluster.on_moved cluster.on_ask cluster.on_trouble",
        ),
        At(
            "cluster.go:752-805 of v1.0.81",
            "cluster.moved_corrects cluster.own_address",
        ),
        At("cluster.go (_refresh, redirectOrNew)", "linger"),
        At("mux.go:157-196", "unsent_timeout warm_up"),
        At("cluster.go:612-662", "redirect_deadline redirect_delay"),
        At("cluster.go:811-885", "follow_pipelines follow_transactions"),
        At("cluster.go:1419-1442", "resubscribe"),
        At("cluster.go:361-403", "cluster.ask cluster.ask_others"),
        At("cluster.go:108", "cluster.every"),
        At("cluster.go:530-553", "cluster.send_to cluster.read_from"),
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
        At(
            "ClusterCommandExecutor.java:97-158",
            "redirect max_redirects redirect_deadline",
        ),
        At(
            "ClusterCommandExecutor.java:97-158",
            "redirect_delay retry_budget dial_attempts",
        ),
        At(
            "ClusterCommandExecutor.java:97-158",
            "timeout_resends notices_close on_readonly",
        ),
        At(
            "ClusterCommandExecutor.java:97-158",
            "on_transient on_loading on_masterdown on_noreplicas",
        ),
        At(
            "ClusterCommandExecutor.java:97-158",
            "cluster.moved_corrects cluster.on_moved",
        ),
        At(
            "ClusterCommandExecutor.java:97-158",
            "cluster.on_ask cluster.on_tryagain",
        ),
        At(
            "ClusterCommandExecutor.java:97-158",
            "cluster.on_clusterdown",
        ),
        At(
            "ClusterCommandExecutor.java:178-217",
            "dial_backoff dial_round cluster.on_trouble",
        ),
        At("ClusterCommandExecutor.java:178-217", "cluster.retry_at"),
        At("JedisClusterInfoCache.java:192-237", "cluster.ask ask_over"),
        At("JedisCluster.java:37-42", "dial_timeout command_timeout"),
        At("Connection.java:599", "readonly"),
        At("JedisPubSubBase.java:106-115", "resubscribe"),
        At("ConnectionPoolConfig.java:8-15", "warm_up"),
        At("Connection.java:477-488", "on_timeout linger"),
        At("MultiNodePipelineBase.java:95-153", "follow_pipelines"),
        At(
            "JedisCluster.java:465, which has no transactions",
            "follow_transactions",
        ),
        At(
            "ClusterCommandExecutor.java:97-158",
            "unsent_timeout cluster.own_address cluster.send_to",
        ),
        At("ClusterCommandExecutor.java:97-158", "cluster.read_from"),
        At("JedisClusterInfoCache.java:111", "cluster.every"),
    ],
    build: jedis,
};

pub(super) const LETTUCE_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "lettuce-cluster",
    id: "C3",
    represents: "lettuce 7's cluster client: five redirects; redirects and persistent reconnects \
                 refresh its slot map, at most every 5 s",
    read: &[
        SamePlacesAs("lettuce"),
        At("ClusterClientOptions.java:48", "max_redirects"),
        At(
            "ClusterTopologyRefreshOptions.java:41-66",
            "cluster.on_moved cluster.on_ask",
        ),
        At(
            "ClusterTopologyRefreshOptions.java:41-66",
            "cluster.on_trouble cluster.trouble",
        ),
        At("ClusterTopologyRefreshOptions.java:41-66", "cluster.every"),
        At(
            "ClusterCommand.java:33-50",
            "redirect redirect_delay cluster.on_tryagain",
        ),
        At("ClusterCommand.java:33-50", "cluster.on_clusterdown"),
        At(
            "RedisClusterClient.java:87, which has no transactions",
            "follow_transactions",
        ),
        At(
            "ClusterDistributionChannelWriter.java (doWrite)",
            "follow_pipelines redirect_deadline",
        ),
        At(
            "ClusterDistributionChannelWriter.java (doWrite)",
            "cluster.moved_corrects",
        ),
        At(
            "ClusterDistributionChannelWriter.java (doWrite)",
            "cluster.own_address linger",
        ),
        At(
            "PooledClusterConnectionProvider.java (getWriteConnection)",
            "cluster.send_to warm_up",
        ),
        At(
            "PooledClusterConnectionProvider.java:151",
            "cluster.read_from readonly",
        ),
        At(
            "PooledClusterConnectionProvider.java (isStale)",
            "cluster.retry_at",
        ),
        At(
            "DefaultClusterTopologyRefresh.java (loadViews)",
            "ask_over cluster.ask cluster.ask_others",
        ),
        At(
            "DefaultClusterTopologyRefresh.java (loadViews)",
            "cluster.ask_at_start",
        ),
        At(
            "StatefulRedisClusterPubSubConnectionImpl.java:124-128",
            "resubscribe",
        ),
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
        SamePlacesAs("lettuce-cluster"),
        At("SocketOptions.java:36", "dial_timeout"),
        At("DefaultClientResources.java:106", "dial_backoff"),
        At("DefaultEndpoint.java:144", "timeout_resends"),
        At(
            "ClusterCommand.java:34-52",
            "redirect redirect_delay cluster.on_tryagain",
        ),
        At("ClusterCommand.java:34-52", "cluster.on_clusterdown"),
        At(
            "ClusterTopologyRefreshOptions.java:40-53",
            "cluster.on_moved cluster.on_ask",
        ),
        At(
            "ClusterTopologyRefreshOptions.java:40-53",
            "cluster.on_trouble cluster.every",
        ),
        At("RedisURI.java:223", "command_timeout unsent_timeout"),
        At("ClientOptions.java:93", "on_timeout"),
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
        At("redis/cluster.py:903", "max_redirects"),
        At(
            "redis/cluster.py:3008-3045",
            "redirect redirect_delay cluster.moved_corrects",
        ),
        At("redis/cluster.py:3008-3045", "cluster.on_moved"),
        At(
            "redis/cluster.py:3056-3157",
            "on_readonly on_transient on_loading on_masterdown",
        ),
        At(
            "redis/cluster.py:3056-3157",
            "cluster.on_ask cluster.on_trouble cluster.trouble",
        ),
        At(
            "redis/cluster.py:3056-3157",
            "cluster.on_tryagain cluster.on_clusterdown",
        ),
        At(
            "redis/cluster.py:2604-2768",
            "retry_budget resend_delay cluster.retry_at",
        ),
        At("redis/_defaults.py:7-8", "dial_timeout command_timeout"),
        At(
            "redis/_defaults.py:37-39",
            "dial_backoff dial_attempts timeout_resends",
        ),
        At("redis/cluster.py:3561-3600, 4497", "cluster.moved_promotes"),
        At("redis/cluster.py:3944-3974", "ask_over"),
        At("redis/_defaults.py:12-33", "keepalive"),
        At(
            "redis/connection.py:4371-4449",
            "unsent_timeout warm_up notices_close",
        ),
        At("redis/connection.py:1778", "on_timeout"),
        At("redis/client.py:1391-1420", "resubscribe"),
        At("redis/cluster.py:7210", "follow_pipelines"),
        At("redis/cluster.py:7555-7560", "follow_transactions"),
        At(
            "redis/cluster.py:3056-3157",
            "on_noreplicas linger redirect_deadline cluster.own_address",
        ),
        At("redis/cluster.py:3056-3157", "cluster.send_to"),
        At("redis/cluster.py:1291, 1713", "readonly cluster.read_from"),
        At("redis/cluster.py:4203, 4326", "cluster.ask"),
        At("redis/cluster.py:4088, which has no timer", "cluster.every"),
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
        At("valkey/cluster.py:209", "max_redirects"),
        At(
            "valkey/cluster.py:500-503",
            "dial_attempts timeout_resends cluster.on_moved",
        ),
        At(
            "valkey/cluster.py:1169-1184",
            "dial_backoff cluster.on_trouble cluster.trouble",
        ),
        At("valkey/cluster.py:1169-1184", "cluster.retry_at"),
        At(
            "valkey/cluster.py:1185-1207",
            "redirect redirect_delay cluster.moved_corrects cluster.on_ask",
        ),
        At(
            "valkey/cluster.py:1202-1216",
            "cluster.on_tryagain cluster.on_clusterdown on_readonly",
        ),
        At("valkey/client.py:178", "command_timeout"),
        At(
            "valkey/cluster.py:1387-1415, 1609",
            "cluster.moved_promotes",
        ),
        At("valkey/cluster.py:1508-1556", "ask_over"),
        At(
            "valkey/client.py (_disconnect_raise_connect)",
            "resubscribe",
        ),
        At("valkey/client.py:179", "dial_timeout"),
        At(
            "valkey/connection.py:1131-1165",
            "notices_close unsent_timeout warm_up",
        ),
        At(
            "valkey/cluster.py:794, which has no transactions",
            "follow_transactions",
        ),
        At("valkey/cluster.py:2251", "follow_pipelines"),
        At(
            "valkey/cluster.py:1134-1225",
            "on_noreplicas on_transient redirect_deadline linger",
        ),
        At(
            "valkey/cluster.py:1134-1225",
            "cluster.own_address cluster.send_to cluster.every",
        ),
        At("valkey/cluster.py:504, 684", "readonly cluster.read_from"),
        At("valkey/cluster.py:1527-1661", "cluster.ask"),
        At("measured (reports/presets.md)", "cluster.refresh_cost"),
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
        At(
            "built/cluster/ClusterOptions.js:5-25",
            "max_redirects redirect_delay dial_backoff",
        ),
        At(
            "built/cluster/ClusterOptions.js:5-25",
            "dial_attempts timeout_resends resend_delay",
        ),
        At(
            "built/cluster/ClusterOptions.js:5-25",
            "cluster.ask_timeout cluster.read_from",
        ),
        At(
            "built/cluster/ClusterOptions.js:5-25",
            "cluster.every cluster.on_tryagain",
        ),
        At(
            "built/cluster/ClusterOptions.js:5-25",
            "cluster.on_clusterdown",
        ),
        At("built/redis/RedisOptions.js:9", "dial_timeout"),
        At(
            "built/redis/RedisOptions.js (no commandTimeout)",
            "command_timeout on_timeout",
        ),
        At(
            "built/cluster/index.js (sendCommand)",
            "redirect cluster.moved_corrects cluster.on_moved",
        ),
        At(
            "built/cluster/index.js (sendCommand)",
            "cluster.on_ask cluster.own_address",
        ),
        At("built/cluster/index.js (sendCommand)", "cluster.retry_at"),
        At(
            "built/cluster/index.js (handleError)",
            "retry_budget cluster.on_trouble cluster.trouble",
        ),
        At(
            "built/cluster/index.js (handleError)",
            "on_readonly on_transient on_loading on_masterdown",
        ),
        At("built/cluster/index.js (handleError)", "on_noreplicas"),
        At("built/cluster/index.js (getInfoFromNode)", "ask_over"),
        At("built/redis/RedisOptions.js:17", "keepalive"),
        At(
            "built/Pipeline.js (fillResult)",
            "follow_pipelines follow_transactions",
        ),
        At(
            "built/cluster/ConnectionPool.js",
            "linger notices_close readonly unsent_timeout warm_up",
        ),
        At("built/cluster/index.js (handleError)", "redirect_deadline"),
        At("built/cluster/index.js (sendCommand)", "cluster.send_to"),
        At("built/cluster/index.js (refreshSlotsCache)", "cluster.ask"),
        At(
            "built/cluster/ClusterSubscriber.js (selectSubscriber)",
            "resubscribe",
        ),
        At("measured (reports/presets.md)", "cluster.refresh_cost"),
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
        SamePlacesAs("ioredis-cluster"),
        At(
            "built/cluster/ClusterOptions.js:5-20",
            "max_redirects redirect_delay dial_backoff",
        ),
        At(
            "built/cluster/ClusterOptions.js:5-20",
            "dial_attempts timeout_resends resend_delay",
        ),
        At(
            "built/cluster/ClusterOptions.js:5-20",
            "cluster.ask_timeout cluster.read_from",
        ),
        At(
            "built/cluster/ClusterOptions.js:5-20",
            "cluster.every cluster.on_tryagain",
        ),
        At(
            "built/cluster/ClusterOptions.js:5-20",
            "cluster.on_clusterdown",
        ),
        At(
            "built/redis/RedisOptions.js (no commandTimeout)",
            "command_timeout on_timeout",
        ),
        At(
            "built/cluster/index.js (handleError)",
            "retry_budget cluster.on_trouble cluster.trouble",
        ),
        At(
            "built/cluster/index.js (handleError)",
            "on_readonly on_transient on_loading on_masterdown",
        ),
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
        At(
            "glide-core/src/client/mod.rs:53-56",
            "max_redirects redirect_deadline command_timeout",
        ),
        At(
            "glide-core/src/client/mod.rs:53-56",
            "unsent_timeout cluster.every",
        ),
        At("glide-core/src/client/mod.rs:336", "on_timeout"),
        At("glide-core/src/client/types.rs:57", "dial_timeout"),
        At(
            "cluster_client.rs:67-91",
            "cluster.on_tryagain cluster.on_clusterdown",
        ),
        At(
            "cluster_async/mod.rs:1402-1490",
            "redirect redirect_delay timeout_resends on_readonly",
        ),
        At(
            "cluster_async/mod.rs:1402-1490",
            "cluster.moved_corrects cluster.own_address",
        ),
        At(
            "cluster_async/mod.rs:3378-3427",
            "dial_backoff cluster.retry_at",
        ),
        At(
            "cluster_topology.rs:33-36",
            "cluster.on_moved cluster.on_trouble",
        ),
        At("measured (reports/presets.md)", "cluster.trouble"),
        At(
            "cluster_async/mod.rs (update_upon_moved_error)",
            "cluster.moved_promotes",
        ),
        At("cluster_async/mod.rs:4438", "warm_up ask_over"),
        At("cluster_async/mod.rs:1402-1490", "cluster.on_ask linger"),
        At("aio/tokio.rs:156-173 (connect_tcp)", "keepalive"),
        At(
            "types.rs:1125-1150",
            "on_transient on_loading on_masterdown on_noreplicas",
        ),
        At("cluster_async/mod.rs:2598", "notices_close"),
        At(
            "cluster_async/mod.rs:2677, 4405-4440",
            "cluster.ask cluster.ask_others",
        ),
        At(
            "cluster_async/mod.rs:3083-3125, 3192",
            "follow_transactions follow_pipelines",
        ),
        At("cluster_async/mod.rs:3083-3125, 3192", "cluster.send_to"),
        At(
            "cluster_async/connections_logic.rs:358-365",
            "readonly cluster.read_from",
        ),
        At("glide-core/src/pubsub/synchronizer.rs", "resubscribe"),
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
        At(
            "valkey-cli.c (cluster_reissue_command)",
            "redirect max_redirects redirect_delay",
        ),
        At(
            "valkey-cli.c (cluster_reissue_command)",
            "cluster.send_to cluster.on_moved",
        ),
        At(
            "valkey-cli.c (cluster_reissue_command)",
            "cluster.on_ask cluster.on_trouble",
        ),
        At("valkey-cli.c (cluster_reissue_command)", "cluster.every"),
        At(
            "valkey-cli.c (cliReadReply)",
            "timeout_resends on_readonly on_transient on_loading",
        ),
        At(
            "valkey-cli.c (cliReadReply)",
            "on_masterdown on_noreplicas cluster.on_tryagain",
        ),
        At(
            "valkey-cli.c (cliReadReply)",
            "cluster.on_clusterdown command_timeout",
        ),
        At("valkey-cli.c:3053-3075", "dial_attempts notices_close"),
        At("valkey-cli.c:75, 1663", "keepalive"),
        At(
            "valkey-cli.c:1617-1656",
            "dial_timeout readonly resubscribe warm_up linger",
        ),
        At(
            "valkey-cli.c:3053-3080",
            "follow_pipelines redirect_deadline unsent_timeout",
        ),
        At("valkey-cli.c:3053-3080", "cluster.own_address"),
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
        SamePlacesAs("redis-rs-async-cluster"),
        At(
            "cluster_handling/sync_connection/mod.rs:889-1025",
            "redirect on_readonly dial_backoff",
        ),
        At(
            "cluster_handling/sync_connection/mod.rs:889-1025",
            "cluster.moved_corrects",
        ),
        At(
            "cluster_handling/sync_connection/mod.rs:889-1025",
            "cluster.on_moved cluster.on_ask",
        ),
        At(
            "cluster_handling/sync_connection/mod.rs:889-1025",
            "cluster.on_trouble cluster.trouble",
        ),
        At(
            "cluster_handling/sync_connection/mod.rs:889-1025",
            "cluster.every",
        ),
        At("cluster_handling/sync_connection/mod.rs:512-544", "warm_up"),
        At(
            "cluster_handling/sync_connection/mod.rs:889-1025",
            "follow_transactions redirect_deadline",
        ),
        At(
            "cluster_handling/sync_connection/mod.rs:889-1025",
            "notices_close unsent_timeout linger",
        ),
        At(
            "cluster_handling/sync_connection/mod.rs:889-1025",
            "cluster.own_address cluster.send_to",
        ),
        At(
            "cluster_handling/sync_connection/mod.rs:889-1025",
            "resubscribe",
        ),
        At(
            "cluster_handling/sync_connection/mod.rs:1029-1056",
            "follow_pipelines",
        ),
        At(
            "cluster_handling/sync_connection/mod.rs:547-585",
            "cluster.ask readonly cluster.read_from",
        ),
    ],
    build: redis_rs,
    ..standalone::REDIS_RS
};

pub(super) const REDIS_RS_ASYNC_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "redis-rs-async-cluster",
    represents: "redis-rs' asynchronous cluster client: the same, but a READONLY is tried again \
                 as soon as the slot map is refreshed",
    read: &[
        At(
            "cluster_handling/client.rs:170-174",
            "max_redirects redirect_delay timeout_resends",
        ),
        At(
            "cluster_handling/client.rs:170-174",
            "dial_attempts retry_budget",
        ),
        At(
            "cluster_handling/client.rs:361-364",
            "dial_timeout command_timeout",
        ),
        At(
            "errors/server_error.rs:60-81",
            "on_transient on_loading on_masterdown on_noreplicas",
        ),
        At(
            "errors/server_error.rs:60-81",
            "cluster.on_tryagain cluster.on_clusterdown",
        ),
        At(
            "cluster_handling/async_connection/request.rs:165-305",
            "redirect on_readonly",
        ),
        At(
            "cluster_handling/async_connection/request.rs:165-305",
            "cluster.moved_corrects",
        ),
        At(
            "cluster_handling/async_connection/request.rs:165-305",
            "cluster.on_moved cluster.on_ask",
        ),
        At(
            "cluster_handling/async_connection/request.rs:165-305",
            "cluster.on_trouble cluster.trouble",
        ),
        At(
            "cluster_handling/async_connection/request.rs:165-305",
            "follow_transactions",
        ),
        At(
            "cluster_handling/async_connection/request.rs:165-305",
            "follow_pipelines redirect_deadline",
        ),
        At(
            "cluster_handling/async_connection/request.rs:165-305",
            "unsent_timeout linger",
        ),
        At(
            "cluster_handling/async_connection/request.rs:165-305",
            "cluster.own_address",
        ),
        At(
            "cluster_handling/async_connection/request.rs:165-305",
            "cluster.send_to",
        ),
        At(
            "cluster_handling/async_connection/mod.rs:999-1118",
            "cluster.ask warm_up",
        ),
        At(
            "cluster_handling/async_connection/mod.rs:1120-1139",
            "resubscribe",
        ),
        At(
            "cluster_handling/async_connection/mod.rs:1903-1914",
            "readonly cluster.read_from",
        ),
        At(
            "no timer in cluster_handling/async_connection/mod.rs",
            "cluster.every",
        ),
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
        SamePlacesAs("node-redis"),
        At("dist/lib/cluster/index.js:382", "max_redirects"),
        At(
            "dist/lib/cluster/index.js:401-475",
            "redirect redirect_delay on_readonly on_transient",
        ),
        At(
            "dist/lib/cluster/index.js:401-475",
            "on_loading on_masterdown on_noreplicas",
        ),
        At(
            "dist/lib/cluster/index.js:401-475",
            "cluster.on_moved cluster.on_ask",
        ),
        At(
            "dist/lib/cluster/index.js:401-475",
            "cluster.moved_corrects cluster.on_tryagain",
        ),
        At(
            "dist/lib/cluster/index.js:401-475",
            "cluster.on_clusterdown",
        ),
        At(
            "dist/lib/client/commands-queue.js (addCommand)",
            "command_timeout on_timeout",
        ),
        At("dist/lib/cluster/cluster-slots.js:503-520", "ask_over"),
        At("dist/lib/cluster/cluster-slots.js:696-701", "cluster.ask"),
        At(
            "dist/lib/cluster/cluster-slots.js:739-749",
            "cluster.trouble",
        ),
        At(
            "dist/lib/cluster/cluster-reconnection-tracker.js:20",
            "cluster.on_trouble",
        ),
        At(
            "dist/lib/cluster/index.js:496-515",
            "follow_pipelines follow_transactions",
        ),
        At(
            "dist/lib/cluster/index.js:401-475",
            "redirect_deadline cluster.own_address cluster.send_to",
        ),
        At("dist/lib/cluster/index.js:401-475", "linger"),
        At(
            "dist/lib/cluster/cluster-slots.js:192-203, which connects to primaries",
            "warm_up readonly",
        ),
        At(
            "dist/lib/cluster/cluster-slots.js:192-203, which connects to primaries",
            "cluster.read_from",
        ),
        At("no timer in dist/lib/cluster", "cluster.every"),
    ],
    build: node_redis_cluster,
    ..standalone::NODE_REDIS
};

pub(super) const REDISSON_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "redisson-cluster",
    id: "C11",
    represents: "redisson's cluster mode: follows without limit, reads from replicas, and looks at the cluster every 5 s",
    read: &[
        SamePlacesAs("redisson-redirect"),
        At("RedisExecutor.java:467-483", "resend_delay retry_budget"),
        At(
            "BaseMasterSlaveServersConfig.java:61",
            "readonly cluster.read_from",
        ),
        At("ClusterServersConfig.java:40", "cluster.every"),
        At(
            "RedisExecutor.java:599-618",
            "redirect max_redirects redirect_delay",
        ),
        At(
            "RedisExecutor.java:599-618",
            "cluster.moved_corrects cluster.on_moved cluster.on_ask",
        ),
        At(
            "RedisExecutor.java:635-647",
            "cluster.on_tryagain cluster.on_clusterdown",
        ),
        At(
            "RedisExecutor.java:599-671",
            "cluster.own_address cluster.send_to linger",
        ),
        At(
            "ClusterConnectionManager.java:453-496",
            "cluster.ask cluster.on_trouble",
        ),
    ],
    build: redisson,
    ..super::redirecting::REDISSON
};

pub(super) const STACKEXCHANGE_REDIS_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "stackexchange-redis-cluster",
    aliases: &[
        "stackexchange-redis-2-cluster",
        "stackexchange-redis-3-cluster",
        "stackexchange-redis-3.1-cluster",
    ],
    id: "C12",
    represents: "StackExchange.Redis: follows once; only the fourth timeout closes a silent connection",
    read: &[
        SamePlacesAs("stackexchange-redis-sentinel"),
        At(
            "ServerSelectionStrategy.cs:211-260",
            "redirect max_redirects redirect_delay",
        ),
        At(
            "ServerSelectionStrategy.cs:211-260",
            "cluster.moved_corrects",
        ),
        At(
            "ConnectionMultiplexer.cs:384-388",
            "cluster.on_moved cluster.on_ask",
        ),
        At(
            "ConnectionMultiplexer.Events.cs:24",
            "cluster.trouble cluster.on_trouble",
        ),
        At("ResultProcessor.cs:313-323", "cluster.own_address"),
        At("ConfigurationOptions.cs:612-624", "dial_timeout"),
        At("ExponentialRetry.cs:50-57", "dial_backoff dial_schedule"),
        At("DefaultOptionsProvider.cs:216", "cluster.every"),
        At("RedisTransaction.cs:211-213, 360", "follow_transactions"),
        At(
            "ServerSelectionStrategy.cs:211-260",
            "follow_pipelines redirect_deadline cluster.read_from",
        ),
        At("ServerSelectionStrategy.cs:211-260", "cluster.send_to"),
        At(
            "ResultProcessor.cs:313-385",
            "cluster.on_tryagain cluster.on_clusterdown linger",
        ),
        At("ConnectionMultiplexer.cs:1623-1630", "cluster.ask"),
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
        SamePlacesAs("fred"),
        At(
            "src/types/config.rs:474-488",
            "dial_timeout max_redirects timeout_resends",
        ),
        At("src/types/config.rs:479", "cluster.ask_timeout"),
        At(
            "src/router/commands.rs:287-315",
            "redirect redirect_delay cluster.on_moved",
        ),
        At("src/router/commands.rs:287-315", "cluster.on_ask"),
        At(
            "src/router/responses.rs:282-293",
            "on_readonly on_transient on_loading on_masterdown",
        ),
        At(
            "src/router/responses.rs:282-293",
            "on_noreplicas cluster.on_clusterdown",
        ),
        At("src/router/responses.rs:282-293", "cluster.on_tryagain"),
        At("src/router/clustered.rs:405-480, 527-535", "ask_over"),
        At(
            "src/router/utils.rs:383-408",
            "resend_delay cluster.on_trouble cluster.retry_at",
        ),
        At("src/types/config.rs:387-390", "cluster.ask"),
        At("src/router/transactions.rs:116-214", "follow_transactions"),
        At(
            "src/router/commands.rs:287-315",
            "follow_pipelines redirect_deadline",
        ),
        At(
            "src/router/commands.rs:287-315",
            "cluster.moved_corrects cluster.own_address",
        ),
        At("src/router/commands.rs:287-315", "cluster.send_to"),
        At(
            "src/router/clustered.rs:518-592, which connects to primaries",
            "warm_up linger",
        ),
        At(
            "src/router/clustered.rs:518-592, which connects to primaries",
            "cluster.read_from",
        ),
        At("no periodic refresh in src/router", "cluster.every"),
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
        At("src/cluster.c:70", "max_redirects"),
        At("src/cluster.c:1222-1223", "command_timeout"),
        At(
            "src/cluster.c:1923-1931",
            "timeout_resends cluster.on_trouble cluster.trouble",
        ),
        At("src/cluster.c:1886-1905", "dial_attempts dial_backoff"),
        At("src/cluster.c:1923-1940", "notices_close retry_budget"),
        At(
            "src/cluster.c:1944-1981",
            "redirect redirect_delay cluster.moved_corrects",
        ),
        At("src/cluster.c:1944-1981", "cluster.on_moved cluster.ask"),
        At(
            "src/cluster.c:1982-2013",
            "on_readonly on_transient on_loading on_masterdown",
        ),
        At(
            "src/cluster.c:1982-2013",
            "on_noreplicas cluster.on_ask cluster.on_tryagain",
        ),
        At("src/cluster.c:1982-2013", "cluster.on_clusterdown"),
        At("src/cluster.c:1218-1219", "dial_timeout"),
        At("src/cluster.c:2470-2517", "follow_pipelines"),
        At(
            "no MULTI, SUBSCRIBE or READONLY in src/cluster.c",
            "follow_transactions resubscribe",
        ),
        At(
            "no MULTI, SUBSCRIBE or READONLY in src/cluster.c",
            "readonly",
        ),
        At(
            "src/cluster.c:1876-2017",
            "redirect_deadline unsent_timeout warm_up linger cluster.every",
        ),
        At(
            "src/cluster.c:1876-2017",
            "cluster.own_address cluster.read_from cluster.send_to",
        ),
    ],
    build: libvalkey,
};

pub(super) const VALKEY_SWIFT_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-swift-cluster",
    id: "C15",
    represents: "valkey-swift's cluster client: four redirects; it waits 1.28 s or more at other errors",
    read: &[
        SamePlacesAs("valkey-swift"),
        At(
            "ValkeyClusterClientConfiguration.swift:33-34",
            "max_redirects cluster.every",
        ),
        At(
            "ValkeyClusterClient.swift:163-201",
            "redirect redirect_delay",
        ),
        At(
            "ValkeyClusterClient.swift:715-743",
            "timeout_resends on_readonly on_transient on_loading",
        ),
        At(
            "ValkeyClusterClient.swift:715-743",
            "on_masterdown on_noreplicas cluster.on_tryagain",
        ),
        At(
            "ValkeyClusterClient.swift:715-743",
            "cluster.on_clusterdown",
        ),
        At("ValkeyClientConfiguration.swift:105-134", "resend_delay"),
        At(
            "HashSlotShardMap.swift:144",
            "cluster.moved_corrects cluster.on_moved cluster.on_ask",
        ),
        At("HashSlotShardMap.swift:155-156", "cluster.moved_promotes"),
        At(
            "ValkeyClusterClient.swift:163-201",
            "redirect_deadline cluster.own_address cluster.send_to",
        ),
        At("ValkeyClusterClient.swift:163-201", "linger"),
        At("ValkeyClusterClient.swift:380-429", "follow_transactions"),
        At("ValkeyClusterClient.swift:452-505", "follow_pipelines"),
        At(
            "ValkeyClusterClient.swift:1138-1160",
            "cluster.ask cluster.ask_others",
        ),
        At("ValkeyClientConfiguration.swift:324", "cluster.read_from"),
        At("ValkeyClusterClient+subscribe.swift:73-82", "resubscribe"),
        At(
            "ValkeyClusterClientStateMachine.swift:462, 704",
            "cluster.on_trouble",
        ),
    ],
    build: valkey_swift,
    ..super::redirecting::VALKEY_SWIFT
};
