//! What of a server's past is of no consequence any more.

use super::Server;
use crate::valkey::config::Config;
use rebound_engine::{Duration, Time};

impl Server {
    /// Clears state that no rule will read again, so that the model checker can merge equivalent
    /// servers.
    ///
    /// This resets the idle time of every connection, so it is valid only for searches that span
    /// less than `repl-timeout`.
    pub fn forget_the_past(&mut self, now: Time, config: &Config) {
        self.free.sort_unstable_by(|one, other| other.cmp(one));
        self.dropped.clear();
        for line in [&mut self.postponed, &mut self.unblocked] {
            line.begin_anew();
        }
        if self.cluster.is_none() && config.timeout == Duration::ZERO {
            for client in &mut self.clients {
                client.last_interaction = None;
            }
        }
        if config.min_replicas_to_write == 0 {
            for replica in &mut self.replicas {
                replica.acked_at = now;
            }
        }
        self.link.last_io = now;
    }
}
