//! Candidate changes that follow the phases of an outage.
//!
//! Shortening one phase often only lengthens the next, as when a client times out and then waits for
//! a connection to the same node. Such changes show no gain alone, so they are combined.

use std::cmp::Reverse;

use rebound_engine::CompactSort;

use super::change::CandidateChange;
use super::{clients, servers};
use crate::advice::client::ModelledRemedy;
use crate::advice::server::rule::MAX_CHANGES;
use crate::compare::variants::ScenarioVariant;
use crate::error::{Error, RunError};
use crate::explain::{ExplainedOutage, try_run_with_phases};
use crate::verify::RunSpec;

/// Remedies the longest phase, explains the run of `seed` again, and repeats that.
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

        let Some(worst) = outages.first() else {
            lengths.push(0);
            break;
        };
        lengths.push(worst.length_ns());
        if chain.len() == MAX_CHANGES {
            break;
        }

        let next = changes_for_long_phases(&variant, worst)
            .into_iter()
            .find_map(|change| {
                let combination = match chain.last() {
                    Some(earlier) => earlier.combined(&change)?,
                    None => change,
                };
                Some((combination.apply(baseline)?, combination))
            });
        let Some((changed, combination)) = next else {
            break;
        };
        variant = changed;
        chain.push(combination);
    }

    // The last changes may have gained nothing.
    let shortest = lengths.iter().copied().min().unwrap_or(0);
    let needed = (lengths.iter()).position(|length| *length <= shortest + shortest / 4);
    chain.truncate(needed.unwrap_or(0));

    chain.retain(|new| (known.iter()).all(|old| old.change.overrides != new.change.overrides));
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

    let mut changes = Vec::new();
    for (phase, ..) in phases {
        if let Some(setting) = &phase.setting {
            changes.extend(servers::candidate_changes(variant, |change| {
                change.shortens(setting)
            }));
        }

        // A client's wait can begin while the servers are down. Only its later part has a remedy.
        let parts = outage.phases.iter().filter(|part| part.why == phase.why);
        if let Some(remedy) = parts.rev().find_map(ModelledRemedy::of_phase) {
            changes.extend(clients::for_remedy(&variant.plan, remedy));
        }
    }
    changes
}
