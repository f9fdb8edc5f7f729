//! Standalone clients as most applications construct them, where that differs from a library's other presets.

use super::Citation::{At, OthersAt};
use super::{ClientLibraryPreset, redirecting, standalone};
use crate::policy::{ErrorAction, KeepalivePolicy, Policy, RedirectAction};
use rebound_engine::Duration;

pub(super) const REDISSON: ClientLibraryPreset = ClientLibraryPreset {
    name: "redisson",
    aliases: &["redisson-single"],
    represents: "redisson with one address and its defaults: no capability, four retries, and a \
                 DNS lookup every 5 s",
    id: "P6",
    read: &[
        At("Config.java:115", "capa"),
        At(
            "DNSMonitor.java:90-168; PingConnectionHandler.java:62-110",
            "keepalive",
        ),
        OthersAt("as in redisson-single-redirect"),
    ],
    build: || Policy {
        warm_up: false,
        keepalive: Some(KeepalivePolicy {
            lookup_every: Some(Duration::secs(5)),
            ..redirecting::REDISSON_PING
        }),
        ..without_capability(redirecting::redisson())
    },
    ..redirecting::REDISSON_SINGLE
};

pub(super) const VALKEY_GO: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-go",
    aliases: &["rueidis", "valkey-go-1.0.80"],
    represents: "valkey-go with its defaults, which do not declare the capability",
    id: "P6",
    read: &[OthersAt("as in valkey-go-redirect")],
    build: || Policy {
        capa: false,
        ..redirecting::valkey_go()
    },
    ..redirecting::VALKEY_GO_REDIRECT
};

pub(super) const VALKEY_PY: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-py",
    aliases: &[],
    represents: "valkey-py with its defaults: no capability, timeout or retry",
    id: "P6",
    source: "valkey-io/valkey-py 6.2.0",
    release: Some("valkey-py 6.2.0"),
    read: &[OthersAt("as in valkey-py-redirect")],
    build: || without_capability(redirecting::VALKEY_PY_REDIRECT.policy()),
};

pub(super) const REDIS_PY_FROM_URL: ClientLibraryPreset = ClientLibraryPreset {
    name: "redis-py-from-url",
    represents: "redis-py with from_url() or a ConnectionPool, whose connections never retry",
    read: &[
        At(
            "redis/connection.py:1165",
            "dial_attempts timeout_resends on_loading",
        ),
        OthersAt("as in redis-py"),
    ],
    build: || Policy {
        dial_attempts: Some(1),
        timeout_resends: Some(0),
        on_loading: Some(ErrorAction::Leave),
        ..standalone::redis_py()
    },
    ..standalone::REDIS_PY
};

pub(super) const VALKEY_PY_FROM_URL: ClientLibraryPreset = ClientLibraryPreset {
    name: "valkey-py-from-url",
    represents: "valkey-py with from_url() or a ConnectionPool, whose connections time out after 5 s",
    read: &[
        At(
            "valkey/connection.py:159-211",
            "command_timeout dial_timeout",
        ),
        OthersAt("as in valkey-py"),
    ],
    build: || Policy {
        command_timeout: Some(Duration::secs(5)),
        dial_timeout: Duration::secs(5),
        ..VALKEY_PY.policy()
    },
    ..VALKEY_PY
};

fn without_capability(policy: Policy) -> Policy {
    Policy {
        capa: false,
        redirect: RedirectAction::Surface,
        ..policy
    }
}
