//! The stored values of a socket's options, apart from keepalive, `TCP_NODELAY` and the timeouts of calls.

use std::collections::BTreeMap;

use rebound_net::TcpTimeLimits;

/// The options of one socket. An accepted socket inherits those of its listener.
#[derive(Clone, Debug, Default)]
pub(crate) struct StoredSocketOptions {
    /// `SO_LINGER`, if it is on.
    pub(crate) linger_seconds: Option<u32>,
    /// The capacity that `SO_SNDBUF` has fixed.
    pub(crate) send_buffer: Option<usize>,
    pub(crate) time_limits: TcpTimeLimits,
    /// The options that have no effect but can be read back, by level and name.
    pub(crate) ignored: BTreeMap<(i32, i32), u32>,
}
