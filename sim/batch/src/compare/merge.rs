//! Reports of comparisons from their checkpoints: one that may be unfinished, or a set of shards.

use std::path::{Path, PathBuf};

use rebound_sim::results::SeedSpan;

use super::report::{CompareReport, IntervalMethod};
use super::run::count_runs;
use super::state::SavedComparisons;
use crate::checkpoint::{self, CheckpointFile, Origin};
use crate::error::Error;
use crate::merge::{Part, whole};
use crate::stored::FindScenario;

/// See [`crate::stored::inspect`].
pub(crate) fn inspect(path: &Path, find: FindScenario<'_>) -> Result<CompareReport, Error> {
    let file = CheckpointFile::to_report(path);
    let (origin, mut saved) = file.read::<SavedComparisons>()?;
    saved.check_sums(&file)?;
    // Scenarios run one after the other, so the last ones may not have begun.
    saved.scenarios.retain(|one| one.figures.seeds() > 0);
    if saved.scenarios.is_empty() {
        return Err(file.refusal("it has no finished seed"));
    }
    report(&file, &origin, &saved, find)
}

/// See [`crate::stored::combine`].
pub(crate) fn merge(
    files: &[PathBuf],
    out: Option<&Path>,
    find: FindScenario<'_>,
) -> Result<CompareReport, Error> {
    let first = CheckpointFile::to_merge(&files[0], &files[0]);
    let (origin, saved) = first.read::<SavedComparisons>()?;
    saved.check_sums(&first)?;
    let mut shards = vec![saved];
    for path in &files[1..] {
        let file = CheckpointFile::to_merge(path, &files[0]);
        let (theirs, saved) = file.read::<SavedComparisons>()?;
        file.check_origin(&theirs, &origin)?;
        saved.is_alike(&shards[0], &file)?;
        saved.check_sums(&file)?;
        shards.push(saved);
    }
    let parts = files.iter().zip(&shards).map(|(file, saved)| Part {
        file,
        seeds: saved.seeds.clone(),
        part_of: saved.part_of.clone(),
        done: saved.seeds_done().min().unwrap_or(0),
    });
    let seeds = whole(&mut parts.collect::<Vec<_>>())?;
    // Figures are stored in the order of their seeds.
    shards.sort_by_key(|shard| shard.seeds.0.start);
    let mut sum = shards.remove(0);
    for later in shards {
        for (sum, more) in sum.scenarios.iter_mut().zip(later.scenarios) {
            sum.figures.append(more.figures);
        }
    }
    count_runs(&seeds, sum.behaviours.len() * sum.scenarios.len())?;
    (sum.seeds, sum.part_of) = (seeds, None);
    let report = report(&first, &origin, &sum, find)?;
    if let Some(out) = out {
        checkpoint::write(out, &origin, &sum)?;
    }
    Ok(report)
}

fn report(
    file: &CheckpointFile,
    origin: &Origin,
    saved: &SavedComparisons,
    find: FindScenario<'_>,
) -> Result<CompareReport, Error> {
    let names = saved.behaviours.iter();
    let behaviours = names.map(|name| rebound_sim::valkey::Behaviour::of_results(name));
    let behaviours = behaviours.collect::<Result<Vec<_>, String>>();
    let behaviours = behaviours.map_err(|why| file.refusal(&why))?;
    let mut scenarios = Vec::new();
    for one in &saved.scenarios {
        let scenario = one.reference();
        let plan = find(scenario).map_err(|error| file.refusal(&error.to_string()))?;
        scenarios.push(one.figures.report(&behaviours, scenario, plan.as_deref()));
    }
    Ok(CompareReport {
        schema: CompareReport::SCHEMA.to_owned(),
        model: origin.model.clone(),
        seeds: SeedSpan {
            from: saved.seeds.0.start.to_string(),
            to: saved.seeds.0.end.to_string(),
            // The scenario that was interrupted has fewer, as its verdicts show.
            done: saved.seeds_done().max().unwrap_or(0),
        },
        intervals: IntervalMethod::default(),
        scenarios,
    })
}
