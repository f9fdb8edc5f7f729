//! The redirect, retry and refresh settings of each modelled cluster client library. A parameter
//! that the sources do not give has the value of [`neutral_policy`].

use super::neutral::{
    NO_DIAL_TIMEOUT, retries_and_redirects, retry, shared_retry_budget, warm_policy,
};
use super::redirecting::{self, JEDIS_BACKOFF, JEDIS_ROUND, SLOW_BACKOFF, VALKEY_GO_RETRY};
use super::standalone::{self, FRED_WAIT};
use crate::policy::default_triggers;
use crate::policy::{
    Backoff, ClusterClientPolicy, ConnectBackoffScope, ErrorAction, InitialTargetNode,
    InternalQueryConnMode, KeepalivePolicy, PipelineResendScope, Policy, ReadFrom, RedirectAction,
    RedirectConnectionMode, RedirectScope, RefreshPolicy, RefreshTrigger, RetryTarget,
    SelfRedirectAction, SlotMapRefreshTarget, SubscribeReplyPolicy,
};
use rebound_engine::Duration;

/// A number of nodes that stands for all of them.
const ALL_NODES: u32 = u32::MAX;

/// The simplest client that follows `MOVED` and `ASK`: immediately, without limit, over open
/// connections. It corrects the slot and refreshes the slot map.
pub(super) fn neutral_policy() -> Policy {
    Policy {
        capa: false,
        scope: RedirectScope::Command,
        warm_up: false,
        cluster: Some(ClusterClientPolicy {
            send_to: InitialTargetNode::Owner,
            moved_corrects: true,
            moved_promotes: false,
            on_moved: RefreshPolicy::AtOnce,
            on_ask: RefreshPolicy::Never,
            on_trouble: RefreshPolicy::AtOnce,
            trouble: default_triggers(),
            every: None,
            ask: SlotMapRefreshTarget::Any,
            ask_timeout: None,
            own_address: SelfRedirectAction::Resend,
            read_from: ReadFrom::Primary,
            on_tryagain: retry(100, Backoff::constant(Duration::millis(50))),
            on_clusterdown: retry(100, Backoff::constant(Duration::millis(100))),
            retry_at: RetryTarget::Owner,
            ask_others: 0,
            ask_at_start: 0,
            refresh_cost: Duration::ZERO,
            subscriptions: SubscribeReplyPolicy::Checked,
        }),
        ..warm_policy()
    }
}

/// Returns a library's standalone policy, which supplies its timeouts and its handling of
/// connections, as a cluster client that differs from [`neutral_policy`] by `change`.
pub(super) fn in_cluster(
    standalone_policy: Policy,
    change: impl FnOnce(&mut ClusterClientPolicy),
) -> Policy {
    Policy {
        capa: false,
        redirect: RedirectAction::Follow,
        scope: RedirectScope::Command,
        reach: RedirectConnectionMode::Warm,
        batch: PipelineResendScope::Each,
        cluster: neutral_with(change).cluster,
        ..standalone_policy
    }
}

/// Returns [`neutral_policy`] with its cluster policy changed.
fn neutral_with(change: impl FnOnce(&mut ClusterClientPolicy)) -> Policy {
    with_cluster(neutral_policy(), change)
}

/// Returns `policy` with its cluster policy changed.
fn with_cluster(mut policy: Policy, change: impl FnOnce(&mut ClusterClientPolicy)) -> Policy {
    if let Some(cluster) = &mut policy.cluster {
        change(cluster);
    }
    policy
}

/// On `MOVED`, 1.0.76 updates the slot map only where it had no connection; otherwise it relies
/// on its lazy refresh. It queries four nodes at once and takes the first answer; the model
/// waits for one of them.
pub(super) fn valkey_go() -> Policy {
    let lazily = RefreshPolicy::Within(Duration::secs(1));
    in_cluster(redirecting::valkey_go(), |cluster| {
        cluster.on_moved = lazily;
        cluster.on_ask = lazily;
        cluster.on_trouble = lazily;
        cluster.ask_others = 3;
        cluster
            .trouble
            .extend([RefreshTrigger::Tryagain, RefreshTrigger::Loading]);
        cluster.own_address = SelfRedirectAction::Reconnect;
        cluster.on_tryagain = VALKEY_GO_RETRY;
        cluster.on_clusterdown = VALKEY_GO_RETRY;
    })
}

/// A thread that receives `MOVED` waits for the new slot map before it follows; the model does not.
pub(super) fn jedis() -> Policy {
    let deadline = Duration::secs(10);
    Policy {
        follow_transactions: false,
        follow_pipelines: false,
        max_redirects: Some(4),
        redirect_deadline: Some(deadline),
        ask_over: InternalQueryConnMode::New,
        dial_backoff: JEDIS_BACKOFF,
        dial_round: Some(JEDIS_ROUND),
        dial_attempts: Some(5),
        timeout_resends: Some(4),
        retry_budget: retries_and_redirects(4),
        ..in_cluster(standalone::jedis(), |cluster| {
            cluster.moved_corrects = false;
            cluster.on_trouble = RefreshPolicy::Never;
            cluster.retry_at = RetryTarget::RefreshedOwner;
            cluster.ask = SlotMapRefreshTarget::RedirectorOrSeed;
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Surface;
        })
    }
}

