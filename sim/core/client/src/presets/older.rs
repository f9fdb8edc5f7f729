//! Older releases whose defaults differ from those of a library's current release.

use super::Citation::{At, OthersAt};
use super::neutral::NO_DIAL_TIMEOUT;
use super::{ClientLibraryPreset, clusters, plain, sentinels, standalone};
use crate::policy::{Backoff, ErrorAction, Policy};
use rebound_engine::Duration;

pub(super) const REDIS_PY_5: ClientLibraryPreset = ClientLibraryPreset {
    name: "redis-py-5",
    represents: "redis-py 5, and from_url() of 6 and 7: no timeout, keepalive or retry",
    source: "redis/redis-py v5.2.1",
    release: Some("redis-py 5.2.1"),
    read: &[
        At(
            "redis/client.py:175-177",
            "dial_timeout command_timeout keepalive",
        ),
        At("redis/connection.py:275", "dial_attempts timeout_resends"),
        OthersAt("as in redis-py-from-url"),
    ],
    build: || without_timeouts(plain::REDIS_PY_FROM_URL.policy()),
    ..standalone::REDIS_PY
};

pub(super) const REDIS_PY_7: ClientLibraryPreset = ClientLibraryPreset {
    name: "redis-py-7",
    aliases: &["redis-py-6"],
    represents: "Redis() of redis-py 6 and 7: no timeout or keepalive, and three retries within \
                 14 s",
    source: "redis/redis-py v7.4.1",
    release: Some("redis-py 7.4.1"),
    read: &[
        At(
            "redis/client.py:222-224",
            "dial_timeout command_timeout keepalive",
        ),
        At(
            "redis/client.py:232-233",
            "dial_attempts dial_backoff timeout_resends resend_delay",
        ),
        OthersAt("as in redis-py"),
    ],
    build: redis_py_7,
    ..standalone::REDIS_PY
};

pub(super) const REDIS_PY_5_SENTINEL: ClientLibraryPreset = ClientLibraryPreset {
    name: "redis-py-5-sentinel",
    aliases: &["redis-py-6-sentinel", "redis-py-7-sentinel"],
    represents: "redis-py 5 to 7 with Sentinel: no timeout or keepalive",
    source: "redis/redis-py v5.2.1",
    release: Some("redis-py 5.2.1"),
    read: &[
        At(
            "redis/connection.py:213",
            "dial_timeout command_timeout keepalive",
        ),
        OthersAt("as in valkey-py-sentinel"),
    ],
    build: || without_timeouts(sentinels::valkey_py()),
    ..sentinels::REDIS_PY
};

pub(super) const REDIS_PY_5_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "redis-py-5-cluster",
    aliases: &["redis-py-6-cluster", "redis-py-7-cluster"],
    represents: "RedisCluster of redis-py 5 to 7: no timeout or keepalive, like its fork \
                 valkey-py",
    source: "redis/redis-py v5.2.1",
    release: Some("redis-py 5.2.1"),
    read: &[
        At(
            "redis/client.py:175-177",
            "dial_timeout command_timeout keepalive",
        ),
        At("redis/cluster.py:498", "dial_attempts timeout_resends"),
        OthersAt("as in valkey-py-cluster"),
    ],
    build: clusters::VALKEY_PY_CLUSTER.build,
    ..clusters::REDIS_PY_CLUSTER
};

pub(super) const LETTUCE_6: ClientLibraryPreset = ClientLibraryPreset {
    name: "lettuce-6",
    aliases: &["lettuce-7.0"],
    represents: "lettuce before 7.5, which has no keepalive",
    source: "redis/lettuce 6.8.0.RELEASE",
    release: Some("lettuce 6.8.0"),
    read: &[
        At("SocketOptions.java (DEFAULT_SO_KEEPALIVE)", "keepalive"),
        OthersAt("as in lettuce"),
    ],
    build: || without_keepalive(standalone::lettuce()),
    ..standalone::LETTUCE
};

