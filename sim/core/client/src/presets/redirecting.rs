//! Settings that model the client libraries that declare `CLIENT CAPA redirect`.

use super::Citation::{At, SamePlacesAs};
use super::ClientLibraryPreset;
use super::neutral::{
    NO_DIAL_TIMEOUT, retries_and_redirects, retry, shared_retry_budget, warm_policy,
};
use crate::policy::{
    Backoff, ConnectAttemptPolicy, ConnectBackoffScope, ErrorAction, KeepalivePolicy,
    PipelineResendScope, Policy, RedirectAction, RedirectConnectionMode, RedirectScope,
    RetryableCommands, SurfacedRedirectHandling, TimeoutAction,
};
use rebound_engine::Duration;

pub(super) const VALKEY_GO_REDIRECT: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-go-redirect",
    aliases: &["rueidis-redirect"],
    id: "P1",
    represents: "valkey-go since 1.0.67 with Standalone.EnableRedirect; rueidis alike. It \
                 retries only reads, without limit",
    source: "valkey-io/valkey-go v1.0.76 and its changes up to v1.0.81; redis/rueidis v1.0.76",
    release: Some("valkey-go 1.0.81"),
    read: &[
        At("pipe.go:204", "capa"),
        At("standalone.go:96-116", "scope reach linger stale_filter"),
        At(
            "standalone.go:129-156",
            "redirect max_redirects redirect_delay",
        ),
        At(
            "standalone.go:158-196",
            "follow_transactions follow_pipelines batch",
        ),
        At(
            "client.go:51-70",
            "retry_commands dial_attempts timeout_resends",
        ),
        At(
            "client.go:386-394",
            "on_readonly on_transient on_loading on_masterdown on_noreplicas",
        ),
        At("client.go:209-229", "resubscribe"),
        At("retry.go:11-27", "dial_backoff resend_delay"),
        At("valkey.go:55", "dial_timeout"),
        At("valkey.go:512-513", "command_timeout"),
        At("pipe.go:1375-1404", "on_timeout notices_close"),
        At("valkey.go:509-510", "keepalive"),
        At("mux.go:157-196", "on_disconnect unsent_timeout"),
        At("pipe.go:194", "readonly"),
        At("standalone.go (newStandaloneClient)", "warm_up"),
        At("standalone.go:129-156", "redirect_deadline"),
    ],
    build: valkey_go,
};

pub(super) const VALKEY_JAVA_REDIRECT: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-java-redirect",
    aliases: &[],
    id: "P2",
    represents: "valkey-java with RedirectConnectionProvider and 5 attempts within 10 s",
    source: "valkey-io/valkey-java v5.3.0",
    release: Some("valkey-java 5.3.0"),
    read: &[
        At("ClientCapaConfig.java:10-12", "capa"),
        At(
            "RedirectCommandExecutor.java:40-79",
            "redirect max_redirects redirect_deadline",
        ),
        At(
            "RedirectCommandExecutor.java:40-79",
            "redirect_delay retry_budget dial_attempts",
        ),
        At(
            "RedirectCommandExecutor.java:40-79",
            "timeout_resends notices_close on_readonly",
        ),
        At(
            "RedirectCommandExecutor.java:40-79",
            "on_transient on_loading on_masterdown on_noreplicas",
        ),
        At(
            "RedirectCommandExecutor.java:99-129",
            "dial_backoff dial_round",
        ),
        At(
            "RedirectConnectionProvider.java:50-80",
            "scope reach stale_filter linger",
        ),
        At(
            "UnifiedJedis.java:4975-5002",
            "follow_transactions follow_pipelines",
        ),
        At("Protocol.java:31", "dial_timeout command_timeout"),
        At("Connection.java:348-362", "on_timeout"),
        At("no READONLY in Connection.java", "readonly"),
        At("JedisPubSubBase.java:86-95", "resubscribe"),
        At(
            "RedirectCommandExecutor.java:40-79",
            "on_disconnect unsent_timeout warm_up",
        ),
        At("Pipeline.java:62-68", "batch"),
    ],
    build: || valkey_java(5, Duration::secs(10), JEDIS_BACKOFF),
};

pub(super) const VALKEY_JAVA_60: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-java-60",
    represents: "the same with 60 attempts within 60 s, as the test of Jedis PR #4563",
    source: "valkey-io/valkey-java v5.3.0; redis/jedis PR #4563 (9dcaf2d): RedirectPoolTest.java",
    build: || {
        // The library's 29 waits grow faster than these, but have about the same sum.
        let backoff = Backoff {
            jitter: None,
            ..Backoff::linear(Duration::millis(50), Duration::secs(60))
        };
        valkey_java(60, Duration::secs(60), backoff)
    },
    ..VALKEY_JAVA_REDIRECT
};

