//! Settings of hypothetical clients: a baseline (the neutral client), clients that treat `REDIRECT`
//! like `MOVED`, and clients that rediscover the primary.

use super::ClientLibraryPreset;
use crate::policy::{
    Backoff, ConnectBackoffScope, DisconnectAction, ErrorAction, InternalQueryConnMode,
    PipelineResendScope, Policy, RedirectAction, RedirectConnectionMode, RedirectEpochPolicy,
    RedirectScope, RetryBudget, RetryableCommands, SurfacedRedirectHandling, TimeoutAction,
};
use rebound_engine::Duration;

pub(super) const WARM: ClientLibraryPreset = ClientLibraryPreset {
    name: "warm",
    aliases: &[],
    id: "P5",
    represents: "a neutral client: follows at once, without limit, over open connections",
    source: "none: the simplest client that follows redirects",
    release: None,
    read: &[],
    build: warm_policy,
};

pub(super) const CAP_1: ClientLibraryPreset = ClientLibraryPreset {
    name: "cap-1",
    aliases: &["stackexchange-redis-moved"],
    represents: "what StackExchange.Redis would do if its MOVED code served REDIRECT",
    source: "StackExchange/StackExchange.Redis 90bbf1f: ServerSelectionStrategy.cs:211-215",
    build: || hop_capped_policy(1),
    ..WARM
};

pub(super) const CAP_3: ClientLibraryPreset = ClientLibraryPreset {
    name: "cap-3",
    aliases: &["go-redis-moved", "valkey-glide-moved"],
    represents: "what go-redis and valkey-glide would do if their MOVED code served REDIRECT",
    source: "redis/go-redis 216593c: osscluster.go:213-217; valkey-io/valkey-glide 7d61630: glide-core client/mod.rs:53-56",
    build: || hop_capped_policy(3),
    ..WARM
};

pub(super) const CAP_4: ClientLibraryPreset = ClientLibraryPreset {
    name: "cap-4",
    aliases: &["jedis-moved"],
    represents: "what jedis would do if its MOVED code served REDIRECT: five attempts",
    source: "redis/jedis v7.5.3: ClusterCommandExecutor.java:103, JedisCluster.java:42",
    build: || hop_capped_policy(4),
    ..WARM
};

pub(super) const CAP_5: ClientLibraryPreset = ClientLibraryPreset {
    name: "cap-5",
    aliases: &["lettuce-moved", "libvalkey-moved", "fred-moved"],
    represents: "what lettuce, libvalkey and fred would do if their MOVED code served REDIRECT",
    source: "redis/lettuce 7.7.0: ClusterClientOptions.java:48; valkey-io/libvalkey 0.5.0: \
                 cluster.c:70; fred 10.1.0: types/config.rs:480",
    build: || hop_capped_policy(5),
    ..WARM
};

pub(super) const CAP_15: ClientLibraryPreset = ClientLibraryPreset {
    name: "cap-15",
    aliases: &["redis-py-moved"],
    represents: "what redis-py would do if its MOVED code served REDIRECT: sixteen attempts",
    source: "redis/redis-py 8.2.1: cluster.py:903, 2836",
    build: || hop_capped_policy(15),
    ..WARM
};

pub(super) const CAP_16: ClientLibraryPreset = ClientLibraryPreset {
    name: "cap-16",
    aliases: &["ioredis-moved", "node-redis-moved", "redis-rs-moved"],
    represents: "what ioredis, node-redis and redis-rs would do if their MOVED code served \
                 REDIRECT",
    source: "ioredis 6.2.0: built/cluster/ClusterOptions.js:13; node-redis 6.4.0: \
                 cluster/index.js:382; redis-rs 1.8.5: cluster_handling/client.rs:170",
    build: || hop_capped_policy(16),
    ..WARM
};

pub(super) const NO_CAPA: ClientLibraryPreset = ClientLibraryPreset {
    name: "no-capa",
    id: "P6",
    represents: "a neutral client without the capability, which reports READONLY to the application",
    source: "none: the simplest client without the capability",
    build: no_capa,
    ..WARM
};

pub(super) const NO_CAPA_REDISCOVER: ClientLibraryPreset = ClientLibraryPreset {
    name: "no-capa-rediscover",
    id: "P6",
    represents: "libraries without the capability that look for the primary again on READONLY",
    source: "valkey-io/valkey-doc: topics/sentinel-clients.md:62-94",
    build: || Policy {
        on_readonly: ErrorAction::Rediscover {
            attempts: 20,
            backoff: Backoff::constant(Duration::millis(100)),
        },
        ..no_capa()
    },
    ..WARM
};

