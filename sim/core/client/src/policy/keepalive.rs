//! The options with which a library detects a dead connection.

use rebound_engine::Duration;
use rebound_net::TcpKeepalive;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The detection of dead connections: TCP keepalive, and the library's own checks.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default = "KeepalivePolicy::of_kernel")]
#[schemars(transform = super::make_fields_optional)]
pub struct KeepalivePolicy {
    /// The silence before the first probe (`TCP_KEEPIDLE`), in whole seconds.
    pub idle: Duration,
    /// The time between unanswered probes (`TCP_KEEPINTVL`), in whole seconds.
    pub interval: Duration,
    /// The unanswered probes after which the connection fails (`TCP_KEEPCNT`).
    pub count: u32,
    /// The longest wait for the acknowledgement of data or of probes (`TCP_USER_TIMEOUT`); `null` for
    /// the kernel's limits.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user_timeout: Option<Duration>,
    /// If `on_timeout` is `keep`, a timeout still closes a connection that has owed a reply for this
    /// long; `null` for never. Without a `command_timeout` it is a socket timeout, which each command
    /// restarts.
    pub max_silence: Option<Duration>,
    /// The interval at which a standalone client looks up its DNS name; `null` for each new connection.
    /// A library that watches its connections (`notices_close`) closes them when the address changes.
    pub lookup_every: Option<Duration>,
}

/// The lower limit of the optional times, which keeps lookups from flooding a run.
const MIN_CHECK_TIME: Duration = Duration::millis(100);

impl KeepalivePolicy {
    /// Returns Linux's defaults, whose first probe comes later than any run ends.
    pub(crate) const fn of_kernel() -> KeepalivePolicy {
        KeepalivePolicy::from_secs(7_200, 75, 9)
    }

    /// Creates a policy from times in seconds.
    pub const fn from_secs(idle: u64, interval: u64, count: u32) -> KeepalivePolicy {
        KeepalivePolicy {
            idle: Duration::secs(idle),
            interval: Duration::secs(interval),
            count,
            user_timeout: None,
            max_silence: None,
            lookup_every: None,
        }
    }

    /// Checks that Linux accepts the socket options, and that no time is too short.
    ///
    /// # Errors
    /// A description of the valid values.
    pub fn check(&self) -> Result<(), String> {
        for (name, time) in [
            ("user_timeout", self.user_timeout),
            ("max_silence", self.max_silence),
            ("lookup_every", self.lookup_every),
        ] {
            if let Some(time) = time
                && time < MIN_CHECK_TIME
            {
                return Err(format!(
                    "{name} {time}: expected at least {MIN_CHECK_TIME}, or null"
                ));
            }
        }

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