pub(super) const VALKEY_JAVA: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-java",
    aliases: &[],
    id: "P8",
    represents: "valkey-java with its defaults: its pools declare the capability, and do not follow",
    read: &[
        SamePlacesAs("valkey-java-redirect"),
        At("Connection.java:443-449", "redirect"),
        At(
            "DefaultCommandExecutor.java (executeCommand)",
            "dial_attempts timeout_resends",
        ),
        At(
            "DefaultCommandExecutor.java (executeCommand)",
            "notices_close",
        ),
        At(
            "DefaultCommandExecutor.java (executeCommand)",
            "on_disconnect on_noreplicas on_readonly",
        ),
        At(
            "DefaultCommandExecutor.java (executeCommand)",
            "on_transient reach scope redirect_deadline",
        ),
        At(
            "DefaultCommandExecutor.java (executeCommand)",
            "unsent_timeout warm_up",
        ),
    ],
    build: || Policy {
        dial_timeout: Duration::secs(2),
        command_timeout: Some(Duration::secs(2)),
        notices_close: false,
        ..surfacing_policy()
    },
    ..VALKEY_JAVA_REDIRECT
};

pub(super) const VALKEY_SWIFT: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-swift",
    aliases: &[],
    id: "P3",
    represents: "valkey-swift: sleeps, then moves the whole client, 16 times",
    source: "valkey-io/valkey-swift 1.4.0 and its changes up to 1.7.0",
    release: Some("valkey-swift 1.7.0"),
    read: &[
        At("ValkeyClientConfiguration.swift:325", "capa"),
        At("ValkeyClient.swift:328-358", "redirect scope"),
        At(
            "ValkeyClientConfiguration.swift:105-134",
            "max_redirects redirect_delay",
        ),
        At("ValkeyClientConfiguration.swift:320", "command_timeout"),
        At(
            "ValkeyClientConfiguration.swift:185",
            "dial_attempts unsent_timeout",
        ),
        At(
            "the connection pool (calculateBackoff)",
            "dial_backoff dial_schedule",
        ),
        At("ValkeyClient.swift:372-417", "follow_pipelines batch"),
        At("ValkeyClient.swift:503-600", "follow_transactions"),
        At(
            "ValkeyClient.swift:639-661",
            "timeout_resends on_readonly on_transient on_loading",
        ),
        At("ValkeyClient.swift:639-661", "on_masterdown on_noreplicas"),
        At(
            "ValkeyConnection.swift:1031, with the default of SwiftNIO",
            "dial_timeout",
        ),
        At("ValkeyChannelHandler.swift:81-95", "on_timeout"),
        At("ValkeyChannelHandler.swift:303", "readonly"),
        At("ValkeyChannelHandler.swift:358", "notices_close"),
        At("ValkeyClientConfiguration.swift:181", "warm_up"),
        At(
            "ValkeyClient.swift:617-661",
            "reach on_disconnect redirect_deadline",
        ),
        At("ValkeyClient+subscribe.swift:73-82", "resubscribe"),
    ],
    build: valkey_swift,
};

pub(super) const VALKEY_SWIFT_REFRESH: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-swift-refresh",
    id: "P7",
    represents: "valkey-swift when reads go to replicas: it asks ROLE every 30 s, and where that says replica, the next node at once",
    read: &[
        SamePlacesAs("valkey-swift"),
        At("ValkeyClient.swift:639-661", "on_masterdown on_noreplicas"),
        At("ValkeyClient.swift:194-249", "refresh refresh_delay"),
    ],
    build: || Policy {
        refresh: Some(Duration::secs(30)),
        refresh_delay: Backoff::NONE,
        ..valkey_swift()
    },
    ..VALKEY_SWIFT
};

pub(super) const REDISSON: ClientLibraryPreset = ClientLibraryPreset {
    name: "redisson-redirect",
    aliases: &[],
    id: "P4",
    represents: "redisson 4.7 with valkeyCapabilities REDIRECT in its primary/replica modes",
    source: "redisson/redisson redisson-4.7.0",
    release: Some("redisson 4.7.0"),
    read: &[
        At("BaseConnectionHandler.java:86-87", "capa"),
        At(
            "RedisExecutor.java:599-671",
            "redirect scope max_redirects redirect_delay",
        ),
        At(
            "RedisExecutor.java:635-647",
            "retry_budget on_readonly on_loading on_masterdown",
        ),
        At("RedisExecutor.java:635-647", "on_noreplicas on_tryagain"),
        At("RedisExecutor.java:467-483", "resend_delay"),
        At(
            "BaseConfig.java:51-67",
            "dial_timeout command_timeout dial_attempts dial_backoff",
        ),
        At("BaseConfig.java:51-67", "timeout_resends"),
        At("ConnectionWatchdog.java:171-198", "resubscribe"),
        At("RedisExecutor.java:668", "same_node_only"),
        At("ConnectionWatchdog.java:67", "notices_close"),
        At("PingConnectionHandler.java:62-110 (sendPing)", "keepalive"),
        At(
            "RedisExecutor.java:467-483, which keeps the connection",
            "on_timeout",
        ),
        At("CommandDecoder.java:384-443", "on_transient"),
        At("RedisExecutor.java:330-375", "unsent_timeout"),
        At(
            "RedisExecutor.java:599-671",
            "follow_pipelines follow_transactions redirect_deadline",
        ),
        At("RedisExecutor.java:599-671", "reach"),
        At("RedisCommonBatchExecutor.java:125-153", "batch"),
        At("ConnectionWatchdog.java:67", "on_disconnect"),
        At("BaseConnectionHandler.java:90", "readonly"),
        At("BaseMasterSlaveServersConfig.java:39, 54", "warm_up"),
    ],
    build: redisson,
};

