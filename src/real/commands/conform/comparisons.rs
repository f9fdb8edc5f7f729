//! Runs each scenario on real servers and on the model with the same seeds, and compares the
//! distributions.

use std::ops::Range;
use std::sync::Arc;

use itertools::Itertools;
use rebound_batch::panics::catch_with_context;
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::Output;
use rebound_conform::confirmation::judge_findings_by_runs;
use rebound_conform::report::{ConformResults, LiveVsModelStatistics};
use rebound_conform::seed::with_faults_of_seed;
use rebound_conform::virtual_time::GroupSequentialTest;
use rebound_sim::scenario::{LiveUnsupportedFeature, Plan};
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::ScenarioRunner;

use super::servers::VirtualTimeServerBinaries;
use super::{Arguments, defects};

pub const PROGRESS: &str = "{bar:24} {pos}/{len} scenarios  {msg}";

/// The number of seeds without `--seeds`, which is the largest value of `--repeat`.
const SEEDS: u64 = 1_000;

/// The options that all comparisons of one command share.
pub struct VirtualTimeCompareOptions<'a> {
    pub arguments: &'a Arguments,
    pub servers: &'a VirtualTimeServerBinaries,
    /// The values of `--version`.
    pub requested_versions: &'a [&'static Behaviour],
    pub seeds: Range<u64>,
}

/// Returns the seeds of the runs, and checks that there are enough to find a difference.
pub fn checked_seeds(arguments: &Arguments) -> Result<Range<u64>, Failure> {
    let Some(seeds) = &arguments.seeds else {
        let first = arguments.seed.unwrap_or(0).min(u64::MAX - SEEDS);
        return Ok(first..first + SEEDS);
    };
    let needed = GroupSequentialTest::MIN_SEEDS.max(arguments.repeat.into());
    if seeds.count() < needed {
        return Err(Failure::usage(format!(
            "--seeds {seeds}: too few for the comparison; expected at least {needed} seeds"
        )));
    }
    Ok(seeds.0.clone())
}

impl VirtualTimeCompareOptions<'_> {
    /// Returns the behaviours that a server is compared with.
    pub fn versions_to_compare(&self, server: usize) -> Vec<&'static Behaviour> {
        match self.requested_versions {
            [] => vec![self.servers.binaries[server].version],
            forced => forced.to_vec(),
        }
    }

    /// Turns the failure of a scenario that the user did not name into an entry of `skipped`.
    pub fn skip_if_unsupported(
        &self,
        outcome: Result<(), Failure>,
        scenario: &str,
        server: usize,
        results: &mut ConformResults,
    ) -> Result<(), Failure> {
        match outcome {
            Err(failure) if failure.exit == Exit::Usage => {
                results.skipped.push(LiveUnsupportedFeature {
                    place: format!("{scenario} on {}", self.servers.binaries[server].label),
                    why: failure.message,
                });
                Ok(())
            }
            outcome => outcome,
        }
    }

    pub fn compare_scenarios(
        &self,
        plans: &[Arc<Plan>],
        results: &mut ConformResults,
        out: &Output,
    ) -> Result<(), Failure> {
        let servers = self.servers.binaries.len();
        let bar = out.progress((servers * plans.len()) as u64, PROGRESS);
        for (server, plan) in (0..servers).cartesian_product(plans) {
            bar.set_message(plan.name.clone());
            let outcome = self.compare_scenario(server, plan, results);
            bar.inc(1);
            if self.arguments.all {
                self.skip_if_unsupported(outcome, &plan.name, server, results)?;
            } else {
                outcome?;
            }
        }
        Ok(())
    }

    /// Compares one scenario on one server with each behaviour. All share the real runs.
    fn compare_scenario(
        &self,
        server: usize,
        plan: &Arc<Plan>,
        results: &mut ConformResults,
    ) -> Result<(), Failure> {
        let arguments = self.arguments;
        let with_fixed_faults = arguments.seed.map(|seed| with_faults_of_seed(plan, seed));
        let mut trial =
            self.real_server_trial(server, with_fixed_faults.as_ref().unwrap_or(plan))?;
        let test = GroupSequentialTest::at_least(arguments.repeat as usize);

        for version in self.versions_to_compare(server) {
            let mut model = trial.model(version);
            let compared = test.run(&mut trial.real, &mut model)?;
            if arguments.defects {
                let detections = &mut results.defects;
                defects::detect_defects(&mut trial, &mut model, &compared, test, detections)?;
            }

            let mut run = trial.result(version, compared);
            if let Some(seed) = arguments.seed {
                let simulate =
                    || ScenarioRunner::new(plan.clone(), version).run(seed, &mut NoTrace);
                let report =
                    catch_with_context(|| format!("while running {}", plan.path), simulate)?;
                run.findings = judge_findings_by_runs(&report, plan, &trial.real.runs);
            }
            if arguments.repeat > 1 {
                results.together.push(LiveVsModelStatistics::of(&run));
            }
            results.runs.push(run);
        }
        Ok(())
    }
}
