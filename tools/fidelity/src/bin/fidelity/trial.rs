//! Runs a scenario once on real servers, and compares the result with the model's runs.

use std::sync::Arc;
use std::time::Duration;

use rebound_conform::ServerBinary;
use rebound_conform::agreement::{ComparedAspect, ModelAgreement};
use rebound_conform::report::DRIVEN;
use rebound_fidelity::ReferenceModelRuns;
use rebound_fidelity::cluster::live_history;
use rebound_fidelity::live::{LiveError, LiveRunResult, drive, verdict};
use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::Release;

/// The initial number of simulated runs that a live run is compared with.
const SEEDS: u64 = 20;

/// The most consecutive runs to discard for bad timing. The next one counts regardless.
const MAX_DISCARDED: u32 = 5;

/// A scenario and the server binary to run it on.
#[derive(Clone, Copy)]
pub struct LiveScenarioRunner<'a> {
    pub binary: &'a ServerBinary,
    pub plan: &'a Arc<Plan>,
    /// The seed for the clients' random choices.
    pub seed: u64,
    /// The time that servers get to start and to synchronize.
    pub timeout: Duration,
}

/// A live run, and the number of attempts discarded because the machine was too busy to keep time.
pub struct LagFreeLiveRun {
    pub run: LiveRunResult,
    pub thrown_away: u32,
}

impl LiveScenarioRunner<'_> {
    /// Returns the simulated runs to compare with.
    pub fn envelope(&self) -> ReferenceModelRuns {
        let mut plan = (**self.plan).clone();
        if let Some(sentinel) = &mut plan.sentinel {
            // Live Sentinels use the same binary as the servers.
            sentinel.config.release = Release::of_server(&self.binary.label);
            sentinel.has_servers_version = false;
        }
        ReferenceModelRuns::new(Arc::new(plan), self.binary.version, SEEDS)
    }

    /// Executes run number `n`, and repeats it until its timing is accurate.
    pub fn drive(&self, n: u32) -> Result<LagFreeLiveRun, LiveError> {
        let mut thrown_away = 0;
        loop {
            let run = drive(self.plan, self.binary, self.seed, n, self.timeout)?;
            if run.is_punctual() || thrown_away == MAX_DISCARDED {
                return Ok(LagFreeLiveRun { run, thrown_away });
            }
            thrown_away += 1;
        }
    }

    /// Compares a live run with the simulated runs.
    pub fn compare(
        &self,
        run: &LiveRunResult,
        n: u32,
        envelope: &mut ReferenceModelRuns,
    ) -> ModelAgreement {
        let mut observations = verdict::check_replies(run);
        let cluster = self.plan.cluster.as_ref();
        let story = cluster.map(|_| live_history(self.plan, &run.lines));
        let watched = run.sentinels(self.plan);
        let compared = envelope.compare(
            &run.seen,
            &run.judged,
            &run.missed,
            story.as_ref(),
            watched.as_ref(),
        );
        observations.extend(compared);
        self.agreement(n, observations)
    }

    /// Labels the observations of run number `n`.
    pub fn agreement(&self, n: u32, observations: Vec<ComparedAspect>) -> ModelAgreement {
        ModelAgreement {
            label: self.binary.label.clone(),
            version_line: self.binary.version_line.clone(),
            version: self.binary.version.name,
            scenario: DRIVEN.to_owned(),
            variant: self.plan.name.clone(),
            n,
            observations,
        }
    }
}
