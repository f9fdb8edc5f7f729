//! Sentinel's built-in periods and timeouts (`sentinel.c`, 8.0.1). `SENTINEL DEBUG` can change most
//! of them.

use rebound_engine::Duration;

/// A Sentinel's periods and timeouts.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct SentinelTimers {
    /// `sentinel_info_period`
    pub info_period: Duration,
    /// `sentinel_ping_period`
    pub ping_period: Duration,
    /// `sentinel_ask_period`
    pub ask_period: Duration,
    /// `sentinel_publish_period`
    pub publish_period: Duration,
    /// `sentinel_min_link_reconnect_period`
    pub min_link_reconnect_period: Duration,
    /// `sentinel_replica_reconf_timeout`
    pub replica_reconf_timeout: Duration,
    /// `sentinel_election_timeout`
    pub election_timeout: Duration,
    /// `sentinel_tilt_trigger`
    pub tilt_trigger: Duration,
    /// `sentinel_tilt_period`
    pub tilt_period: Duration,
    /// `SENTINEL_MAX_DESYNC`
    pub max_desync: Duration,
}

impl Default for SentinelTimers {
    fn default() -> SentinelTimers {
        SentinelTimers {
            info_period: Duration::secs(10),
            ping_period: Duration::secs(1),
            ask_period: Duration::secs(1),
            publish_period: Duration::secs(2),
            min_link_reconnect_period: Duration::secs(15),
            replica_reconf_timeout: Duration::secs(10),
            election_timeout: Duration::secs(10),
            tilt_trigger: Duration::secs(2),
            tilt_period: Duration::secs(30),
            max_desync: Duration::secs(1),
        }
    }
}
