//! Counts the commands, redirects, connections and resyncs of a run for its report.

use std::collections::BTreeMap;

use rebound_client::{ClientEvent, CommandOutcome};
use rebound_net::{HostId, TcpEvent};
use rebound_scenario::results::{CommandCounts, RedirectCounts, ResyncCounts};
use rebound_server::valkey::{Message, ServerEvent};

/// The buckets of the histogram of redirects per command. The last one is open-ended.
const HISTOGRAM: usize = 33;

/// The counts of a run so far.
#[derive(Debug)]
pub(super) struct RunCounters {
    pub(super) commands: CommandCounts,
    pub(super) hops: RedirectCounts,
    pub(super) connections: u64,
    /// The requests that reached a gate, with each command of a transaction.
    pub(super) requests: u64,
    /// The number of writes that were executed again on the same dataset.
    pub(super) repeated_writes: u64,
    /// By the replica's host.
    pub(super) resyncs: BTreeMap<HostId, ResyncCounts>,
}

impl Default for RunCounters {
    fn default() -> Self {
        RunCounters {
            commands: CommandCounts::default(),
            hops: RedirectCounts {
                histogram: vec![0; HISTOGRAM],
                ..RedirectCounts::default()
            },
            connections: 0,
            requests: 0,
            repeated_writes: 0,
            resyncs: BTreeMap::new(),
        }
    }
}

impl RunCounters {
    #[inline(always)]
    pub(super) fn observe_client(&mut self, event: &ClientEvent) {
        match *event {
            ClientEvent::Ended { outcome, hops, .. } => {
                if outcome == CommandOutcome::Served {
                    self.commands.served += 1;
                } else {
                    self.commands.failed += 1;
                }
                self.count_chain(hops);
            }
            ClientEvent::Hop { .. } => self.hops.total += 1,
            ClientEvent::Issued { .. } => self.commands.issued += 1,
            ClientEvent::Ignored { .. }
            | ClientEvent::Element { .. }
            | ClientEvent::Heard { .. }
            | ClientEvent::SubscriptionLost { .. } => {}
        }
    }

    #[inline(always)]
    pub(super) fn observe_node(&mut self, event: &ServerEvent) {
        match *event {
            ServerEvent::Repeated { .. } => self.repeated_writes += 1,
            ServerEvent::Resync { peer, how } => self.resyncs.entry(peer).or_default().count(how),
            ServerEvent::Gate { .. } => self.requests += 1,
            ServerEvent::Released { .. }
            | ServerEvent::Role { .. }
            | ServerEvent::Failover { .. }
            | ServerEvent::Operator { .. }
            | ServerEvent::Cluster(_)
            | ServerEvent::Process(_)
            | ServerEvent::Published { .. } => {}
        }
    }

    #[inline(always)]
    pub(super) fn observe_net(&mut self, event: &TcpEvent<Message>) {
        self.connections += u64::from(matches!(event, TcpEvent::Dialled { .. }));
    }

    /// Counts the redirect chain of a command that ended, or that is still open at the end of the
    /// run.
    #[inline(always)]
    pub(super) fn count_chain(&mut self, hops: u32) {
        self.hops.max_chain = self.hops.max_chain.max(u64::from(hops));
        self.hops.histogram[(hops as usize).min(HISTOGRAM - 1)] += 1;
    }

    /// Returns the number of commands that were issued and have not ended.
    ///
    /// # Panics
    /// If more have ended than were issued.
    #[inline]
    pub(super) fn open_commands(&self) -> u64 {
        let ended = self.commands.served + self.commands.failed;
        let open = self.commands.issued.checked_sub(ended);
        open.expect("no more commands end than were issued")
    }
}
