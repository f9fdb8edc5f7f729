//! The TCP keepalive options of a library's connections.

use rebound_engine::Duration;
use rebound_net::TcpKeepalive;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// TCP keepalive, with which the kernel notices a dead peer on a silent connection.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(transform = super::make_fields_optional)]
#[non_exhaustive]
pub struct KeepalivePolicy {
    /// The silence before the first probe (`TCP_KEEPIDLE`), in whole seconds.
    pub idle: Duration,
    /// The time between unanswered probes (`TCP_KEEPINTVL`), in whole seconds.
    pub interval: Duration,
    /// The unanswered probes after which the connection fails (`TCP_KEEPCNT`).
    pub count: u32,
}

impl KeepalivePolicy {
    /// Creates a policy from times in seconds.
    pub const fn from_secs(idle: u64, interval: u64, count: u32) -> KeepalivePolicy {
        KeepalivePolicy {
            idle: Duration::secs(idle),
            interval: Duration::secs(interval),
            count,
        }
    }

    /// Checks that Linux accepts these values.
    ///
    /// # Errors
    /// A description of the valid values.
    pub fn check(&self) -> Result<(), String> {
        self.options().map(drop).ok_or_else(|| {
            format!(
                "idle {}, interval {} and count {}: expected whole seconds from 1 to {}, and a \
                 count from 1 to {}",
                self.idle,
                self.interval,
                self.count,
                TcpKeepalive::MAX_SECS,
                TcpKeepalive::MAX_COUNT
            )
        })
    }

    /// Returns the socket options, or `None` if Linux does not accept these values.
    pub fn options(&self) -> Option<TcpKeepalive> {
        let second = Duration::secs(1).as_nanos();
        let seconds = |span: Duration| {
            let nanos = span.as_nanos();
            nanos.is_multiple_of(second).then_some(nanos / second)
        };
        TcpKeepalive::from_secs(seconds(self.idle)?, seconds(self.interval)?, self.count)
    }
}
