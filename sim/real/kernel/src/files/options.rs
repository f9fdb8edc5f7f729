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
    /// All other options, by level and name.
    pub(crate) others: BTreeMap<(i32, i32), u32>,
}

impl StoredSocketOptions {
    pub(super) fn is_on(&self, name: i32) -> bool {
        self.others
            .get(&(libc::SOL_SOCKET, name))
            .is_some_and(|value| *value != 0)
    }
}
