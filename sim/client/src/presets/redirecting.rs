//! Presets of libraries that declare `CLIENT CAPA redirect`.

use super::ClientLibraryPreset;
use super::neutral::{retry, warm};
use crate::policy::{
    Backoff, ErrorAction, PipelineRetry, Policy, RedirectAction, RedirectConnection, RedirectScope,
    SurfacedRedirectHandling,
};
use rebound_engine::Duration;

pub(super) const VALKEY_GO: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-go",
    aliases: &["rueidis"],
    id: "P1",
    represents: "valkey-go since 1.0.67 with Standalone.EnableRedirect; rueidis alike",
    source: "valkey-io/valkey-go 57e4802: standalone.go:96-196, retry.go:11-27, singleflight.go:20-33, valkey.go:55, 512-513",
    release: Some("valkey-go 1.0.76"),
    read: &[
        "valkey.go:329-332: capa",
        "standalone.go:96-116: scope reach linger stale_filter",
        "standalone.go:129-156: redirect max_redirects redirect_delay on_readonly",
        "standalone.go:158-196: follow_transactions follow_pipelines batch",
        "retry.go:11-27: dial_backoff",
        "valkey.go:55: dial_timeout",
        "valkey.go:512-513: command_timeout",
    ],
    build: valkey_go,
};

pub(super) const VALKEY_JAVA: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-java",
    aliases: &[],
    id: "P2",
    represents: "valkey-java with RedirectConnectionProvider and 5 attempts within 10 s",
    source: "valkey-io/valkey-java 01823894: RedirectCommandExecutor, RedirectConnectionProvider, ClientCapaConfig.java:10-12, UnifiedJedis:4968-4996",
    release: Some("valkey-java 5.2.0"),
    read: &[
        "ClientCapaConfig.java:10-12: capa",
        "RedirectCommandExecutor.java: redirect max_redirects redirect_deadline redirect_delay",
        "RedirectCommandExecutor.java: dial_backoff dial_attempts timeout_resends on_readonly",
        "RedirectConnectionProvider.java: scope reach stale_filter linger",
        "UnifiedJedis.java:4968-4996: follow_transactions follow_pipelines",
    ],
    build: || valkey_java(5, Duration::secs(10)),
};

pub(super) const VALKEY_JAVA_60: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-java-60",
    represents: "the same with 60 attempts within 60 s, as the test of Jedis PR #4563",
    source: "valkey-io/valkey-java 01823894; redis/jedis PR #4563",
    build: || valkey_java(60, Duration::secs(60)),
    ..VALKEY_JAVA
};

pub(super) const VALKEY_JAVA_PLAIN: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-java-plain",
    aliases: &[],
    id: "P8",
    represents: "valkey-java's plain pools, which declare the capability by default and do not follow",
    source: "valkey-io/valkey-java 01823894: ClientCapaConfig.java:10-12, Connection.java:443-449",
    release: Some("valkey-java 5.2.0"),
    read: &[
        "ClientCapaConfig.java:10-12: capa",
        "Connection.java:443-449: redirect",
    ],
    build: || Policy {
        dial_timeout: Duration::secs(2),
        command_timeout: Some(Duration::secs(2)),
        ..surfacing()
    },
};

pub(super) const VALKEY_SWIFT: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-swift",
    aliases: &[],
    id: "P3",
    represents: "valkey-swift 1.0: sleeps, then moves the whole client, 16 times",
    source: "valkey-io/valkey-swift 6984965: ValkeyClient:336-342, 371-417, 503-600; ValkeyClientConfiguration:105-134, 333",
    release: Some("valkey-swift 1.4.0"),
    read: &[
        "ValkeyClientConfiguration.swift:333: capa",
        "ValkeyClient.swift:336-342: redirect scope",
        "ValkeyClientConfiguration.swift:105-134: max_redirects redirect_delay",
        "ValkeyClientConfiguration.swift:320: command_timeout",
        "ValkeyClient.swift:371-489: follow_pipelines batch",
        "ValkeyClient.swift:503-600: follow_transactions",
        "ValkeyClient.swift:639-661: timeout_resends dial_attempts on_readonly on_transient",
        "ValkeyClient.swift:639-661: on_loading on_masterdown on_noreplicas",
    ],
    build: valkey_swift,
};

pub(super) const VALKEY_SWIFT_REFRESH: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-swift-refresh",
    aliases: &[],
    id: "P7",
    represents: "valkey-swift when reads go to replicas: it asks ROLE every 30 s, and where that says replica, the next node at once",
    source: "valkey-io/valkey-swift 6984965: StateMachine:290-302, ValkeyClient:194-249",
    release: Some("valkey-swift 1.4.0"),
    read: &[
        "ValkeyClientConfiguration.swift:333: capa",
        "ValkeyClient.swift:336-342: redirect scope",
        "ValkeyClientConfiguration.swift:105-134: max_redirects redirect_delay",
        "ValkeyClientConfiguration.swift:320: command_timeout",
        "ValkeyClient.swift:371-489: follow_pipelines batch",
        "ValkeyClient.swift:503-600: follow_transactions",
        "ValkeyClient.swift:639-661: timeout_resends dial_attempts on_readonly on_transient",
        "ValkeyClient.swift:639-661: on_loading on_masterdown on_noreplicas",
        "ValkeyClient.swift:194-249: refresh refresh_delay",
    ],
    build: || Policy {
        refresh: Some(Duration::secs(30)),
        refresh_delay: Backoff::NONE,
        ..valkey_swift()
    },
};

