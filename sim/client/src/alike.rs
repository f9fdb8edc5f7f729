//! What of a client's past is of no consequence any more.

use super::flight::{Answer, Body, Flight};
use super::note::{Saw, WriteRange};
use super::pool::Stage;
use super::spec::ClientSpec;
use super::state::Client;
use super::units::Progress;
use rebound_engine::{Duration, Time};
use rebound_server::valkey::{Addr, Command, CommandKind};

/// The place of a command that has ended.
const VACANT: Flight = Flight {
    number: 0,
    kind: CommandKind::Ping,
    body: Body::Single(Command::Ping),
    key: 0,
    slot: None,
    issued_at: Time::ZERO,
    queued: Duration::ZERO,
    worker: 0,
    writes: WriteRange::NONE,
    answer: Answer::None,
    from: Addr(0),
    saw: Saw::Nothing,
    hops: 0,
    bounces: 0,
    redirected_by: 0,
    by_name: None,
};

impl Client {
    /// Forgets what no rule will look at again, so that clients that will do the same are equal
    /// whatever they have been through. Who calls this asks for [`Client::next_due`] instead of
    /// heeding wishes to be woken.
    pub fn forget_the_past(&mut self, spec: &ClientSpec) {
        self.end_routine(spec);
        let ages_matter =
            spec.policy.redirect_deadline.is_some() || spec.policy.unsent_timeout.is_some();
        for place in &self.free_flights {
            self.flights[*place as usize] = VACANT;
        }
        self.free_flights
            .sort_unstable_by(|one, other| other.cmp(one));
        for unit in &mut self.units.table {
            if unit.state == Progress::Free {
                unit.vacate();
            } else if !ages_matter {
                unit.issued_at = Time::ZERO;
            }
        }
        self.units.sort_free();
        for flight in &mut self.flights {
            flight.issued_at = Time::ZERO;
            flight.queued = Duration::ZERO;
        }
        for conn in &mut self.conns.table {
            if conn.stage == Stage::Free {
                conn.vacate();
            }
        }
        self.conns.sort_free();
        // An extra look at the subscriptions does no harm.
        self.conns.has_lost = true;
        self.wakes.clear();
    }
}
