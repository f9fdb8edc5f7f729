//! Slows down a server that reconnects without a pause during the warm-up.
//!
//! The warm-up's network has no delay, so a replica whose primary refuses it would try over 10,000
//! times in each virtual second. The scenario's own network is never slowed.

use std::collections::{BTreeMap, VecDeque};

use rebound_engine::{Duration, Time};
use rebound_kernel::FileId;
use rebound_net::HostId;
use rebound_sim::real::SocketId;

use super::launch::{is_script_socket, owning_server};

/// A loop is this many attempts, each within [`LOOP_GAP`] of the last. No cron reconnects that fast.
const LOOP_ATTEMPTS: u32 = 20;
const LOOP_GAP: Duration = Duration::millis(5);
/// The time that each further attempt of a loop takes. It is below the smallest `repl-timeout`.
const DELAY: Duration = Duration::millis(500);

/// An attempt to connect.
#[derive(Copy, Clone)]
pub(super) struct WarmUpDial {
    pub(super) socket: SocketId,
    pub(super) from: HostId,
    /// `None` if no host has the address.
    pub(super) to: Option<HostId>,
}

impl WarmUpDial {
    /// Returns the index of the server that dials.
    pub(super) fn server(self) -> usize {
        owning_server(FileId(self.socket.0))
    }
}

/// The connection attempts of a warm-up.
#[derive(Default)]
pub(super) struct RedialThrottle {
    /// By server and destination: the time of the last attempt, and the number in a row.
    streaks: BTreeMap<(usize, Option<HostId>), (Time, u32)>,
    /// In the order in which they are due.
    delayed: VecDeque<(Time, WarmUpDial)>,
}

impl RedialThrottle {
    /// Returns whether `dial` may proceed now, and otherwise keeps it for later.
    pub(super) fn admit(&mut self, now: Time, dial: WarmUpDial) -> bool {
        if is_script_socket(FileId(dial.socket.0)) {
            return true;
        }
        let (last, attempts) = self
            .streaks
            .entry((dial.server(), dial.to))
            .or_insert((now, 0));
        *attempts = if now <= *last + LOOP_GAP {
            *attempts + 1
        } else {
            1
        };
        if *attempts <= LOOP_ATTEMPTS {
            *last = now;
            return true;
        }
        *last = now + DELAY;
        self.delayed.push_back((*last, dial));
        false
    }

    /// Returns the next delayed attempt with its time, if that is before `end`.
    pub(super) fn take_due(&mut self, end: Time) -> Option<(Time, WarmUpDial)> {
        self.delayed.front().filter(|(at, _)| *at < end)?;
        self.delayed.pop_front()
    }

    /// Forgets the delayed attempt of a socket that was closed.
    pub(super) fn cancel(&mut self, socket: SocketId) {
        self.delayed.retain(|(_, dial)| dial.socket != socket);
    }
}
