//! One run of real servers, compared with the model's runs of the same scenario.

use std::sync::Arc;
use std::time::Duration;

use rebound_conform::cluster::driven;
use rebound_conform::live::{Binary, LiveError, LiveRun, drive, judge};
use rebound_conform::recording::DRIVEN;
use rebound_conform::{Agreement, Envelope, Observation};
use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::Release;

/// Seeds of the model that a run is compared with at first.
const SEEDS: u64 = 20;

/// So many runs in a row are thrown away at most. On a machine that is never in time, the last
/// one counts.
const MAX_DISCARDED: u32 = 5;

/// What is driven, and on which servers.
#[derive(Clone, Copy)]
pub struct Trial<'a> {
    pub binary: &'a Binary,
    pub plan: &'a Arc<Plan>,
    /// Of the clients' chance.
    pub seed: u64,
    /// How long servers may take to start and to synchronize.
    pub timeout: Duration,
}

/// A run, and how many before it were thrown away because the program was late.
pub struct PunctualRun {
    pub run: LiveRun,
    pub thrown_away: u32,
}

impl Trial<'_> {
    /// Runs of the model to compare with.
    pub fn envelope(&self) -> Envelope {
        let mut plan = (**self.plan).clone();
        if let Some(sentinel) = &mut plan.sentinel {
            // They run from the same binary.
            sentinel.config.release = Release::of_server(&self.binary.label);
        }
        Envelope::new(Arc::new(plan), self.binary.behaviour, SEEDS)
    }

    /// Drives the servers until the program was in time; `n` is the run's number.
    ///
    /// # Errors
    /// As [`drive`].
    pub fn drive(&self, n: u32) -> Result<PunctualRun, LiveError> {
        let mut thrown_away = 0;
        loop {
            let run = drive(self.plan, self.binary, self.seed, n, self.timeout)?;
            if run.is_punctual() || thrown_away == MAX_DISCARDED {
                return Ok(PunctualRun { run, thrown_away });
            }
            thrown_away += 1;
        }
    }

    /// What a run and the model's runs agree on.
    pub fn compare(&self, run: &LiveRun, n: u32, envelope: &mut Envelope) -> Agreement {
        let mut observations = judge::sound(run);
        let cluster = self.plan.cluster.as_ref();
        let story = cluster.map(|_| driven(self.plan, &run.lines));
        let watched = run.sentinels(self.plan);
        let (story, watched) = (story.as_ref(), watched.as_ref());
        let compared = envelope.hold(&run.seen, &run.judged, &run.missed, story, watched);
        observations.extend(compared);
        self.agreement(n, observations)
    }

    /// Run `n`, of which this was observed.
    pub fn agreement(&self, n: u32, observations: Vec<Observation>) -> Agreement {
        Agreement {
            label: self.binary.label.clone(),
            version: self.binary.version.clone(),
            behaviour: self.binary.behaviour.name,
            scenario: DRIVEN.to_owned(),
            variant: self.plan.name.clone(),
            n,
            observations,
        }
    }
}