/// The library's refresh triggers, all enabled since 7.0, share one rate limit of 5 s; in the model
/// each counts from the last refresh of any kind. The library refreshes after five failed reconnects, the model
/// after one.
pub(super) fn lettuce() -> Policy {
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

/// Adaptive and periodic refresh are both off by default, so the slot map never changes. A command
/// stays in the queue of a dead node until it times out.
pub(super) fn lettuce_6() -> Policy {
    Policy {
        keepalive: None,
        follow_transactions: false,
        max_redirects: Some(5),
        ask_over: InternalQueryConnMode::New,
        ..in_cluster(standalone::lettuce(), |cluster| {
            cluster.retry_at = RetryTarget::SameNode;
            cluster.ask_others = ALL_NODES;
            cluster.ask_at_start = ALL_NODES;
            cluster.moved_corrects = false;
            cluster.on_moved = RefreshPolicy::Never;
            cluster.on_trouble = RefreshPolicy::Never;
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Surface;
        })
    }
}

/// Sixteen attempts allow fifteen redirects. On `TRYAGAIN` the library waits 50 ms only in the
/// second half of those attempts; the model retries eight times and always waits. The slots of a
/// range share one list of nodes, so a `MOVED` to a replica promotes it for that range; the model
/// promotes it for the whole shard.
pub(super) fn redis_py() -> Policy {
    let standalone_policy = standalone::redis_py();
    let backoff = standalone_policy.dial_backoff;
    // The library sleeps for 250 ms before its usual backoff.
    let after_clusterdown = Backoff {
        low: Duration::millis(250),
        cap: Some(Duration::millis(1_250)),
        ..backoff
    };
    Policy {
        max_redirects: Some(15),
        ask_over: InternalQueryConnMode::NewAtStart,
        retry_budget: shared_retry_budget(10),
        on_readonly: retry(10, backoff),
        on_transient: ErrorAction::Reconnect {
            attempts: 10,
            backoff,
        },
        on_loading: Some(ErrorAction::Leave),
        on_masterdown: Some(ErrorAction::Surface),
        ..in_cluster(standalone_policy, |cluster| {
            cluster.moved_promotes = true;
            cluster.on_moved = RefreshPolicy::EveryNth(5);
            cluster.on_trouble = RefreshPolicy::Never;
            cluster.retry_at = RetryTarget::RefreshedOwner;
            cluster.on_tryagain = retry(8, Backoff::constant(Duration::millis(50)));
            cluster.on_clusterdown = retry(10, after_clusterdown);
        })
    }
}

/// The library does not back off, so the processor time of its refreshes paces its attempts. It asks
/// the nodes in the order of the slot map; the model asks them in that of the scenario.
pub(super) fn valkey_py() -> Policy {
    Policy {
        follow_transactions: false,
        dial_timeout: NO_DIAL_TIMEOUT,
        max_redirects: Some(15),
        ask_over: InternalQueryConnMode::NewAtStart,
        dial_backoff: Backoff::NONE,
        dial_attempts: Some(4),
        command_timeout: None,
        timeout_resends: Some(3),
        on_transient: ErrorAction::Surface,
        ..with_cluster(
            Policy {
                cluster: redis_py().cluster,
                ..neutral_policy()
            },
            |cluster| {
                cluster.ask = SlotMapRefreshTarget::First;
                cluster.refresh_cost = Duration::millis(7);
                cluster.on_clusterdown = retry(3, Backoff::constant(Duration::millis(250)));
            },
        )
    }
}

/// Returns ioredis or iovalkey as a cluster client. Its node connections never reconnect by
/// themselves.
pub(super) fn ioredis(standalone_policy: Policy) -> Policy {
    let pause = Backoff::constant(Duration::millis(100));
    Policy {
        max_redirects: Some(16),
        ask_over: InternalQueryConnMode::New,
        dial_backoff: pause,
        dial_attempts: Some(17),
        dial_schedule: ConnectBackoffScope::PerCommand,
        timeout_resends: Some(16),
        resend_delay: pause,
        retry_budget: retries_and_redirects(16),
        ..in_cluster(standalone_policy, |cluster| {
            cluster.ask_timeout = Some(Duration::secs(1));
            cluster.own_address = SelfRedirectAction::Reconnect;
            cluster.on_trouble = RefreshPolicy::Never;
            cluster.retry_at = RetryTarget::RefreshedAnyPrimary;
            cluster.refresh_cost = Duration::millis(16);
            cluster.on_tryagain = retry(16, pause);
            cluster.on_clusterdown = retry(16, pause);
        })
    }
}

/// A request has 250 ms in total, so nothing is resent after a timeout. Refreshes are 15 s apart
/// plus up to 15 s of jitter, which the model omits. The library sends a command for a dead node to
/// another one at once, and then waits for a connection; the model waits first.
pub(super) fn glide() -> Policy {
    let rarely = RefreshPolicy::AtMostEvery(Duration::secs(15));
    let again = retry(3, SLOW_BACKOFF);
    Policy {
        max_redirects: Some(3),
        redirect_deadline: Some(Duration::millis(250)),
        warm_up: true,
        ask_over: InternalQueryConnMode::Own,
        dial_schedule: ConnectBackoffScope::PerCommand,
        on_readonly: again,
        on_loading: Some(again),
        on_masterdown: Some(again),
        ..in_cluster(standalone::glide(), |cluster| {
            cluster.ask_others = 9;
            cluster.moved_promotes = true;
            cluster.on_moved = rarely;
            cluster.on_trouble = rarely;
            // A timeout refreshes nothing, so the client stays with a frozen primary.
            cluster
                .trouble
                .retain(|event| *event != RefreshTrigger::Timeout);
            cluster.every = Some(Duration::secs(60));
            cluster.own_address = SelfRedirectAction::Reconnect;
            cluster.retry_at = RetryTarget::OtherNode;
            cluster.on_tryagain = again;
            cluster.on_clusterdown = again;
        })
    }
}

/// `valkey-cli` has one connection and replaces it on each redirect; the model keeps them all.
pub(super) fn valkey_cli_policy() -> Policy {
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
pub(super) fn redis_rs() -> Policy {
    let again = retry(16, SLOW_BACKOFF);
    Policy {
        max_redirects: Some(16),
        dial_timeout: Duration::secs(1),
        warm_up: true,
        notices_close: false,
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
pub(super) fn redis_rs_async() -> Policy {
    Policy {
        on_readonly: retry(16, Backoff::constant(Duration::millis(10))),
        resubscribe: true,
        notices_close: true,
        dial_backoff: neutral_policy().dial_backoff,
        ..redis_rs()
    }
}

/// After `MOVED` the library routes by the new slot map. The model follows the `MOVED` while the
/// map is being refreshed.
pub(super) fn node_redis_cluster() -> Policy {
    Policy {
        follow_pipelines: false,
        max_redirects: Some(16),
        ask_over: InternalQueryConnMode::New,
        ..in_cluster(standalone::node_redis(), |cluster| {
            cluster.on_trouble = RefreshPolicy::After(Duration::secs(5));
            cluster.trouble = vec![RefreshTrigger::Unreachable];
            cluster.ask = SlotMapRefreshTarget::Redirector;
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Surface;
        })
    }
}

/// The library treats a second `MOVED` to the same address as an error; the model follows it.
/// After a timeout the library keeps its connections, and resends only an idempotent command; the
/// model resends none.
pub(super) fn redisson() -> Policy {
    let standalone_policy = redirecting::redisson();
    let again = standalone_policy.on_readonly;
    Policy {
        readonly: true,
        ..in_cluster(standalone_policy, |cluster| {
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

pub(super) fn stackexchange() -> Policy {
    Policy {
        follow_transactions: false,
        max_redirects: Some(1),
        warm_up: true,
        ..in_cluster(standalone::stackexchange(), |cluster| {
            cluster.on_moved = RefreshPolicy::AtMostEvery(Duration::secs(5));
            cluster.ask = SlotMapRefreshTarget::First;
            cluster.trouble = vec![RefreshTrigger::LostConnection, RefreshTrigger::Unreachable];
            cluster.every = Some(Duration::secs(60));
            cluster.own_address = SelfRedirectAction::Reconnect;
            cluster.on_tryagain = ErrorAction::Surface;
            cluster.on_clusterdown = ErrorAction::Surface;
        })
    }
}

/// The library stops all commands while it reconnects; the model stops those for the dead node. It
/// asks only its configured nodes for the slot map; the model asks others if that one fails.
pub(super) fn fred() -> Policy {
    Policy {
        max_redirects: Some(5),
        ask_over: InternalQueryConnMode::New,
        dial_schedule: ConnectBackoffScope::PerCommand,
        ..in_cluster(standalone::fred(), |cluster| {
            cluster.moved_corrects = false;
            cluster.ask = SlotMapRefreshTarget::Seed;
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
pub(super) fn libvalkey() -> Policy {
    let again = retry(5, Backoff::NONE);
    Policy {
        follow_transactions: false,
        follow_pipelines: false,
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
            cluster.ask = SlotMapRefreshTarget::Redirector;
            cluster.on_tryagain = again;
            cluster.on_clusterdown = again;
        })
    }
}

/// The library resends after a lost connection but not after a timeout; the model resends after
/// both.
pub(super) fn valkey_swift() -> Policy {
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
            cluster.on_trouble = RefreshPolicy::Never;
            cluster.ask_others = ALL_NODES;
            cluster.on_tryagain = again;
            cluster.on_clusterdown = again;
        })
    }
}
