//! Executes one scenario on real servers and on the model, for `rebound conform` to compare.

use std::ops::Range;

use rebound_batch::panics::catch_with_context;
use rebound_batch::pool::{Pool, ResultOrder, break_if};
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::interrupts::interrupted;
use rebound_conform::ServerBinary;
use rebound_conform::agreement::ModelAgreement;
use rebound_conform::report::{ConformRun, DRIVEN};
use rebound_conform::virtual_time::{
    ComparedRunMetrics, DistributionComparison, ModelVsRealPlan, RunMetricsSource,
};
use rebound_sim::results::{CheckId, can_judge};
use rebound_sim::scenario::{LiveUnsupportedFeature, Plan};
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::ScenarioRunner;

use super::comparisons::VirtualTimeCompareOptions;

/// The runs of a plan under one behaviour, which are executed in parallel when first needed.
pub struct LazySeedRuns {
    pub plan: ModelVsRealPlan,
    pub version: &'static Behaviour,
    pub seeds: Range<u64>,
    jobs: usize,
    /// All runs so far.
    pub runs: Vec<ComparedRunMetrics>,
}

impl RunMetricsSource for LazySeedRuns {
    type Error = Failure;

    fn first(&mut self, count: usize) -> Result<&[ComparedRunMetrics], Failure> {
        let plan = &self.plan;
        let version = self.version;

        // Only the seeds that no earlier call has run.
        let end = self.seeds.start.saturating_add(count as u64);
        let seeds = self.seeds.start + self.runs.len() as u64..end.min(self.seeds.end);
        let measure = |runner: &mut Option<ScenarioRunner>, seed: u64| {
            let path = &plan.plan().path;
            let name = version.name;
            let what = || format!("while running seed {seed} of {path} under {name}");
            catch_with_context(what, || {
                let new = || ScenarioRunner::new(plan.plan().clone(), version);
                plan.measure(runner.get_or_insert_with(new), seed)
            })
        };

        let pool = Pool::new(self.jobs, ResultOrder::OfJobs);
        let runs = pool.results_observed(seeds, || None, measure, |_| break_if(interrupted()));
        if interrupted() {
            return Err(Failure::new(Exit::Inconclusive, "interrupted"));
        }

        self.runs.extend(runs?);
        Ok(&self.runs[..count.min(self.runs.len())])
    }
}

/// One scenario on one server, whose runs serve any number of comparisons.
pub struct CachedRealServerRuns<'a> {
    pub binary: &'a ServerBinary,
    pub real: LazySeedRuns,
    left_out: Vec<LiveUnsupportedFeature>,
}

impl VirtualTimeCompareOptions<'_> {
    /// Prepares `plan` for the binary with the index `server`.
    ///
    /// # Errors
    /// If the model cannot run the scenario as real servers do.
    pub fn real_server_trial(
        &self,
        server: usize,
        plan: &Plan,
    ) -> Result<CachedRealServerRuns<'_>, Failure> {
        let binary = &self.servers.binaries[server];
        let mut plan = plan.clone();
        let (version, left_out) = self.servers.assign_binaries(server, &mut plan)?;

        let incomparable =
            |why| Failure::usage(format!("{}: cannot be compared: {why}", plan.path));
        let real = LazySeedRuns {
            plan: ModelVsRealPlan::new(&plan, &binary.label).map_err(incomparable)?,
            version,
            seeds: self.seeds.clone(),
            jobs: self.arguments.jobs.into(),
            runs: Vec::new(),
        };
        Ok(CachedRealServerRuns {
            binary,
            real,
            left_out,
        })
    }
}

impl CachedRealServerRuns<'_> {
    /// Returns the model's side under `version`.
    pub fn model(&self, version: &'static Behaviour) -> LazySeedRuns {
        LazySeedRuns {
            plan: self.real.plan.clone(),
            version,
            seeds: self.real.seeds.clone(),
            jobs: self.real.jobs,
            runs: Vec::new(),
        }
    }

    /// Returns the report's entry for a comparison with `version`.
    pub fn result(&self, behaviour: &Behaviour, compared: DistributionComparison) -> ConformRun {
        let plan = self.real.plan.plan();
        let agreement = ModelAgreement {
            label: self.binary.label.clone(),
            version_line: self.binary.version_line.clone(),
            version: behaviour.name,
            scenario: DRIVEN.to_owned(),
            variant: plan.name.clone(),
            n: 1,
            observations: compared.observations(),
        };
        let not_judged = CheckId::ALL.into_iter().filter(|id| !can_judge(plan, *id));
        let not_judged = not_judged.map(|check| LiveUnsupportedFeature {
            place: check.name().to_owned(),
            why: "cannot be observed from outside a server".to_owned(),
        });
        ConformRun {
            not_judged: not_judged.collect(),
            left_out: self.left_out.clone(),
            distributions: Some(compared),
            ..ConformRun::new(&self.binary.path, agreement)
        }
    }
}
