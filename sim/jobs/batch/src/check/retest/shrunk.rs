//! The retest of a shrunk scenario, whose one run stands for a kept seed.

use std::path::Path;

use rebound_sim::results::Verdict;

use crate::check::file::RegressionEntry;
use crate::check::tasks::{self, PinnedTask, RegressionTask, RegressionTaskKind};
use crate::check::{CheckSubject, RegressionCheckError};
use crate::files;

/// The scenario's own choices replace the seed, which only labels the run.
const SEED: u64 = 1;

/// Adds an entry for each selected scenario that has its own choices, expects a finding of the
/// model, and has no kept seed.
///
/// # Errors
/// If a scenario is invalid, or the model panics.
pub(super) fn add_seeds(
    folder: &Path,
    subject: &CheckSubject,
    entries: &mut Vec<RegressionEntry>,
    pinned: &mut Vec<PinnedTask>,
) -> Result<(), RegressionCheckError> {
    if subject.scenarios.is_empty() && !folder.is_dir() {
        return Ok(());
    }

    let (_, scenarios) = tasks::discover(folder, 1, &[], subject)?;
    for scenario in scenarios {
        let plan = &scenario.plan;
        let is_own =
            |kept: &PinnedTask| files::are_same(kept.task.plan.path.as_ref(), plan.path.as_ref());
        if plan.choices.is_none() || pinned.iter().any(is_own) {
            continue;
        }

        let with_findings = scenario.expectations.into_iter().find_map(|task| {
            let RegressionTaskKind::Expectation(index, _) = task.what else {
                return None;
            };
            let findings = plan.expect[index].findings.clone();
            let is_of_model = task.server_expectation().is_none();
            (is_of_model && !findings.is_empty()).then_some((task, findings))
        });
        let Some((task, findings)) = with_findings else {
            continue;
        };

        let run = task.measure(SEED, None)?;
        let mut entry = RegressionEntry::new(folder, &CheckSubject::default(), plan, &run, None);
        entry.coverage = run.coverage;

        // The retest reports an expected finding that the run no longer has.
        entry.verdict = Verdict::Flagged;
        for check in findings {
            if !entry.findings.contains(&check) {
                entry.findings.push(check);
            }
        }

        let what = RegressionTaskKind::Seed(SEED, entry.findings.clone());
        pinned.push(PinnedTask {
            entry: entries.len(),
            task: RegressionTask { what, ..task },
        });
        entries.push(entry);
    }
    Ok(())
}