pub(super) const REDISSON: ClientLibraryPreset = ClientLibraryPreset {
    name: "redisson",
    aliases: &[],
    id: "P4",
    represents: "redisson 4.7 with valkeyCapabilities REDIRECT in its primary/replica modes",
    source: "redisson/redisson 66863978: RedisExecutor:599-671, BaseConfig:58-67",
    release: Some("redisson 4.7.0"),
    read: &[
        "issue 6593: capa",
        "RedisExecutor.java:599-671: redirect scope max_redirects redirect_delay same_node_only",
        "RedisExecutor.java:635-647: on_readonly on_loading on_masterdown on_noreplicas",
        "BaseConfig.java:51-67: dial_timeout command_timeout dial_attempts dial_backoff",
        "BaseConfig.java:51-67: timeout_resends",
    ],
    build: redisson,
};

pub(super) const REDISSON_SINGLE: ClientLibraryPreset = ClientLibraryPreset {
    name: "redisson-single",
    aliases: &[],
    id: "P4s",
    represents: "redisson in single-server mode, whose map knows one node only: it sends to the same node again",
    source: "redisson/redisson 66863978: MasterSlaveConnectionManager:620, RedisExecutor:899-905",
    release: Some("redisson 4.7.0"),
    read: &[
        "issue 6593: capa",
        "RedisExecutor.java:599-671: redirect scope max_redirects redirect_delay",
        "RedisExecutor.java:635-647: on_readonly on_loading on_masterdown on_noreplicas",
        "BaseConfig.java:51-67: dial_timeout command_timeout dial_attempts dial_backoff",
        "BaseConfig.java:51-67: timeout_resends",
        "RedisExecutor.java:899-905: same_node_only",
    ],
    build: || Policy {
        same_node_only: true,
        warm_up: false,
        ..redisson()
    },
};

pub(super) const VALKEY_PY: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-py",
    aliases: &[],
    id: "P8",
    represents: "valkey-py with client_capa_redirect: raises RedirectError; the application gives up",
    source: "valkey-io/valkey-py bdcbafa: exceptions.py:72, docs/advanced_features.rst:26-74",
    release: Some("valkey-py, commit bdcbafa"),
    read: &[
        "docs/advanced_features.rst:26-74: capa redirect application",
        "exceptions.py:72: on_readonly",
    ],
    build: surfacing,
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
        ..surfacing()
    },
    ..VALKEY_PY
};

/// The library retries only reads after a lost connection; the model resends nothing.
pub(super) fn valkey_go() -> Policy {
    Policy {
        reach: RedirectConnection::Dial,
        linger: Duration::secs(5),
        warm_up: false,
        // 2^n µs + U[0, 2^n) µs, as U[0, 2^(n+1)] µs: the model's waits have one low end.
        dial_backoff: Backoff::exponential(Duration::micros(2), Duration::secs(1)),
        command_timeout: Some(Duration::secs(10)),
        timeout_resends: Some(0),
        on_transient: ErrorAction::Surface,
        batch: PipelineRetry::Whole,
        ..warm()
    }
}

/// All kinds of failure share the library's attempts; the model counts them separately. N attempts
/// allow N − 1 redirects.
fn valkey_java(attempts: u32, deadline: Duration) -> Policy {
    let left = u64::from(attempts - 1);
    Policy {
        follow_transactions: false,
        follow_pipelines: false,
        max_redirects: Some(attempts - 1),
        redirect_deadline: Some(deadline),
        reach: RedirectConnection::NewPool,
        stale_filter: true,
        dial_timeout: Duration::secs(2),
        warm_up: false,
        // U[0, time left / attempts left²]; the first failure's wait, doubled from there.
        dial_backoff: Backoff::exponential(Duration(deadline.as_nanos() / (left * left)), deadline),
        dial_attempts: Some(attempts),
        command_timeout: Some(Duration::secs(2)),
        timeout_resends: Some(attempts - 1),
        on_transient: ErrorAction::Surface,
        ..warm()
    }
}

/// The backoff of redis-rs, valkey-glide and valkey-swift: at least 1.28 s, and growing.
pub(super) const SLOW_BACKOFF: Backoff = Backoff {
    low: Duration::millis(1_280),
    high: Duration::millis(655_360),
    base: Duration::millis(10),
    factor: 2,
    jitter: None,
};

fn valkey_swift() -> Policy {
    let backoff = SLOW_BACKOFF;
    Policy {
        max_redirects: Some(16),
        redirect_delay: backoff,
        dial_backoff: backoff,
        dial_attempts: Some(1),
        warm_up: false,
        command_timeout: Some(Duration::secs(30)),
        timeout_resends: Some(0),
        on_transient: ErrorAction::Surface,
        on_loading: Some(retry(16, backoff)),
        batch: PipelineRetry::Whole,
        ..warm()
    }
}

pub(super) fn redisson() -> Policy {
    let backoff = Backoff {
        low: Duration::secs(1),
        high: Duration::secs(2),
        base: Duration::secs(2),
        factor: 1,
        jitter: None,
    };
    let retry = retry(4, backoff);
    Policy {
        scope: RedirectScope::Command,
        dial_timeout: Duration::secs(10),
        dial_backoff: backoff,
        dial_attempts: Some(5),
        command_timeout: Some(Duration::secs(3)),
        timeout_resends: Some(4),
        on_readonly: retry,
        on_transient: ErrorAction::Surface,
        on_loading: Some(retry),
        on_masterdown: Some(retry),
        on_noreplicas: retry,
        ..warm()
    }
}

fn surfacing() -> Policy {
    Policy {
        redirect: RedirectAction::Surface,
        warm_up: false,
        timeout_resends: Some(0),
        dial_attempts: Some(1),
        on_transient: ErrorAction::Surface,
        ..warm()
    }
}
