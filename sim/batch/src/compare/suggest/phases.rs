//! Candidate changes that follow the phases of an outage.
//!
//! Shortening one phase often only lengthens the next, as when a client times out and then waits for
//! a connection to the same node. Such changes show no gain alone, so they are combined.

use std::cmp::Reverse;

use rebound_engine::CompactSort;

use super::change::CandidateChange;
use super::{clients, servers};
use crate::advice::server::rule::MAX_CHANGES;
use crate::compare::variants::ScenarioVariant;
use crate::error::{Error, RunError};
use crate::explain::{ExplainedOutage, try_run_with_phases};
use crate::verify::RunSpec;

/// Changes the setting of the longest phase, explains the run of `seed` again, and repeats that.
/// Returns the combination after each change, unless it is among the `known` candidates.
///
/// # Errors
/// If Rebound panics, or a run is not deterministic.
pub(super) fn candidate_changes(
    baseline: &ScenarioVariant,
    seed: u64,
    known: &[CandidateChange],
) -> Result<Vec<CandidateChange>, Error> {
    let mut chain: Vec<CandidateChange> = Vec::new();
    let mut variant = baseline.clone();
    // The worst outage after no change, after the first one, and so on.
    let mut lengths: Vec<u64> = Vec::new();
    loop {
        let case = RunSpec::new(variant.plan.clone(), variant.behaviour, seed);
        let outages = match try_run_with_phases(&case) {
            Ok((_, outages)) => outages,
            // A real server may refuse a setting.
            Err(RunError::Process(_)) => break,
            Err(error) => return Err(error.into()),
        };
        lengths.push(outages.first().map_or(0, ExplainedOutage::length_ns));
        if chain.len() == MAX_CHANGES {
            break;
        }
        let extend = |change: CandidateChange| {
            let all = chain
                .last()
                .map_or(Some(change.clone()), |it| it.combined(&change))?;
            Some((all.apply(baseline)?, all))
        };
        let worst = outages.first().into_iter();
        let Some((changed, all)) = worst
            .flat_map(|it| changes_for_long_phases(&variant, it))
            .find_map(extend)
        else {
            break;
        };
        variant = changed;
        chain.push(all);
    }
    // The last changes may have gained nothing.
    let shortest = lengths.iter().copied().min().unwrap_or(0);
    let needed = lengths.iter().position(|it| *it <= shortest + shortest / 4);
    chain.truncate(needed.unwrap_or(0));
    chain.retain(|new| {
        known
            .iter()
            .all(|it| it.change.overrides != new.change.overrides)
    });
    Ok(chain)
}

/// Returns the changes for the phases that take a fifth of an outage or more, the longest first.
fn changes_for_long_phases(
    variant: &ScenarioVariant,
    outage: &ExplainedOutage,
) -> Vec<CandidateChange> {
    let mut phases = outage.totals();
    phases.retain(|(_, nanos, _)| *nanos >= outage.length_ns() / 5);
    phases.compact_sort_by_key(|(_, nanos, _)| Reverse(*nanos));
    let settings = phases.iter().filter_map(|(it, ..)| it.setting.as_deref());
    settings
        .flat_map(|setting| {
            servers::candidate_changes(variant, |change| change.shortens(setting))
                .into_iter()
                .chain(clients::for_phase(&variant.plan, setting))
        })
        .collect()
}
