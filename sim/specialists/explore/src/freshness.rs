//! Finds stale reads of the one key that all clients share.
//!
//! As in a run, a value is overwritten once a write that was issued after its acknowledgement is
//! acknowledged too. A read that is issued after that, and returns the value, is stale.

use rebound_sim::client::{ClientEvent, CommandOutcome, ReadResult};
use rebound_sim::results::CheckId;
use rebound_sim::valkey::{CommandKind, StoredValue};

use crate::state::ValueSet;
use crate::transition::TransitionExecutor;

impl TransitionExecutor<'_> {
    /// Updates the overwritten values for a client's event, and records a stale read.
    pub(crate) fn observe_freshness(&mut self, client: u8, event: ClientEvent) {
        if !self.scenario.can_read_stale_values {
            return;
        }
        let index = usize::from(client);

        if let ClientEvent::Issued { kind, .. } = event {
            self.state.clients[index].outdated = if kind == CommandKind::Set {
                ValueSet {
                    writes: self.state.acknowledged_writes,
                    has_absence: true,
                }
            } else if kind == CommandKind::Get {
                self.state.overwritten
            } else {
                ValueSet::default()
            };
        }

        let ClientEvent::Ended {
            kind, outcome, saw, ..
        } = event
        else {
            return;
        };
        let outdated = std::mem::take(&mut self.state.clients[index].outdated);
        if outcome == CommandOutcome::Served && kind == CommandKind::Set {
            self.state.overwritten.writes |= outdated.writes;
            self.state.overwritten.has_absence = true;
        } else if outcome == CommandOutcome::Served && self.is_stale(index, saw, outdated) {
            self.state.broken.add(CheckId::StaleRead);
        }
    }

    fn is_stale(&self, client: usize, read: ReadResult, outdated: ValueSet) -> bool {
        let plan = &self.scenario.plan;
        if plan.accepts_stale_reads(&plan.groups[self.scenario.clients[client].group]) {
            return false;
        }

        if let ReadResult::Value(StoredValue::Text(write)) = read {
            return (outdated.writes >> write.0) & 1 == 1;
        }
        // A deletion may explain a missing value.
        let has_deletions = plan.groups.iter().any(|group| group.workload.mix.del > 0);
        read == ReadResult::Value(StoredValue::Absent) && outdated.has_absence && !has_deletions
    }
}
