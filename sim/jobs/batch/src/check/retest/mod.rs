//! `check --retest`: runs the kept seeds on another version or build, and reports which of their
//! findings are gone, remain or are new. It writes no file.

mod evidence;
mod harm;
mod other_seeds;
mod report;
mod shrunk;
mod target;

use std::path::Path;

use super::file::{RegressionEntry, RegressionFile};
use super::report::CheckReport;
use super::tasks::{self, PinnedTask, RegressionTaskKind, regression_file};
use super::{
    CheckSubject, KeptSeedChanges, ObservedPool, RegressionCheckError, RegressionCheckOptions,
    RegressionCheckProgress, RegressionCheckResults,
};
use crate::error::Error;
use crate::memory_limit;
use crate::observer::{ProgressListener, unless_stopped};
use target::SeedRetest;

pub use report::RetestedSeed;

/// Runs every kept seed and shrunk scenario of the folder on the subject, whichever version it was kept under. The
/// report has a [`RetestedSeed`] for each item. The changes are those of the runs as they were kept.
///
/// An item passes if no finding remains, none is new, and no worse harm has come. A seed that cannot run, or whose runs show
/// nothing, is not judged. If the observer stops the retest, the report has the seeds that have run.
///
/// # Errors
/// If a file is invalid, an override does not fit a scenario, or the model panics.
pub fn retest(
    options: &RegressionCheckOptions,
    observer: &mut impl ProgressListener<RegressionCheckProgress>,
) -> Result<RegressionCheckResults, RegressionCheckError> {
    let subject = &options.subject;
    let file = regression_file(&options.folder);
    let mut entries = RegressionFile::read(&file)?;
    let mut pinned = tasks::discover_kept_seeds(&options.folder, &entries, subject)?;
    shrunk::add_seeds(&options.folder, subject, &mut entries, &mut pinned)?;

    let retests = pinned
        .iter()
        .map(|pinned| SeedRetest::new(pinned.task.clone(), &entries[pinned.entry], subject));
    let retests = retests.collect::<Result<Vec<_>, _>>()?;

    let plans = retests.iter().map(|retest| &*retest.task.plan);
    let threads = memory_limit::max_threads(options.threads, plans);
    let mut runner = ObservedPool { threads, observer };
    let fail_on = subject.fail_on.as_deref();
    let collect = |retest: &SeedRetest<'_>| retest.collect_evidence(fail_on);
    let mut evidence = runner.map_until_stopped(&retests, collect)?;

    let mut stopped = evidence.len() < retests.len();
    if !stopped {
        let seeds = options.seeds_per_scenario;
        let searched = other_seeds::search(&retests, &mut evidence, seeds, fail_on, &mut runner);
        stopped = unless_stopped(searched)?.is_none();
    }
    for evidence in &mut evidence {
        if stopped && evidence.needs_other_seeds && evidence.other_seeds == 0 {
            evidence.doubt_gone_findings("the check was stopped before other seeds ran".to_owned());
        }
    }

    for (retest, evidence) in retests.iter().zip(&mut evidence) {
        retest.doubt_foreign_seed(evidence);
        retest.doubt_untested_parts(evidence);
    }

    let mut results = assemble(&retests, &evidence, &file);

    // An edit of the scenario can explain a finding that was not judged. `--keep` would record all
    // seeds, so the advice needs the changes of all.
    let seeds = &results.report.retested;
    if !stopped && seeds.iter().any(|seed| !seed.not_judged.is_empty()) {
        let judged = judge_as_kept(&pinned, &entries, &file, &mut runner);
        results.changes = unless_stopped(judged)?.unwrap_or(results.changes);
    }
    results.report.stopped = stopped;
    Ok(results)
}

/// Compares each seed of the model with its entry, as a plain check does.
fn judge_as_kept(
    pinned: &[PinnedTask],
    entries: &[RegressionEntry],
    file: &Path,
    runner: &mut ObservedPool<'_, impl ProgressListener<RegressionCheckProgress>>,
) -> Result<KeptSeedChanges, Error> {
    runner.map(pinned, |pinned| {
        let entry = &entries[pinned.entry];
        let RegressionTaskKind::Seed(seed, _) = pinned.task.what else {
            return Ok(None);
        };
        if entry.has_real_software() {
            return Ok(None);
        }
        Ok(pinned
            .task
            .judge_entry(seed, entry, file, &CheckSubject::default())?
            .change)
    })
}

fn assemble(
    retests: &[SeedRetest<'_>],
    evidence: &[evidence::RetestEvidence],
    file: &Path,
) -> RegressionCheckResults {
    let mut items = Vec::new();
    let mut seeds = Vec::new();
    for (retest, evidence) in retests.iter().zip(evidence) {
        let seed = RetestedSeed::new(retest, evidence);
        items.push((retest.task.clone(), seed.to_result(retest, evidence, file)));
        seeds.push(seed);
    }

    let results = items.iter().map(|(_, result)| result);
    RegressionCheckResults {
        report: CheckReport {
            retested: seeds,
            ..CheckReport::new(results)
        },
        changes: vec![None; items.len()],
        items,
        kept: Vec::new(),
    }
}