pub(super) const LETTUCE_6_SENTINEL: ClientLibraryPreset = ClientLibraryPreset {
    name: "lettuce-6-sentinel",
    aliases: &["lettuce-7.0-sentinel"],
    represents: "lettuce's RedisClient.connect() with Sentinel before 7.5, which has no keepalive",
    source: "redis/lettuce 6.8.0.RELEASE",
    release: Some("lettuce 6.8.0"),
    read: &[
        At("SocketOptions.java (DEFAULT_SO_KEEPALIVE)", "keepalive"),
        OthersAt("as in lettuce-sentinel"),
    ],
    build: || without_keepalive(sentinels::LETTUCE.policy()),
    ..sentinels::LETTUCE
};

pub(super) const LETTUCE_7_0_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "lettuce-7.0-cluster",
    represents: "the cluster client of lettuce 7.0 to 7.4: refreshes its slot map, but has no \
                 keepalive",
    source: "redis/lettuce 7.0.0.RELEASE",
    release: Some("lettuce 7.0.0"),
    read: &[
        At("SocketOptions.java (DEFAULT_SO_KEEPALIVE)", "keepalive"),
        OthersAt("as in lettuce-cluster"),
    ],
    build: || without_keepalive(clusters::LETTUCE_CLUSTER.policy()),
    ..clusters::LETTUCE_CLUSTER
};

pub(super) const IOREDIS_5: ClientLibraryPreset = ClientLibraryPreset {
    name: "ioredis-5",
    represents: "ioredis 5, whose defaults its fork iovalkey has kept",
    source: "redis/ioredis v5.8.2",
    release: Some("ioredis 5.8.2"),
    read: &[
        At(
            "lib/redis/RedisOptions.ts:217-222",
            "dial_timeout keepalive",
        ),
        OthersAt("as in iovalkey"),
    ],
    build: standalone::IOVALKEY.build,
    ..standalone::IOREDIS
};

pub(super) const IOREDIS_5_SENTINEL: ClientLibraryPreset = ClientLibraryPreset {
    name: "ioredis-5-sentinel",
    represents: "ioredis 5 with Sentinel",
    source: "redis/ioredis v5.8.2",
    release: Some("ioredis 5.8.2"),
    read: &[
        At(
            "lib/redis/RedisOptions.ts:217-222",
            "dial_timeout keepalive",
        ),
        OthersAt("as in iovalkey-sentinel"),
    ],
    build: sentinels::IOVALKEY.build,
    ..sentinels::IOREDIS
};

pub(super) const IOREDIS_5_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "ioredis-5-cluster",
    represents: "Cluster of ioredis 5",
    source: "redis/ioredis v5.8.2",
    release: Some("ioredis 5.8.2"),
    read: &[
        At(
            "lib/redis/RedisOptions.ts:217-222",
            "dial_timeout keepalive",
        ),
        OthersAt("as in iovalkey-cluster"),
    ],
    build: clusters::IOVALKEY_CLUSTER.build,
    ..clusters::IOREDIS_CLUSTER
};

fn without_keepalive(policy: Policy) -> Policy {
    Policy {
        keepalive: None,
        ..policy
    }
}

fn without_timeouts(policy: Policy) -> Policy {
    Policy {
        dial_timeout: NO_DIAL_TIMEOUT,
        command_timeout: None,
        ..without_keepalive(policy)
    }
}

fn redis_py_7() -> Policy {
    let backoff = Backoff::capped(Duration::secs(2), Duration::secs(10));
    Policy {
        dial_backoff: backoff,
        dial_attempts: Some(4),
        timeout_resends: Some(3),
        resend_delay: backoff,
        on_loading: Some(ErrorAction::Reconnect {
            attempts: 3,
            backoff,
        }),
        ..without_timeouts(standalone::redis_py())
    }
}

pub(super) const VALKEY_GO_1_0_80_CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-go-1.0.80-cluster",
    aliases: &["rueidis-cluster"],
    represents: "the cluster client of rueidis, and of valkey-go up to 1.0.80: a MOVED to a known \
                 node does not correct its slot",
    source: "valkey-io/valkey-go v1.0.76; redis/rueidis v1.0.76",
    release: Some("valkey-go 1.0.80"),
    read: &[
        At("cluster.go:567-599", "cluster.moved_corrects"),
        OthersAt("as in valkey-go-cluster"),
    ],
    build: || {
        let mut policy = clusters::VALKEY_GO_CLUSTER.policy();
        if let Some(cluster) = &mut policy.cluster {
            cluster.moved_corrects = false;
        }
        policy
    },
    ..clusters::VALKEY_GO_CLUSTER
};
