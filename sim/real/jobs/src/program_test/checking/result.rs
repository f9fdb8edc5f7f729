//! The stored result of a kept failover, and the failures that it lacks.

use std::collections::BTreeSet;

use rebound_batch::check::{KeptTestResult, NO_RECOVERY};
use rebound_sim::results::CheckId;
use rebound_trial::judge::ReasonKind;
use rebound_trial::output::{has_assertion_grown, is_same_assertion};

use crate::program_test::{FailoverResult, TestFinding, WorseFailure};

fn check_names(findings: &[TestFinding]) -> BTreeSet<String> {
    findings
        .iter()
        .map(|finding| finding.check.clone())
        .collect()
}

pub(super) fn result_of(row: &FailoverResult) -> KeptTestResult {
    let mut harms = check_names(&row.harms);
    harms.remove(ReasonKind::Outage.name());
    harms.remove(ReasonKind::Paused.name());
    harms.remove(ReasonKind::BusyLoop.name());
    harms.remove(ReasonKind::NewErrors.name());
    if let Some(worst) = &row.worst
        && worst.outage().needs_repair()
    {
        harms.insert(NO_RECOVERY.to_owned());
    }
    let assertions = row.failures.iter().filter_map(TestFinding::assertion);
    KeptTestResult {
        failures: check_names(&row.failures),
        harms,
        doubts: check_names(&row.doubts),
        assertions: assertions.map(str::to_owned).collect(),
    }
}

/// Returns the failures and the harms of `row` that `kept` lacks, and the assertions that
/// have grown. New harm counts, because a program can prevent harm that is not its fault.
pub(super) fn worse_in<'a>(
    kept: &'a KeptTestResult,
    row: &'a FailoverResult,
) -> Vec<WorseFailure<'a>> {
    let mut new_harms = &result_of(row).harms - &kept.harms;
    // Timing decides whether a message falls into an outage.
    new_harms.remove(CheckId::LostMessage.name());

    let harms = row
        .harms
        .iter()
        .filter(|harm| new_harms.contains(&harm.check));
    let failures = row
        .failures
        .iter()
        .filter_map(|failure| worse(kept, failure));
    failures.chain(harms.map(WorseFailure::new)).collect()
}

fn worse<'a>(kept: &'a KeptTestResult, failure: &'a TestFinding) -> Option<WorseFailure<'a>> {
    if !kept.failures.contains(&failure.check) {
        return Some(WorseFailure::new(failure));
    }

    if kept.assertions.is_empty() {
        return None;
    }

    let message = failure.assertion()?;
    let known = kept.assertions.iter();
    let same: Vec<&String> = known
        .filter(|known| is_same_assertion(known, message))
        .collect();
    match same[..] {
        [] => Some(WorseFailure::new(failure)),
        [first, ..] if same.iter().all(|known| has_assertion_grown(known, message)) => {
            WorseFailure::grown(failure, first)
        }
        [_, ..] => None,
    }
}
