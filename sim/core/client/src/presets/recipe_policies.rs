//! The changes that each recipe makes to its library's defaults.
//!
//! Drills promise the outages of these policies. Where a recipe's time varies, they take the longest.

use crate::policy::{
    Backoff, DisconnectAction, ErrorAction, KeepalivePolicy, Policy, RefreshPolicy, RefreshTrigger,
    RetryTarget, TimeoutAction,
};
use rebound_engine::Duration;

/// The read timeout of an excerpt for a program without blocking calls.
const READ_TIMEOUT: Duration = Duration::secs(5);

const CONNECT_TIMEOUT: Duration = Duration::secs(5);

/// Node.js lets a library choose only the idle time.
const NODE_KEEPALIVE: KeepalivePolicy = KeepalivePolicy::from_secs(1, 1, 10);

const GO_KEEPALIVE: KeepalivePolicy = KeepalivePolicy::from_secs(4, 2, 3);

/// Adds timeouts that close the connection.
fn with_timeouts(defaults: Policy) -> Policy {
    Policy {
        dial_timeout: CONNECT_TIMEOUT,
        command_timeout: Some(READ_TIMEOUT),
        on_timeout: TimeoutAction::Close,
        ..defaults
    }
}

/// Sets the wait before each new connection, which may begin with a query to a Sentinel.
fn set_reconnect_backoff(policy: &mut Policy, wait: Backoff) {
    policy.dial_backoff = wait;
    if let DisconnectAction::Rediscover { backoff, .. } = &mut policy.on_disconnect {
        *backoff = wait;
    }
}

/// The recipe of redis-py and valkey-py.
pub(super) fn python(defaults: Policy) -> Policy {
    let mut policy = Policy {
        keepalive: Some(KeepalivePolicy {
            user_timeout: Some(Duration::secs(8)),
            ..KeepalivePolicy::from_secs(4, 1, 9)
        }),
        timeout_resends: Some(0),
        dial_attempts: Some(1),
        on_readonly: ErrorAction::Leave,
        on_loading: Some(ErrorAction::Leave),
        ..with_timeouts(defaults)
    };
    if let Some(sentinel) = &mut policy.sentinel {
        sentinel.waits_forever = false;
    }

    // The library refreshes its slot map after a failure, even if it does not retry.
    if let Some(cluster) = &mut policy.cluster {
        cluster.on_trouble = RefreshPolicy::AtOnce;
        cluster.on_clusterdown = ErrorAction::Surface;
    }
    policy
}

/// Applies what the recipes of ioredis and its fork share.
fn ioredis_family(defaults: Policy, growth: Backoff) -> Policy {
    let mut policy = with_timeouts(defaults);
    policy.keepalive = Some(NODE_KEEPALIVE);

    if let Some(cluster) = &mut policy.cluster {
        cluster.every = Some(Duration::secs(30));
        return policy;
    }

    let backoff = Backoff {
        jitter: Some(Duration::millis(200)),
        ..growth
    };
    set_reconnect_backoff(&mut policy, backoff);
    policy.timeout_resends = Some(0);
    policy.on_readonly = ErrorAction::Reconnect {
        attempts: u32::MAX,
        backoff,
    };
    policy
}

pub(super) fn ioredis(defaults: Policy) -> Policy {
    let growth = Backoff::exponential(Duration::millis(50), Duration::secs(2));
    let mut policy = ioredis_family(defaults, growth);

    policy.timeout_resends = Some(0);
    if let Some(cluster) = &mut policy.cluster {
        // The library refreshes its slot map after a failure, even if it does not retry.
        cluster.on_trouble = RefreshPolicy::AtOnce;
        policy.dial_attempts = Some(1);
    } else {
        policy.dial_attempts = Some(40);
    }
    if let Some(sentinel) = &mut policy.sentinel {
        sentinel.on_switch = Some(Duration::ZERO);
    }
    policy
}

