//! Reports of sweeps from their checkpoints: one that may be unfinished, or a set of shards.

use std::path::{Path, PathBuf};

use rebound_sim::results::SweepOf;
use rebound_sim::valkey::Behaviour;

use super::state::SavedSweep;
use crate::checkpoint::{self, CheckpointFile, Origin};
use crate::error::Error;
use crate::merge::{Part, whole};
use crate::stored::{FindScenario, StoredSweep};

/// See [`crate::stored::inspect`].
pub(crate) fn inspect(path: &Path, find: FindScenario<'_>) -> Result<StoredSweep, Error> {
    let file = CheckpointFile::to_report(path);
    let (origin, saved) = file.read::<SavedSweep>()?;
    saved.check_sums(&file)?;
    report(&file, &origin, &saved, find)
}

/// See [`crate::stored::combine`].
pub(crate) fn merge(
    files: &[PathBuf],
    out: Option<&Path>,
    find: FindScenario<'_>,
) -> Result<StoredSweep, Error> {
    let part = |file, saved: &SavedSweep| Part {
        file,
        seeds: saved.seeds.clone(),
        part_of: saved.part_of.clone(),
        done: saved.finished.count(),
    };
    let first = CheckpointFile::to_merge(&files[0], &files[0]);
    let (origin, mut sum) = first.read::<SavedSweep>()?;
    sum.check_sums(&first)?;
    let mut parts = vec![part(&files[0], &sum)];
    for path in &files[1..] {
        let file = CheckpointFile::to_merge(path, &files[0]);
        let (theirs, saved) = file.read::<SavedSweep>()?;
        file.check_origin(&theirs, &origin)?;
        saved.is_alike(&sum, &file)?;
        parts.push(part(path, &saved));
        sum.tally.merge(saved.tally);
        if let (Some(ours), Some(theirs)) = (&mut sum.outages, &saved.outages) {
            for (ours, theirs) in ours.iter_mut().zip(theirs) {
                ours.merge(theirs);
            }
        }
    }
    sum.seeds = whole(&mut parts)?;
    sum.part_of = None;
    sum.finished.add(sum.seeds.0.clone());
    let stored = report(&first, &origin, &sum, find)?;
    if let Some(out) = out {
        checkpoint::write(out, &origin, &sum)?;
    }
    Ok(stored)
}

fn report(
    file: &CheckpointFile,
    origin: &Origin,
    saved: &SavedSweep,
    find: FindScenario<'_>,
) -> Result<StoredSweep, Error> {
    let behaviour = Behaviour::of_results(&saved.behaviour).map_err(|why| file.refusal(&why))?;
    let scenario = saved.scenario();
    let plan = find(scenario).map_err(|error| file.refusal(&error.to_string()))?;
    let mut report = saved.tally.report(SweepOf {
        scenario: scenario.name,
        scenario_path: plan.as_ref().map_or(scenario.path, |plan| &plan.path),
        scenario_hash: scenario.hash.to_owned(),
        behaviour: behaviour.name,
        not_compared: plan.as_ref().and_then(|plan| plan.not_compared(behaviour)),
        seeds: saved.seeds.0.clone(),
    });
    report.real_servers.clone_from(&saved.real_servers);
    report.model.clone_from(&origin.model);
    if let (Some(detail), Some([reads, writes])) = (&mut report.detail, &saved.outages) {
        detail.read_outages_ns = reads.report();
        detail.write_outages_ns = writes.report();
    }
    Ok(StoredSweep {
        report,
        plan,
        behaviour,
        seeds: saved.seeds.clone(),
        verify: saved.verify,
        detail: saved.detail,
    })
}
