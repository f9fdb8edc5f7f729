//! Settings that model the go-redis client, in 9.24, in 9.22 and in Debian's 9.17.

use super::Citation::{At, OthersAt, SamePlacesAs};
use super::ClientLibraryPreset;
use super::cluster_policies::in_cluster;
use super::neutral::{no_capa, retry};
use super::sentinels::{CLOSE_AT_ONCE, QUERY_BEFORE_CONNECT};
use crate::policy::{
    Backoff, ConnectAttemptPolicy, ConnectCircuitBreaker, ErrorAction, KeepalivePolicy, Policy,
    RefreshPolicy, RefreshTrigger, SelfRedirectAction, SentinelClientPolicy, SubscribeReplyPolicy,
};
use rebound_engine::Duration;

pub(super) const STANDALONE: ClientLibraryPreset = ClientLibraryPreset {
    name: "go-redis",
    represents: "go-redis: no capability; transient errors are retried three times at the same \
                 address, READONLY on a new connection",
    source: "redis/go-redis v9.24.1",
    release: Some("go-redis 9.24.1"),
    read: &[
        At("redis.go:2409 (_process)", "dial_attempts"),
        OthersAt("as in go-redis-9.22"),
    ],
    build: || with_one_round(release_9_22()),
    ..STANDALONE_9_22
};

pub(super) const CLUSTER: ClientLibraryPreset = ClientLibraryPreset {
    name: "go-redis-cluster",
    id: "C4",
    represents: "go-redis' ClusterClient: three redirects; five failed dials refresh its slot map, \
                 but only for the first ten calls to a dead node, and then it may be 60 s old",
    read: &[
        At(
            "osscluster.go:2383-2397 (process)",
            "dial_attempts cluster.trouble",
        ),
        At(
            "internal/pool/pool.go:835-845, 914-921 (dialConn)",
            "dial_breaker",
        ),
        OthersAt("as in go-redis-9.22-cluster"),
    ],
    build: || {
        let mut policy = with_one_round(CLUSTER_9_22.policy());
        if let Some(cluster) = &mut policy.cluster {
            cluster.trouble.push(RefreshTrigger::Unreachable);
        }
        policy
    },
    ..STANDALONE
};

pub(super) const STANDALONE_9_22: ClientLibraryPreset = ClientLibraryPreset {
    name: "go-redis-9.22",
    aliases: &[],
    id: "P6",
    represents: "go-redis 9.22 and 9.23, or a later release with a custom Dialer: each of a \
                 command's four attempts dials five times",
    source: "redis/go-redis v9.22.0",
    release: Some("go-redis 9.22.0"),
    read: &[
        At("no CLIENT CAPA in its source", "capa"),
        At("options.go:485-498", "dial_timeout dial_attempts"),
        At("options.go:518-525", "command_timeout"),
        At("options.go:547-552", "timeout_resends"),
        At("internal/internal.go:8-29", "resend_delay dial_backoff"),
        At(
            "internal/pool/pool.go:687-834",
            "dial_round dial_breaker on_disconnect unsent_timeout",
        ),
        At("internal/pool/pool.go:522, 1999", "warm_up notices_close"),
        At(
            "error.go:84-228",
            "on_readonly on_transient on_loading on_masterdown on_noreplicas",
        ),
        At("error.go:84-228", "on_timeout on_tryagain"),
        At("redis.go:845", "readonly"),
        At("pubsub.go:122, 758-769", "resubscribe subscriber_redial"),
        At("options.go:608-613", "keepalive"),
    ],
    build: release_9_22,
};

/// The failover client has its own dialer, so 9.24.1 still repeats its rounds (`NewFailoverClient`).
pub(super) const SENTINEL: ClientLibraryPreset = ClientLibraryPreset {
    name: "go-redis-sentinel",
    aliases: &["go-redis-9.22-sentinel"],
    id: "S4",
    represents: "go-redis with Sentinel: each dial asks, and +switch-master closes connections to \
                 the old primary",
    read: &[
        SamePlacesAs("go-redis-9.22"),
        At("sentinel.go:961-1015", "sentinel.ask sentinel.check_role"),
        At("sentinel.go:647-676", "sentinel.each_connection"),
        At("sentinel.go:1177-1258", "sentinel.on_switch linger"),
    ],
    build: || with_sentinel(release_9_22()),
    ..STANDALONE_9_22
};

