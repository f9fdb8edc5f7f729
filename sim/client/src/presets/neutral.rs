//! Presets of hypothetical clients: the neutral client, `MOVED` handlers applied to `REDIRECT`, and
//! rediscovery of the primary.

use super::ClientLibraryPreset;
use crate::policy::{
    Backoff, DisconnectAction, EpochPolicy, ErrorAction, PipelineRetry, Policy, QueryConnection,
    RedirectAction, RedirectConnection, RedirectScope, SurfacedRedirectHandling, TimeoutAction,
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
    build: warm,
};

pub(super) const CAP_1: ClientLibraryPreset = ClientLibraryPreset {
    name: "cap-1",
    aliases: &["stackexchange-redis-moved"],
    represents: "what StackExchange.Redis would do if its MOVED code served REDIRECT",
    source: "StackExchange/StackExchange.Redis 90bbf1f: ServerSelectionStrategy.cs:211-215",
    build: || capped(1),
    ..WARM
};

pub(super) const CAP_3: ClientLibraryPreset = ClientLibraryPreset {
    name: "cap-3",
    aliases: &["go-redis-moved", "valkey-glide-moved"],
    represents: "what go-redis and valkey-glide would do if their MOVED code served REDIRECT",
    source: "redis/go-redis 216593c: osscluster.go:213-217; valkey-io/valkey-glide 7d61630: glide-core client/mod.rs:53-56",
    build: || capped(3),
    ..WARM
};

pub(super) const CAP_5: ClientLibraryPreset = ClientLibraryPreset {
    name: "cap-5",
    aliases: &[
        "jedis-moved",
        "lettuce-moved",
        "libvalkey-moved",
        "fred-moved",
    ],
    represents: "what jedis, lettuce, libvalkey and fred would do if their MOVED code served REDIRECT",
    source: "redis/jedis 9bcb5c6: ClusterCommandExecutor:235-367; redis/lettuce b0bcdd8: ClusterClientOptions:48; valkey-io/libvalkey d366730: cluster.c:70; fred f222ad7: types/config.rs:416-420",
    build: || capped(5),
    ..WARM
};

pub(super) const CAP_16: ClientLibraryPreset = ClientLibraryPreset {
    name: "cap-16",
    aliases: &[
        "ioredis-moved",
        "node-redis-moved",
        "redis-py-moved",
        "redis-rs-moved",
    ],
    represents: "what ioredis, node-redis, redis-py and redis-rs would do if their MOVED code served REDIRECT",
    source: "redis/ioredis 6.0: ClusterOptions.ts:278-296; redis/node-redis: cluster/index.ts:686; redis/redis-py 34817ce: cluster.py:396; redis-rs 88fb4d6: cluster_handling/client.rs:83-130",
    build: || capped(16),
    ..WARM
};

pub(super) const NO_CAPA: ClientLibraryPreset = ClientLibraryPreset {
    name: "no-capa",
    aliases: &[],
    id: "P6",
    represents: "a neutral client without the capability, which reports READONLY to the application",
    source: "none: the simplest client without the capability",
    release: None,
    read: &[],
    build: no_capa,
};

pub(super) const NO_CAPA_REDISCOVER: ClientLibraryPreset = ClientLibraryPreset {
    name: "no-capa-rediscover",
    aliases: &[],
    id: "P6",
    represents: "libraries without the capability that look for the primary again on READONLY",
    source: "valkey-io/valkey-doc: topics/sentinel-clients.md:62-94",
    release: None,
    read: &[],
    build: || Policy {
        on_readonly: ErrorAction::Rediscover {
            attempts: 20,
            backoff: Backoff::constant(Duration::millis(100)),
        },
        ..no_capa()
    },
};

pub(super) const REDISCOVER: ClientLibraryPreset = ClientLibraryPreset {
    name: "rediscover",
    aliases: &[],
    id: "P7",
    represents: "a client without the capability that asks ROLE every second, waits before it asks again, and on READONLY",
    source: "valkey-io/valkey-doc: topics/sentinel-clients.md:62-94; the delay is redis-rs's and valkey-swift's 1.28 s",
    release: None,
    read: &[],
    build: || Policy {
        refresh: Some(Duration::secs(1)),
        refresh_delay: Backoff::constant(Duration::millis(1_280)),
        on_readonly: ErrorAction::Rediscover {
            attempts: 16,
            backoff: Backoff::constant(Duration::millis(1_280)),
        },
        ..no_capa()
    },
};

pub(super) const BOUNCE_GUARD: ClientLibraryPreset = ClientLibraryPreset {
    name: "bounce-guard",
    aliases: &[],
    id: "P9",
    represents: "a remedy in the client: waits before it goes back to a node that redirected the command",
    source: "none; min(500, 2·2^k) ms is TiKV's, tikv/client-go b75f6ef: config/retry/config.go:127-128",
    release: None,
    read: &[],
    build: || Policy {
        bounce_guard: Some(Backoff::GUARD),
        ..warm()
    },
};

pub(super) fn warm() -> Policy {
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
        epochs: EpochPolicy::Compare,
        scope: RedirectScope::Client,
        reach: RedirectConnection::Warm,
        linger: Duration::ZERO,
        stale_filter: false,
        same_node_only: false,
        dial_timeout: Duration::secs(5),
        keepalive: None,
        resubscribe: false,
        warm_up: true,
        ask_over: QueryConnection::Shared,
        dial_backoff: Backoff::constant(Duration::millis(100)),
        dial_attempts: None,
        command_timeout: Some(Duration::secs(5)),
        on_timeout: TimeoutAction::Close,
        unsent_timeout: None,
        timeout_resends: Some(3),
        resend_delay: Backoff::NONE,
        on_readonly: ErrorAction::Surface,
        on_transient: retry(10, Backoff::constant(Duration::millis(100))),
        on_loading: None,
        on_masterdown: None,
        on_noreplicas: ErrorAction::Surface,
        on_disconnect: DisconnectAction::Redial,
        refresh: None,
        refresh_delay: Backoff::NONE,
        batch: PipelineRetry::Each,
        application: SurfacedRedirectHandling::GiveUp,
        sentinel: None,
        cluster: None,
    }
}

fn capped(hops: u32) -> Policy {
    Policy {
        max_redirects: Some(hops),
        ..warm()
    }
}

pub(super) fn no_capa() -> Policy {
    Policy {
        capa: false,
        redirect: RedirectAction::Surface,
        warm_up: false,
        on_transient: ErrorAction::Surface,
        ..warm()
    }
}

/// Returns the action that retries at the same node.
pub(super) const fn retry(attempts: u32, backoff: Backoff) -> ErrorAction {
    ErrorAction::Retry { attempts, backoff }
}
