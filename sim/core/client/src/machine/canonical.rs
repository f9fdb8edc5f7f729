//! Canonical form of a client's state, so that the model checker can merge equivalent states.

use super::Client;
use super::generate::GeneratedCommand;
use super::in_flight::InFlightCommand;
use crate::spec::ClientSpec;
use crate::tables::batches::BatchState;
use crate::tables::pool::ConnState;
use rebound_engine::{Duration, Time};
use rebound_server::valkey::{Addr, Command, CommandKind};

/// The canonical contents of a free entry in the command table.
const FREE_COMMAND: InFlightCommand = {
    let ping = GeneratedCommand::keyless(CommandKind::Ping, Command::Ping);
    InFlightCommand::new(0, &ping, 0, Time::ZERO, Addr(0))
};

impl Client {
    /// Erases state that no rule reads again, so that clients with the same future behaviour hash
    /// alike.
    ///
    /// This clears pending wake-ups, so the caller must poll [`Client::next_due`] and ignore
    /// `Effect::WakeAt`.
    pub fn canonicalize(&mut self, spec: &ClientSpec) {
        self.leave_fast_path(spec);

        for place in &self.free_commands {
            self.in_flight[*place as usize] = FREE_COMMAND;
        }
        self.free_commands
            .sort_unstable_by(|left, right| right.cmp(left));

        // Only these two limits read the age of a batch.
        let ages_matter =
            spec.policy.redirect_deadline.is_some() || spec.policy.unsent_timeout.is_some();
        for batch in &mut self.batches.table {
            if batch.state == BatchState::Free {
                batch.vacate();
            } else if !ages_matter {
                batch.issued_at = Time::ZERO;
            }
        }
        self.batches.sort_free();

        for member in &mut self.in_flight {
            member.issued_at = Time::ZERO;
            member.queued_for = Duration::ZERO;
        }

        for conn in &mut self.conns.table {
            if conn.state == ConnState::Free {
                conn.vacate();
            }
        }
        self.conns.sort_free();

        // Setting the flag only causes a harmless extra scan of the subscriptions.
        self.conns.has_lost = true;
        self.wake_ups.clear();
    }
}