pub(super) const CLUSTER_9_22: ClientLibraryPreset = ClientLibraryPreset {
    name: "go-redis-9.22-cluster",
    id: "C4",
    represents: "go-redis 9.22's ClusterClient: three redirects; they refresh its slot map at most \
                 every 200 ms, and a dead node does not, so it may be 60 s old",
    read: &[
        At("osscluster.go:213-217", "max_redirects timeout_resends"),
        At("osscluster.go:224-236", "dial_timeout dial_attempts"),
        At("osscluster.go:249-254", "command_timeout"),
        At("osscluster.go:265-276", "resend_delay dial_backoff"),
        At("osscluster.go:290-291", "cluster.every"),
        At(
            "osscluster.go:1293-1392",
            "redirect redirect_delay on_readonly on_transient on_loading",
        ),
        At(
            "osscluster.go:1293-1392",
            "on_masterdown on_noreplicas cluster.moved_corrects",
        ),
        At(
            "osscluster.go:1293-1392",
            "cluster.on_moved cluster.on_ask cluster.on_trouble",
        ),
        At(
            "osscluster.go:1293-1392",
            "cluster.trouble cluster.on_tryagain cluster.on_clusterdown",
        ),
        At("osscluster.go:1293-1392", "redirect_deadline"),
        At("osscluster.go:1573", "cluster.ask"),
        At(
            "osscluster.go:1769, 2106, 2232",
            "follow_pipelines follow_transactions",
        ),
        At(
            "osscluster.go:2796-2830, which sends COMMAND",
            "cluster.ask_at_start",
        ),
        At(
            "osscluster.go:2915-2931",
            "cluster.send_to cluster.read_from readonly",
        ),
        At(
            "internal/pool/pool.go:687-834",
            "dial_round dial_breaker unsent_timeout",
        ),
        At("internal/pool/pool.go:522, 1999", "warm_up notices_close"),
        At("error.go:188-228", "cluster.own_address on_timeout linger"),
        At(
            "pubsub.go:74-156, 758-769",
            "resubscribe subscriber_redial cluster.subscriptions",
        ),
        At("options.go:608-613", "keepalive"),
    ],
    build: || {
        cluster_policy(
            release_9_22(),
            Duration::secs(60),
            SubscribeReplyPolicy::Unchecked,
        )
    },
    ..STANDALONE_9_22
};

pub(super) const STANDALONE_9_17: ClientLibraryPreset = ClientLibraryPreset {
    name: "go-redis-9.17",
    represents: "go-redis 9.17: a reply timeout of 3 s, and NOREPLICAS is not retried",
    source: "redis/go-redis v9.17.2",
    release: Some("go-redis 9.17.2"),
    read: &[
        At("no CLIENT CAPA in its source", "capa"),
        At("options.go:287-299", "dial_timeout dial_attempts"),
        At("options.go:318", "command_timeout"),
        At(
            "options.go:343-355",
            "timeout_resends resend_delay dial_backoff",
        ),
        At("options.go:397", "keepalive"),
        At("options.go (Options)", "readonly warm_up"),
        At(
            "internal/pool/pool.go:365-426",
            "dial_round dial_breaker on_disconnect unsent_timeout",
        ),
        At("internal/pool/pool.go (isHealthyConn)", "notices_close"),
        At(
            "error.go:79-150",
            "on_readonly on_transient on_loading on_masterdown on_noreplicas",
        ),
        At("error.go (shouldRetry)", "on_tryagain"),
        At("error.go (isBadConn)", "on_timeout"),
        At(
            "pubsub.go (conn, initMsgChan)",
            "resubscribe subscriber_redial",
        ),
    ],
    build: release_9_17,
    ..STANDALONE_9_22
};

pub(super) const SENTINEL_9_17: ClientLibraryPreset = ClientLibraryPreset {
    name: "go-redis-9.17-sentinel",
    id: "S4",
    represents: "go-redis 9.17 with Sentinel",
    read: &[
        SamePlacesAs("go-redis-9.17"),
        At(
            "sentinel.go (MasterAddr)",
            "sentinel.ask sentinel.check_role",
        ),
        At(
            "sentinel.go (masterReplicaDialer)",
            "sentinel.each_connection",
        ),
        At("sentinel.go (listen)", "sentinel.on_switch linger"),
    ],
    build: || with_sentinel(release_9_17()),
    ..STANDALONE_9_17
};

pub(super) const CLUSTER_9_17: ClientLibraryPreset = ClientLibraryPreset {
    name: "go-redis-9.17-cluster",
    id: "C4",
    represents: "go-redis 9.17's ClusterClient: its slot map may be 10 s old, and it renews a \
                 subscription to a shard channel at a random node (issue 3806, fixed in 9.20)",
    read: &[
        SamePlacesAs("go-redis-9.17"),
        At(
            "osscluster.go:158-201",
            "max_redirects timeout_resends command_timeout resend_delay",
        ),
        At("osscluster.go:158-201", "dial_backoff"),
        At("osscluster.go:989", "cluster.every"),
        At(
            "osscluster.go (process)",
            "redirect redirect_delay redirect_deadline on_readonly",
        ),
        At(
            "osscluster.go (process)",
            "cluster.moved_corrects cluster.on_moved cluster.on_ask",
        ),
        At(
            "osscluster.go (process)",
            "cluster.on_trouble cluster.trouble",
        ),
        At("osscluster.go (loadState)", "cluster.ask"),
        At(
            "osscluster.go:1373, 1584",
            "follow_pipelines follow_transactions",
        ),
        At(
            "osscluster.go (cmdNode)",
            "cluster.send_to cluster.read_from readonly",
        ),
        At("options.go:287-293", "dial_timeout dial_attempts"),
        At(
            "error.go:79-150",
            "cluster.on_tryagain cluster.on_clusterdown",
        ),
        At(
            "error.go (isBadConn)",
            "cluster.own_address on_timeout linger",
        ),
        At(
            "pubsub.go:71-102; osscluster.go:1881",
            "resubscribe subscriber_redial cluster.subscriptions",
        ),
    ],
    build: || {
        let subscriptions = SubscribeReplyPolicy::UncheckedAnyNode;
        let mut policy = cluster_policy(release_9_17(), Duration::secs(10), subscriptions);
        if let Some(cluster) = &mut policy.cluster {
            // This release sends `COMMAND` only if it reads from replicas.
            cluster.ask_at_start = 0;
        }
        policy
    },
    ..STANDALONE_9_17
};