pub(super) const REDISSON_SINGLE: ClientLibraryPreset = ClientLibraryPreset {
    name: "redisson-single-redirect",
    id: "P4s",
    represents: "redisson with valkeyCapabilities REDIRECT in single-server mode, whose map knows \
                 one node only: it sends to the same node again",
    read: &[
        SamePlacesAs("redisson-redirect"),
        At(
            "MasterSlaveConnectionManager.java:613-624",
            "same_node_only",
        ),
        At("SingleServerConfig.java:45", "warm_up"),
    ],
    build: || Policy {
        same_node_only: true,
        warm_up: false,
        ..redisson()
    },
    ..REDISSON
};

pub(super) const VALKEY_PY_REDIRECT: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-py-redirect",
    aliases: &[],
    id: "P8",
    represents: "valkey-py with client_capa_redirect, which 6.2.0 lacks: raises RedirectError; the \
                 application gives up",
    source: "valkey-io/valkey-py bdcbafa: exceptions.py:72, docs/advanced_features.rst:26-74",
    release: Some("valkey-py, commit bdcbafa"),
    read: &[
        At(
            "docs/advanced_features.rst:26-74",
            "capa redirect application",
        ),
        At("valkey/exceptions.py:72", "on_readonly"),
        At("valkey/client.py:180", "command_timeout"),
        At(
            "valkey/connection.py (Retry(NoBackoff(), 0))",
            "dial_attempts timeout_resends",
        ),
        At("valkey/connection.py (get_connection)", "notices_close"),
        At(
            "valkey/client.py (_disconnect_raise_connect)",
            "resubscribe",
        ),
        At("valkey/client.py:181", "dial_timeout"),
        At(
            "valkey/connection.py (get_connection)",
            "on_disconnect unsent_timeout warm_up",
        ),
        At(
            "valkey/client.py (_disconnect_raise)",
            "on_noreplicas on_transient redirect_deadline",
        ),
        At("docs/advanced_features.rst:26-74", "reach scope"),
        At("valkey/connection.py (on_connect)", "readonly"),
    ],
    build: surfacing_policy,
};

pub(super) const VALKEY_PY_RETRY: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-py-retry",
    represents: "the same; the application goes where the error points, 10 times, 10 ms to 1 s apart",
    source: "valkey-io/valkey-py bdcbafa; the delays are redis-py's, 34817ce: _defaults.py:37-39",
    build: || Policy {
        application: SurfacedRedirectHandling::Retry {
            attempts: 10,
            backoff: Backoff::exponential(Duration::millis(10), Duration::secs(1)),
        },
        ..surfacing_policy()
    },
    ..VALKEY_PY_REDIRECT
};

/// The library waits 2^n µs plus as much again at random, at most 1 s.
pub(super) const VALKEY_GO_BACKOFF: Backoff = Backoff {
    jitter: Some(Duration::ZERO),
    spread: 33,
    ..Backoff::capped(Duration::micros(3), Duration::secs(1))
};

/// The library retries this error without limit, for reads.
pub(super) const VALKEY_GO_RETRY: ErrorAction = retry(u32::MAX, VALKEY_GO_BACKOFF);

/// The library watches a connection only once commands overlap on it, or with a `PING` after an idle
/// second. The model assumes neither.
pub(super) fn valkey_go() -> Policy {
    Policy {
        // The interval and the count are Go's defaults (`net/dial.go`).
        keepalive: Some(KeepalivePolicy::from_secs(1, 15, 9)),
        reach: RedirectConnectionMode::Dial,
        linger: Duration::secs(5),
        warm_up: false,
        resubscribe: true,
        dial_backoff: VALKEY_GO_BACKOFF,
        notices_close: false,
        retry_commands: RetryableCommands::Reads,
        command_timeout: Some(Duration::secs(10)),
        timeout_resends: None,
        resend_delay: VALKEY_GO_BACKOFF,
        on_transient: ErrorAction::Surface,
        on_loading: Some(VALKEY_GO_RETRY),
        batch: PipelineResendScope::Whole,
        ..warm_policy()
    }
}

