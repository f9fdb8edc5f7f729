//! Aimed runs, which find in dozens of runs the coincidences that ordinary seeds need thousands for.
//!
//! An aimed run is an ordinary seed in which a few random choices take other values that the
//! scenario allows. The search has three steps:
//!
//! 1. A seed's run shows its milestones, such as the start of a hand-over.
//! 2. A survey repeats that run, and notes the requests and the choices around each milestone.
//! 3. Each aim changes the choices that make a request, a lost packet, a fault or a timer meet a
//!    milestone. The run is unchanged until then, so the milestone stays where it was.
//!
//! An aimed run with other milestones is surveyed in turn, which combines unlikely events.

mod coincidence;
mod faults;
mod milestones;
mod moments;
mod packets;
mod queue;
mod requests;
mod search;
mod survey;
mod timers;

use std::ops::ControlFlow;
use std::sync::Arc;

use rebound_engine::ChosenValue;
use rebound_sim::results::{AimedTally, RareFinding, RunReport};
use rebound_sim::scenario::{Plan, ScenarioOverride};
use rebound_sim::valkey::Behaviour;

use crate::error::Error;
use crate::run_spec::RunSpec;

/// No aimed run is rarer than one ordinary seed in this many, by the search's estimate.
pub const MAX_ONE_IN: u64 = 10_000_000;

/// The options of [`search`].
#[derive(Clone, Debug)]
pub struct AimOptions {
    /// The scenario. It must have neither programs nor choices of its own.
    pub plan: Arc<Plan>,
    /// The behaviour of the nodes.
    pub version: &'static Behaviour,
    /// The most runs, including those that only prepare aims.
    pub budget: u64,
    /// The number of worker threads.
    pub threads: usize,
}

/// An aimed run that has finished.
#[derive(Copy, Clone, Debug)]
pub struct AimedRun<'a> {
    /// Its seed.
    pub seed: u64,
    /// The choices in which it departs from that seed.
    pub chosen: &'a [ChosenValue],
    /// Its report.
    pub report: &'a RunReport,
}

/// Executes aimed runs until the budget or the aims are used up. The result does not depend on the
/// number of threads. Returns `None` if `on_run`, which sees each aimed run, stops the search.
///
/// # Errors
/// If the model panics, a real server cannot continue, or a finding does not reproduce.
pub fn search(
    options: &AimOptions,
    on_run: &mut dyn FnMut(AimedRun<'_>) -> ControlFlow<()>,
) -> Result<Option<AimedTally>, Error> {
    search::Search::new(options).run(on_run)
}

/// Returns the run that has `finding`, which a search of `plan` has reported.
///
/// # Errors
/// If the finding comes from a damaged file.
pub fn run_of(
    finding: &RareFinding,
    plan: &Plan,
    version: &'static Behaviour,
) -> Result<RunSpec, Error> {
    let overrides = finding.set.iter().map(|text| text.parse());
    let overrides: Result<Vec<ScenarioOverride>, String> = overrides.collect();
    let plan = plan.with_overrides(&overrides.map_err(Error::Input)?)?;

    let seed = finding.seed.parse();
    let seed = seed.map_err(|_| Error::Input("an aimed run has no valid seed".to_owned()))?;
    Ok(RunSpec::new(Arc::new(plan), version, seed))
}
