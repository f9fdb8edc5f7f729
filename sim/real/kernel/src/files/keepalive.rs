//! Emulation of the TCP keepalive socket options in the simulated kernel.

use rebound_net::TcpKeepalive;
use rustix::io::Errno;

/// The options as levels and names of `setsockopt`.
pub(crate) const SO_KEEPALIVE: (i32, i32) = (1, 9);
pub(crate) const TCP_KEEPIDLE: (i32, i32) = (6, 4);
pub(crate) const TCP_KEEPINTVL: (i32, i32) = (6, 5);
pub(crate) const TCP_KEEPCNT: (i32, i32) = (6, 6);

/// The values that a socket has for these options. Times are in seconds.
#[derive(Copy, Clone, Debug)]
pub(crate) struct KeepaliveSocketOptions {
    enabled: bool,
    idle_seconds: u32,
    interval: u32,
    count: u32,
}

impl Default for KeepaliveSocketOptions {
    /// Returns Linux's defaults (`tcp_keepalive_time`, `_intvl` and `_probes`).
    fn default() -> Self {
        KeepaliveSocketOptions {
            enabled: false,
            idle_seconds: 7_200,
            interval: 75,
            count: 9,
        }
    }
}

impl KeepaliveSocketOptions {
    /// Sets one of the options. A value outside Linux's bounds changes nothing.
    pub(crate) fn set(&mut self, option: (i32, i32), value: u32) -> Result<(), Errno> {
        let mut new = *self;
        match option {
            SO_KEEPALIVE => new.enabled = value != 0,
            TCP_KEEPIDLE => new.idle_seconds = value,
            TCP_KEEPINTVL => new.interval = value,
            TCP_KEEPCNT => new.count = value,
            _ => return Err(Errno::NOPROTOOPT),
        }
        new.timers().ok_or(Errno::INVAL)?;
        *self = new;
        Ok(())
    }

    /// Returns the value of an option, if it is one of these.
    pub(crate) fn get(self, option: (i32, i32)) -> Option<u32> {
        match option {
            SO_KEEPALIVE => Some(self.enabled.into()),
            TCP_KEEPIDLE => Some(self.idle_seconds),
            TCP_KEEPINTVL => Some(self.interval),
            TCP_KEEPCNT => Some(self.count),
            _ => None,
        }
    }

    fn timers(self) -> Option<TcpKeepalive> {
        TcpKeepalive::from_secs(self.idle_seconds.into(), self.interval.into(), self.count)
    }

    /// Returns the timers if keepalive is on.
    pub(crate) fn timers_if_enabled(self) -> Option<TcpKeepalive> {
        if self.enabled { self.timers() } else { None }
    }
}