/// Jedis and valkey-java back off after every second failed connection.
pub(super) const JEDIS_ROUND: ConnectAttemptPolicy = ConnectAttemptPolicy {
    dials: 2,
    pause: Duration::ZERO,
};

/// They wait up to the time left divided by the square of the attempts left. With five attempts
/// within 10 s that is up to 1.1 s, and then up to about 9 s.
pub(super) const JEDIS_BACKOFF: Backoff = Backoff {
    factor: 8,
    ..Backoff::exponential(Duration::millis(1_111), Duration::secs(10))
};

/// N attempts allow N − 1 redirects.
fn valkey_java(attempts: u32, deadline: Duration, dial_backoff: Backoff) -> Policy {
    Policy {
        follow_transactions: false,
        follow_pipelines: false,
        max_redirects: Some(attempts - 1),
        redirect_deadline: Some(deadline),
        reach: RedirectConnectionMode::NewPool,
        stale_filter: true,
        dial_timeout: Duration::secs(2),
        warm_up: false,
        dial_backoff,
        dial_round: Some(JEDIS_ROUND),
        dial_attempts: Some(attempts),
        notices_close: false,
        retry_budget: retries_and_redirects(attempts - 1),
        command_timeout: Some(Duration::secs(2)),
        timeout_resends: Some(attempts - 1),
        on_transient: ErrorAction::Surface,
        ..warm_policy()
    }
}

/// The backoff of redis-rs, valkey-glide and valkey-swift: at least 1.28 s, and growing.
pub(super) const SLOW_BACKOFF: Backoff = Backoff {
    low: Duration::millis(1_280),
    high: Duration::millis(655_360),
    base: Duration::millis(10),
    factor: 2,
    ..Backoff::NONE
};

/// The library's pool waits 100 ms after a failed connection attempt, and a quarter longer each
/// time. The model adds 100 ms each time. Commands wait until the circuit breaker trips.
pub(super) fn valkey_swift() -> Policy {
    let backoff = SLOW_BACKOFF;
    Policy {
        max_redirects: Some(16),
        redirect_delay: backoff,
        dial_timeout: Duration::secs(10),
        dial_backoff: Backoff::linear(Duration::millis(100), Duration::secs(60)),
        dial_schedule: ConnectBackoffScope::PerNode,
        unsent_timeout: Some(Duration::secs(60)),
        warm_up: false,
        command_timeout: Some(Duration::secs(30)),
        timeout_resends: Some(0),
        on_transient: ErrorAction::Surface,
        on_loading: Some(retry(16, backoff)),
        batch: PipelineResendScope::Whole,
        ..warm_policy()
    }
}

/// An unanswered `PING` closes a connection after 30 to 60 s of silence. The model takes the shortest
/// time, because the library also passes each call to another connection of its pool.
pub(super) const REDISSON_PING: KeepalivePolicy = KeepalivePolicy {
    max_silence: Some(Duration::secs(30)),
    ..KeepalivePolicy::of_kernel()
};

/// The library's first wait is half as long as the later ones. It keeps the connection after a
/// timeout, and does not resend blocking or non-idempotent commands; the model does.
pub(super) fn redisson() -> Policy {
    let backoff = Backoff {
        low: Duration::secs(1),
        high: Duration::secs(2),
        base: Duration::secs(2),
        ..Backoff::NONE
    };
    let retry = retry(4, backoff);
    Policy {
        scope: RedirectScope::Command,
        keepalive: Some(REDISSON_PING),
        dial_timeout: Duration::secs(10),
        dial_backoff: backoff,
        dial_attempts: Some(5),
        command_timeout: Some(Duration::secs(3)),
        // The library also resends an idempotent command then, which this action cannot express.
        on_timeout: TimeoutAction::Keep,
        timeout_resends: Some(4),
        resend_delay: backoff,
        retry_budget: shared_retry_budget(4),
        resubscribe: true,
        on_readonly: retry,
        on_transient: ErrorAction::Surface,
        on_loading: Some(retry),
        on_masterdown: Some(retry),
        on_tryagain: Some(retry),
        on_noreplicas: retry,
        ..warm_policy()
    }
}

fn surfacing_policy() -> Policy {
    Policy {
        redirect: RedirectAction::Surface,
        dial_timeout: NO_DIAL_TIMEOUT,
        warm_up: false,
        command_timeout: None,
        timeout_resends: Some(0),
        dial_attempts: Some(1),
        on_transient: ErrorAction::Surface,
        ..warm_policy()
    }
}