/// The application's number of processors. A pool has ten connections for each, or five in a
/// cluster, and its breaker opens after as many failed rounds.
const PROCESSORS: u32 = 2;

const fn circuit_breaker(failures: u32) -> ConnectCircuitBreaker {
    ConnectCircuitBreaker {
        failures,
        probe_every: Duration::secs(1),
    }
}

/// Returns the client whose retry n, counted from 1, waits `low` plus up to `low` × 2^n, at most
/// `cap`. The model's waits have nearly the same mean. Each of the four attempts is a round of
/// five dials, `pause` apart.
fn standalone_policy(low: Duration, cap: Duration, pause: Duration) -> Policy {
    let backoff = Backoff {
        low,
        ..Backoff::capped(Duration(low.as_nanos() * 5 / 2), cap)
    };
    let retry = retry(3, backoff);
    Policy {
        dial_backoff: backoff,
        dial_attempts: Some(20),
        dial_round: Some(ConnectAttemptPolicy { dials: 5, pause }),
        dial_breaker: Some(circuit_breaker(10 * PROCESSORS)),
        resend_delay: backoff,
        on_readonly: ErrorAction::Reconnect {
            attempts: 3,
            backoff,
        },
        on_loading: Some(retry),
        on_masterdown: Some(retry),
        on_tryagain: Some(retry),
        on_noreplicas: retry,
        resubscribe: true,
        subscriber_redial: Some(Duration::millis(100)),
        ..no_capa()
    }
}

/// Since 9.24.0, a command does not dial an address again after a failed round. A cluster client's
/// command may still reach the slot's new owner, whereas the model leaves that to the next one.
fn with_one_round(policy: Policy) -> Policy {
    Policy {
        dial_attempts: Some(policy.dials_per_round()),
        ..policy
    }
}

fn release_9_22() -> Policy {
    let millis = Duration::millis;
    Policy {
        keepalive: Some(KeepalivePolicy::from_secs(30, 5, 3)),
        ..standalone_policy(millis(10), millis(1_000), millis(100))
    }
}

/// This release also waits 100 ms after the last dial of a round. The model's four pauses are
/// longer instead.
fn release_9_17() -> Policy {
    let millis = Duration::millis;
    Policy {
        // The interval and the count are Go's defaults (`net/dial.go`).
        keepalive: Some(KeepalivePolicy::from_secs(300, 15, 9)),
        command_timeout: Some(Duration::secs(3)),
        on_noreplicas: ErrorAction::Surface,
        ..standalone_policy(millis(8), millis(512), millis(125))
    }
}

fn with_sentinel(standalone_policy: Policy) -> Policy {
    Policy {
        linger: CLOSE_AT_ONCE,
        sentinel: Some(SentinelClientPolicy {
            on_switch: Some(Duration::ZERO),
            ..QUERY_BEFORE_CONNECT
        }),
        ..standalone_policy
    }
}

/// Redirects and errors share the library's three retries; the model counts them separately. The
/// library refreshes a slot map that is used when older than `max_age`; the model refreshes at that
/// interval.
fn cluster_policy(
    standalone_policy: Policy,
    max_age: Duration,
    subscriptions: SubscribeReplyPolicy,
) -> Policy {
    let again = retry(3, standalone_policy.resend_delay);
    let lazily = RefreshPolicy::AtMostEvery(Duration::millis(200));
    Policy {
        max_redirects: Some(3),
        dial_breaker: Some(circuit_breaker(5 * PROCESSORS)),
        ..in_cluster(standalone_policy, |cluster| {
            cluster.moved_corrects = false;
            cluster.on_moved = lazily;
            cluster.on_ask = lazily;
            cluster.on_trouble = lazily;
            cluster.trouble = vec![RefreshTrigger::Readonly];
            cluster.every = Some(max_age);
            cluster.ask_at_start = 1;
            cluster.own_address = SelfRedirectAction::Reconnect;
            cluster.on_tryagain = again;
            cluster.on_clusterdown = again;
            cluster.subscriptions = subscriptions;
        })
    }
}