pub(super) fn iovalkey(defaults: Policy) -> Policy {
    let growth = Backoff::linear(Duration::millis(50), Duration::secs(2));
    let mut policy = ioredis_family(defaults, growth);

    // `maxRetriesPerRequest: 0` rejects every waiting call when a connection closes.
    if policy.cluster.is_none() {
        policy.dial_attempts = Some(1);
        policy.on_readonly = ErrorAction::Leave;
    }
    policy
}

/// Each write restarts `socketTimeout` (`#createSocket` in `client/socket.js`, 6.4.0). It frees a caller
/// that waits for its replies, but not one that keeps sending.
pub(super) fn node_redis(defaults: Policy) -> Policy {
    let mut policy = Policy {
        keepalive: Some(KeepalivePolicy {
            max_silence: Some(READ_TIMEOUT),
            ..NODE_KEEPALIVE
        }),
        ..defaults
    };

    if let Some(cluster) = &mut policy.cluster {
        // The library refreshes when the handshake of its next connection has timed out too. The
        // model has no handshake, so its next command waits for that timeout instead.
        cluster.trouble.push(RefreshTrigger::Timeout);
        cluster.on_trouble = RefreshPolicy::After(Duration::secs(1));
        policy.dial_timeout = Duration::millis(3500);
    }
    policy
}

pub(super) fn go_redis(defaults: Policy) -> Policy {
    let mut policy = Policy {
        keepalive: Some(GO_KEEPALIVE),
        dial_round: None,
        ..defaults
    };

    // A cluster client keeps its four tries, which it needs for redirects.
    if let Some(cluster) = &mut policy.cluster {
        // The interval is 5 s, but the library has needed 15 s to leave a silent node.
        cluster.every = Some(Duration::secs(15));
        policy.dial_attempts = Some(4);
        return policy;
    }

    policy.dial_attempts = Some(1);
    policy.timeout_resends = Some(0);
    policy.on_readonly = ErrorAction::Leave;
    policy.on_loading = None;
    policy.on_masterdown = None;
    policy.on_tryagain = None;
    policy.on_noreplicas = ErrorAction::Surface;
    policy
}

/// The standalone policy is the recipe's form for a DNS name, which follows no redirect.
pub(super) fn valkey_go(defaults: Policy) -> Policy {
    Policy {
        keepalive: Some(GO_KEEPALIVE),
        ..defaults
    }
}

/// Only TCP closes a connection, so the client leaves a lost host but not a frozen server.
pub(super) fn lettuce(defaults: Policy) -> Policy {
    let mut policy = Policy {
        dial_timeout: Duration::secs(2),
        keepalive: Some(KeepalivePolicy {
            user_timeout: Some(Duration::secs(7)),
            ..KeepalivePolicy::from_secs(4, 1, 3)
        }),
        ..defaults
    };
    let backoff = Backoff::capped(Duration::millis(100), Duration::secs(4));
    set_reconnect_backoff(&mut policy, backoff);

    // The node filter reroutes the commands that wait for a dead node.
    if let Some(cluster) = &mut policy.cluster {
        cluster.every = Some(Duration::secs(60));
        cluster.retry_at = RetryTarget::Owner;
    } else {
        policy.timeout_resends = Some(0);
        policy.dial_attempts = Some(1);
    }
    policy
}

pub(super) fn jedis(mut policy: Policy) -> Policy {
    if let Some(cluster) = &mut policy.cluster {
        cluster.every = Some(Duration::secs(30));
    } else if policy.sentinel.is_none() {
        policy.keepalive = Some(KeepalivePolicy {
            lookup_every: Some(Duration::secs(5)),
            ..KeepalivePolicy::of_kernel()
        });
    }
    policy
}

/// Only an unanswered ping closes a connection, which takes up to its interval and a timeout.
pub(super) fn redisson(defaults: Policy) -> Policy {
    Policy {
        dial_timeout: CONNECT_TIMEOUT,
        keepalive: Some(KeepalivePolicy {
            max_silence: Some(Duration::secs(13)),
            ..defaults.keepalive.unwrap_or(KeepalivePolicy::of_kernel())
        }),
        ..defaults
    }
}
