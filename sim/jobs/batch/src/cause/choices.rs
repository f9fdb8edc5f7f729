//! The search for single random choices without which a finding disappears.
//!
//! A run has thousands of choices, so only those that are nearest to the finding are tested.

use rebound_engine::{CompactSort, RecordedChoice};
use rebound_sim::results::{Finding, Recurrence, RunReport};
use rebound_sim::scenario::Removal;

use super::losses::is_of_client;
use super::variations::RootCauseRerunner;
use crate::error::Error;

/// The most choices that are tested, each with one run.
const MAX_TESTED: u64 = 24;

/// The work of those runs. Even the longest run gets as many as can be named.
const EVENT_BUDGET: u64 = 6_000_000;

/// The most choices that are named. A narrow race needs almost every delay that precedes it.
const MAX_NEEDED: usize = 3;

/// Returns whether `choice` decides that a random fault happens. Such a fault counts as a step.
pub(super) fn is_fault(choice: &RecordedChoice) -> bool {
    choice.name.what == "happens"
}

/// Returns a few of a seeded run's `choices`, each of which the finding needs. Losses and faults
/// have their own searches.
pub(super) fn find_needed<'c>(
    rerunner: &RootCauseRerunner<'_>,
    (report, finding): (&RunReport, &Finding),
    choices: &'c [RecordedChoice],
) -> Result<Vec<&'c RecordedChoice>, Error> {
    let plan = &rerunner.case.plan;
    let is_of_other_client = |choice: &RecordedChoice| {
        let initiator = choice.name.subject.split('>').next();
        is_of_client(plan, choice) && initiator != finding.client.as_deref()
    };
    let mut candidates: Vec<&RecordedChoice> = choices
        .iter()
        .filter(|choice| choice.at.nanos() <= finding.at_ns)
        .filter(|choice| {
            !Removal::is_loss(&choice.name) && !is_fault(choice) && !is_of_other_client(choice)
        })
        .collect();

    let began = finding.chain.first().map_or(finding.at_ns, |hop| hop.at_ns);
    candidates.compact_sort_by_key(|choice| choice.at.nanos().abs_diff(began));
    let affordable = EVENT_BUDGET / plan.work_of(report.effective_events());
    candidates.truncate(affordable.clamp(MAX_NEEDED as u64, MAX_TESTED) as usize);

    // Any shift in the timing can alter a finding, so only its disappearance singles a choice out.
    let recurrences = rerunner.reset_each(&candidates)?;
    let mut needed: Vec<&RecordedChoice> = (candidates.into_iter().zip(recurrences))
        .filter(|(_, recurrence)| *recurrence == Some(Recurrence::Gone))
        .map(|(choice, _)| choice)
        .take(MAX_NEEDED)
        .collect();
    needed.compact_sort_by_key(|choice| choice.at);
    Ok(needed)
}
