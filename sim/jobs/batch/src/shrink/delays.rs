//! Minimises the run of a test that starts its own servers. Its scenario is a placeholder, so only
//! its delays can go.

use std::ops::ControlFlow;

use rebound_engine::Schedule;
use rebound_sim::results::{FindingSignature, RunReport};
use rebound_sim::scenario::programs::NO_SCENARIO;

use super::candidate::ShrinkCandidate;
use super::size::candidate_size;
use super::{ShrinkOptions, ShrinkProgress, ShrinkReport, ShrinkSizeMetrics, output};
use crate::delay_search::{DelayConclusion, DelaySearchProgress, find_delays};
use crate::error::Error;
use crate::observer::ProgressListener;

/// Reports the progress of a search for delays as that of shrinking.
struct ProgressAdapter<'a>(&'a mut dyn ProgressListener<ShrinkProgress>);

impl ProgressListener<DelaySearchProgress> for ProgressAdapter<'_> {
    fn progress(&mut self, progress: &DelaySearchProgress) -> ControlFlow<()> {
        self.0.progress(&ShrinkProgress {
            trials: progress.runs,
            size: ShrinkSizeMetrics::default(),
        })
    }

    fn warn(&mut self, message: &str) {
        self.0.warn(message);
    }
}

pub(super) fn shrink(
    options: &ShrinkOptions,
    observer: &mut dyn ProgressListener<ShrinkProgress>,
) -> Result<ShrinkReport, Error> {
    let case = &options.case.unrecorded();
    let mut listener = ProgressAdapter(observer);
    let found = find_delays(case, options.check, options.max_time, &mut listener)?;

    let candidate = |choices: &Schedule| ShrinkCandidate {
        scenario: super::strip_scenario(case),
        choices: choices.clone().into(),
    };
    let size = |choices, report: &RunReport| candidate_size(&candidate(choices), report);
    let same = FindingSignature::of(&found.finding);

    // Only under this name does the program get a machine of its own.
    let mut shrunk = output::minimised_scenario(&candidate(&found.smallest), &same, case);
    shrunk["name"] = NO_SCENARIO.into();
    shrunk["description"] = found.ablation.sentences().join(" ").into();

    Ok(ShrinkReport {
        schema: ShrinkReport::SCHEMA.to_owned(),
        scenario: case.plan.name.clone(),
        former_defaults: case.plan.former_defaults(&[case.version]),
        version: case.version.name.to_owned(),
        seed: case.seed.to_string(),
        same,
        before: size(&found.given, &found.original),
        after: size(&found.smallest, &found.original),
        trials: found.ablation.runs,
        complete: found.ablation.conclusion != DelayConclusion::OutOfTime,
        shrunk,
        story: found.ablation.marks().collect(),
    })
}
