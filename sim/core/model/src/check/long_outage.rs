//! The `long-outage` check: a client went unserved for too long, and no other check has flagged
//! the run.
//!
//! Most long outages have a finding that says more, such as a missing primary or an error. This
//! check has the rest, as when a frozen primary keeps every command waiting.

use rebound_diagnosis::diagnosis::owners::{FailureKind, UnservedRequest};
use rebound_diagnosis::state::service::{Demand, Route};
use rebound_diagnosis::words::short_span;
use rebound_engine::Duration;
use rebound_scenario::results::{Harm, HarmfulOutage, Owner, ReadOrWrite, RunHarm};
use rebound_scenario::scenario::Plan;

use super::{Cause, Check, CheckState, Findings, RawFinding, RunEnd};

#[derive(Default)]
pub(super) struct LongOutageCheck {
    allowed: Duration,
}

impl Check for LongOutageCheck {
    /// A scenario that allows a longer time without a primary has accepted an outage of that length.
    fn new(plan: &Plan) -> LongOutageCheck {
        LongOutageCheck {
            allowed: RunHarm::LONG_OUTAGE.max(plan.checks.no_primary.allowed_for),
        }
    }

    fn applies_to(plan: &Plan) -> bool {
        plan.checks.no_primary.enabled
    }

    fn end(&mut self, _ending: &RunEnd<'_>, state: &CheckState, findings: &mut Findings) {
        if findings.flags_run() {
            return;
        }

        // The first finding of each owner is kept, and should be its longest outage.
        let mut outages = state.harmful_outages.clone();
        outages.retain(|outage| outage.length() > self.allowed);
        outages.sort_by_key(|outage| std::cmp::Reverse(outage.length()));

        for outage in &outages {
            findings.mark_affected(Cause::Unserved, outage.client);
            findings.add_owned(Cause::Unserved, owner_of(outage, state), || {
                state.with_deciding_fact(self.describe(outage))
            });
        }
    }
}

impl LongOutageCheck {
    fn describe(&self, outage: &HarmfulOutage) -> RawFinding {
        let commands = match outage.kind {
            ReadOrWrite::Read => "reads",
            ReadOrWrite::Write => "writes",
        };
        let why = format!(
            "The client's {commands} went unserved for {}; {} is allowed.",
            short_span(outage.length().0),
            self.allowed
        );

        let found = RawFinding::of_nodes(Cause::Unserved, outage.since + self.allowed, why);
        RawFinding {
            client: Some(outage.client),
            ..found.during(outage.since, outage.until)
        }
    }
}

fn owner_of(outage: &HarmfulOutage, state: &CheckState) -> Owner {
    let wait = UnservedRequest {
        demand: Demand {
            client: outage.client,
            route: outage.shard.map_or(Route::UnknownShard, Route::Shard),
            writes: outage.kind == ReadOrWrite::Write,
        },
        period: outage.since..outage.until,
        kind: FailureKind::Unanswered,
        node: None,
    };
    let has_ended = outage.harm != Harm::NoRecovery;
    state.service.owner_of_wait(&wait, has_ended)
}
