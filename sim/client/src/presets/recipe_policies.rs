//! The changes that each recipe makes to its library's defaults.
//!
//! `init` promises the outages of these policies. Where a recipe's time varies, they take the longest.

use super::neutral::retries_and_redirects;
use crate::policy::{
    Backoff, DisconnectAction, ErrorAction, KeepalivePolicy, Policy, RefreshPolicy, RetryTarget,
    TimeoutAction,
};
use rebound_engine::Duration;

const SECOND: Duration = Duration::secs(1);

/// One second more than the longest command that the recipes assume.
const REPLY_TIMEOUT: Duration = Duration::secs(3);

/// A check that runs once a second notices a silent server up to that much later.
const POLLED_TIMEOUT: Duration = Duration::secs(4);

const REFRESH_INTERVAL: Duration = Duration::secs(3);

/// Applies what the recipes share: short timeouts that close the connection, and no resending.
fn common(defaults: Policy) -> Policy {
    Policy {
        dial_timeout: SECOND,
        command_timeout: Some(REPLY_TIMEOUT),
        on_timeout: TimeoutAction::Close,
        timeout_resends: Some(0),
        resubscribe: true,
        ..defaults
    }
}

fn is_standalone(policy: &Policy) -> bool {
    policy.cluster.is_none() && policy.sentinel.is_none()
}

/// The recipe of redis-py and valkey-py.
pub(super) fn python(defaults: Policy) -> Policy {
    let mut policy = Policy {
        keepalive: Some(KeepalivePolicy::from_secs(2, 1, 3)),
        dial_attempts: Some(1),
        on_readonly: ErrorAction::Leave,
        on_loading: Some(ErrorAction::Leave),
        ..common(defaults)
    };

    // The library refreshes its slot map after a failure, even if it does not retry.
    if let Some(cluster) = &mut policy.cluster {
        cluster.on_trouble = RefreshPolicy::AtOnce;
        cluster.on_clusterdown = ErrorAction::Surface;
    }
    policy
}

/// Unlike iovalkey's recipe, this one listens for `+switch-master`.
pub(super) fn ioredis(defaults: Policy) -> Policy {
    let mut policy = iovalkey(defaults);
    if let Some(sentinel) = &mut policy.sentinel {
        sentinel.on_switch = Some(Duration::ZERO);
    }
    policy
}

pub(super) fn iovalkey(defaults: Policy) -> Policy {
    let mut policy = common(defaults);
    policy.keepalive = Some(KeepalivePolicy::from_secs(1, 1, 10));

    if let Some(cluster) = &mut policy.cluster {
        cluster.every = Some(REFRESH_INTERVAL);
        policy.dial_attempts = Some(1);
        return policy;
    }

    let attempts = u32::MAX;
    let backoff = Backoff::linear(Duration::millis(100), Duration::millis(500));
    policy.dial_attempts = None;
    policy.dial_backoff = backoff;
    policy.resend_delay = backoff;
    policy.on_readonly = ErrorAction::Reconnect { attempts, backoff };

    if policy.sentinel.is_some() {
        policy.on_disconnect = DisconnectAction::Rediscover { attempts, backoff };
    }
    policy
}

pub(super) fn node_redis(defaults: Policy) -> Policy {
    let pause = Duration::millis(250);
    let mut policy = Policy {
        keepalive: Some(KeepalivePolicy::from_secs(1, 1, 10)),
        command_timeout: Some(POLLED_TIMEOUT),
        dial_backoff: Backoff::constant(pause),
        ..common(defaults)
    };

    if let Some(cluster) = &mut policy.cluster {
        cluster.on_trouble = RefreshPolicy::After(pause);
    } else if policy.sentinel.is_some() {
        policy.refresh = Some(REFRESH_INTERVAL);
    } else {
        policy.on_readonly = ErrorAction::Leave;
    }
    policy
}

pub(super) fn go_redis(defaults: Policy) -> Policy {
    let mut policy = Policy {
        keepalive: Some(KeepalivePolicy::from_secs(2, 1, 3)),
        dial_attempts: Some(1),
        dial_round: None,
        ..common(defaults)
    };

    if let Some(cluster) = &mut policy.cluster {
        // The recipe's interval is 1 s, but only a new call starts a reload, and does not wait for it.
        cluster.every = Some(REFRESH_INTERVAL);
    } else {
        policy.on_readonly = ErrorAction::Leave;
        policy.on_loading = None;
        policy.on_masterdown = None;
        policy.on_noreplicas = ErrorAction::Surface;
    }
    policy
}

/// The library still retries reads.
pub(super) fn valkey_go(defaults: Policy) -> Policy {
    let mut policy = Policy {
        keepalive: Some(KeepalivePolicy::from_secs(2, 1, 3)),
        timeout_resends: None,
        ..common(defaults)
    };

    if let Some(cluster) = &mut policy.cluster {
        cluster.every = Some(REFRESH_INTERVAL);
    }
    if is_standalone(&policy) {
        policy.on_readonly = ErrorAction::Leave;
    }
    policy
}

pub(super) fn lettuce(defaults: Policy) -> Policy {
    let mut policy = Policy {
        keepalive: Some(KeepalivePolicy::from_secs(3, 1, 3)),
        command_timeout: Some(POLLED_TIMEOUT),
        on_readonly: ErrorAction::Leave,
        ..common(defaults)
    };
    policy.dial_backoff.high = SECOND;
    if let DisconnectAction::Rediscover { backoff, .. } = &mut policy.on_disconnect {
        backoff.high = SECOND;
    }

    // The node filter reroutes the commands that wait for a dead node.
    if let Some(cluster) = &mut policy.cluster {
        cluster.every = Some(REFRESH_INTERVAL);
        cluster.retry_at = RetryTarget::Owner;
    }
    policy
}

pub(super) fn jedis(defaults: Policy) -> Policy {
    let mut policy = common(defaults);

    if let Some(cluster) = &mut policy.cluster {
        cluster.every = Some(REFRESH_INTERVAL);
        policy.dial_backoff = Backoff::constant(Duration::millis(500));
        policy.dial_attempts = Some(20);
        policy.max_redirects = Some(19);
        policy.retry_budget = retries_and_redirects(19);
    }
    if is_standalone(&policy) {
        policy.on_readonly = ErrorAction::Leave;
        policy.keepalive = Some(KeepalivePolicy {
            lookup_every: Some(SECOND),
            ..KeepalivePolicy::of_kernel()
        });
    }
    policy
}

/// Only an unanswered ping closes a connection, which takes up to two timeouts. The standalone policy
/// is the recipe's form for a DNS name.
pub(super) fn redisson(defaults: Policy) -> Policy {
    let mut policy = Policy {
        keepalive: Some(KeepalivePolicy {
            max_silence: Some(REPLY_TIMEOUT.times(2)),
            lookup_every: is_standalone(&defaults).then_some(SECOND),
            ..KeepalivePolicy::of_kernel()
        }),
        on_timeout: TimeoutAction::Keep,
        ..common(defaults)
    };

    if let Some(cluster) = &mut policy.cluster {
        cluster.every = Some(SECOND);
    }
    policy
}
