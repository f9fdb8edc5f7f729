//! Applies the simulator's correctness checks to the trace of a run on real servers.

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_sim::check::{Checks, NodeAtEnd, RawFinding, RunEnd, UnfinishedCommand};
use rebound_sim::client::{ClientId, WaitReason};
use rebound_sim::results::CheckId;
use rebound_sim::trace::Record;
use rebound_sim::valkey::Dataset;
use rebound_view::RunState;

/// Returns `Ok` if `check` can be evaluated on real servers.
///
/// # Errors
/// Returns the reason if the check needs information that is not visible from outside.
pub const fn check_live_support(check: CheckId) -> Result<(), &'static str> {
    check.description().real_time
}

/// The findings of the checks in a live run.
#[derive(Clone, Debug, Default)]
pub struct LiveFindings {
    /// The number of findings of each check that has any.
    pub totals: BTreeMap<CheckId, u64>,
    /// The first few findings, in time order.
    pub found: Vec<RawFinding>,
}

/// Runs every check that supports live runs over `records`, which are in time order and end at
/// `until`.
///
/// `run` must have observed all of the records. `nodes` holds each node's writes, whether it is a
/// primary and whether it is running. `waits` describes what a client's unfinished command waits
/// for.
pub fn run_checks(
    run: &RunState,
    records: &[Record],
    until: Time,
    nodes: &[(Dataset, bool, bool)],
    waits: impl Fn(ClientId) -> (Option<WaitReason>, String),
) -> LiveFindings {
    let plan = run.plan();
    let mut checks = Checks::new(plan, |check| check_live_support(check).is_ok());
    for record in records {
        checks.observe(record.at, &record.event);
    }

    // Each client's oldest open command stands for what the client is waiting for.
    let unfinished = run.clients().filter_map(|(client, state)| {
        let oldest = state.open().next()?;
        let (waits, reason) = waits(client);
        Some(UnfinishedCommand {
            command: (client, oldest.number, oldest.kind),
            issued_at: oldest.issued_at,
            waits,
            reason,
        })
    });
    checks.end(&RunEnd {
        at: until,
        healed_at: plan.limits.heal_at,
        nodes: (nodes.iter())
            .map(|(data, is_primary, is_alive)| NodeAtEnd {
                data,
                dropped: &[],
                is_primary: *is_primary,
                is_alive: *is_alive,
            })
            .collect(),
        unfinished: unfinished.collect(),
    });

    let totals = CheckId::ALL.into_iter().filter_map(|check| {
        let total = checks.total(check);
        (total > 0).then_some((check, total))
    });
    LiveFindings {
        totals: totals.collect(),
        found: checks.take_findings(),
    }
}
