//! Results of parts of a range of seeds, put together to what one run of all of them gives.
//!
//! A part's result is the state that a sweep or a comparison keeps of itself when it is over.

use std::path::{Path, PathBuf};

use rebound_sim::results::SweepReport;

use crate::compare::CompareReport;
use crate::error::Error;
use crate::seeds::Seeds;
use crate::stored::{Stored, combine};
use crate::sweep::SweepOptions;

/// What came of putting results together.
#[derive(Debug)]
pub enum Merged {
    /// The sweep that would have given the report.
    Sweep(Box<SweepOptions>, Box<SweepReport>),
    /// A comparison.
    Comparison(Box<CompareReport>),
}

/// Puts the results in `files` together, in any order, and keeps that in `out`, if it is given.
/// [`combine`] does the same without needing the scenario files.
///
/// # Errors
/// If a file is no result, or of something else than the first; if a seed is in none of them or in
/// two; if a scenario is not there any more as it was.
pub fn merge(files: &[PathBuf], out: Option<&Path>) -> Result<Merged, Error> {
    match combine(files, out, &|scenario| scenario.load().map(Some))? {
        Stored::Comparison(report) => Ok(Merged::Comparison(report)),
        Stored::Sweep(sweep) => {
            let plan = sweep.plan.expect("the lookup gives a plan or fails");
            let options = SweepOptions {
                behaviour: sweep.behaviour,
                verify: sweep.verify,
                detail: sweep.detail,
                ..SweepOptions::new(plan, sweep.seeds)
            };
            Ok(Merged::Sweep(Box::new(options), Box::new(sweep.report)))
        }
    }
}

/// The seeds that a file has the result of.
pub(crate) struct Part<'a> {
    /// The file.
    pub file: &'a Path,
    /// Its seeds.
    pub seeds: Seeds,
    /// The whole range, if they are one shard of it.
    pub part_of: Option<Seeds>,
    /// How many of them were run.
    pub done: u64,
}

/// Puts parts in order, and says of which seeds they are the whole.
///
/// # Errors
/// If one is not finished, two have a seed in common, or one is missing.
pub(crate) fn whole(parts: &mut [Part<'_>]) -> Result<Seeds, Error> {
    parts.sort_by_key(|part| part.seeds.0.start);
    for part in &*parts {
        if part.done < part.seeds.count() {
            return Err(Error::Input(format!(
                "cannot merge {}: it has {} of its {} seeds ({}); the command that wrote it goes on \
                 from there",
                part.file.display(),
                part.done,
                part.seeds.count(),
                part.seeds
            )));
        }
    }
    for pair in parts.windows(2) {
        let common = pair[1].seeds.0.start..pair[0].seeds.0.end.min(pair[1].seeds.0.end);
        if !common.is_empty() {
            return Err(Error::Input(format!(
                "cannot merge {} and {}: both have seeds {}",
                pair[0].file.display(),
                pair[1].file.display(),
                Seeds(common)
            )));
        }
    }
    let wanted = parts.iter().map(|part| {
        let whole = part.part_of.as_ref().unwrap_or(&part.seeds);
        whole.0.clone()
    });
    let span = wanted.reduce(|one, other| one.start.min(other.start)..one.end.max(other.end));
    let span = span.unwrap_or_default();
    let mut next = span.start;
    for part in &*parts {
        missing(next..part.seeds.0.start)?;
        next = part.seeds.0.end;
    }
    missing(next..span.end)?;
    Ok(Seeds(span))
}

fn missing(seeds: std::ops::Range<u64>) -> Result<(), Error> {
    if seeds.is_empty() {
        Ok(())
    } else {
        Err(Error::Input(format!(
            "cannot merge: seeds {} are in none of the files",
            Seeds(seeds)
        )))
    }
}