pub(super) const REDISCOVER: ClientLibraryPreset = ClientLibraryPreset {
    name: "rediscover",
    id: "P7",
    represents: "a client without the capability that asks ROLE every second, waits before it asks again, and on READONLY",
    source: "valkey-io/valkey-doc: topics/sentinel-clients.md:62-94; the delay is redis-rs's and valkey-swift's 1.28 s",
    build: || Policy {
        refresh: Some(Duration::secs(1)),
        refresh_delay: Backoff::constant(Duration::millis(1_280)),
        on_readonly: ErrorAction::Rediscover {
            attempts: 16,
            backoff: Backoff::constant(Duration::millis(1_280)),
        },
        ..no_capa()
    },
    ..WARM
};

pub(super) const BOUNCE_GUARD: ClientLibraryPreset = ClientLibraryPreset {
    name: "bounce-guard",
    id: "P9",
    represents: "a remedy in the client: waits before it goes back to a node that redirected the command",
    source: "none; min(500, 2·2^k) ms is TiKV's, tikv/client-go b75f6ef: config/retry/config.go:127-128",
    build: || Policy {
        bounce_guard: Some(Backoff::GUARD),
        ..warm_policy()
    },
    ..WARM
};

pub(super) fn warm_policy() -> Policy {
    Policy {
        capa: true,
        readonly: false,
        redirect: RedirectAction::Follow,
        follow_transactions: true,
        follow_pipelines: true,
        max_redirects: None,
        max_transaction_redirects: None,
        redirect_deadline: None,
        redirect_delay: Backoff::NONE,
        bounce_guard: None,
        epochs: RedirectEpochPolicy::Compare,
        scope: RedirectScope::Client,
        reach: RedirectConnectionMode::Warm,
        linger: Duration::ZERO,
        stale_filter: false,
        same_node_only: false,
        dial_timeout: Duration::secs(5),
        keepalive: None,
        resubscribe: false,
        subscriber_redial: None,
        warm_up: true,
        ask_over: InternalQueryConnMode::Shared,
        dial_backoff: Backoff::constant(Duration::millis(100)),
        dial_attempts: None,
        dial_schedule: ConnectBackoffScope::PerCommand,
        dial_round: None,
        dial_breaker: None,
        notices_close: true,
        retry_commands: RetryableCommands::All,
        retry_budget: None,
        command_timeout: Some(Duration::secs(5)),
        on_timeout: TimeoutAction::Close,
        unsent_timeout: None,
        timeout_resends: Some(3),
        resend_delay: Backoff::NONE,
        on_readonly: ErrorAction::Surface,
        on_transient: retry(10, Backoff::constant(Duration::millis(100))),
        on_loading: None,
        on_masterdown: None,
        on_tryagain: None,
        on_noreplicas: ErrorAction::Surface,
        on_disconnect: DisconnectAction::Redial,
        refresh: None,
        refresh_delay: Backoff::NONE,
        batch: PipelineResendScope::Each,
        application: SurfacedRedirectHandling::GiveUp,
        sentinel: None,
        cluster: None,
    }
}

fn hop_capped_policy(hops: u32) -> Policy {
    Policy {
        max_redirects: Some(hops),
        ..warm_policy()
    }
}

pub(super) fn no_capa() -> Policy {
    Policy {
        capa: false,
        redirect: RedirectAction::Surface,
        warm_up: false,
        on_transient: ErrorAction::Surface,
        ..warm_policy()
    }
}

/// The dial timeout of a library that sets none. The kernel gives up sooner.
pub(super) const NO_DIAL_TIMEOUT: Duration = Duration::secs(3_600);

/// Returns the action that retries at the same node.
pub(super) const fn retry(attempts: u32, backoff: Backoff) -> ErrorAction {
    ErrorAction::Retry { attempts, backoff }
}

/// Returns a limit that all failures of a command share.
pub(super) const fn shared_retry_budget(retries: u32) -> Option<RetryBudget> {
    Some(RetryBudget {
        retries,
        counts_redirects: false,
    })
}

/// Returns a limit that all failures and redirects of a command share.
pub(super) const fn retries_and_redirects(retries: u32) -> Option<RetryBudget> {
    Some(RetryBudget {
        retries,
        counts_redirects: true,
    })
}
