//! The options and partial results that a seed sweep saves in a checkpoint.

use rebound_sim::real::RealServersReport;
use rebound_sim::results::{LogScaleHistogram, SweepIdentity, SweepReport, SweepTally};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;
use serde::{Deserialize, Serialize};

use super::SweepOptions;
use crate::checkpoint::{CheckpointFile, CheckpointScenarioRef, CheckpointedJobState, ShardSeeds};
use crate::error::Error;
use crate::ranges::SeedRangeSet;
use crate::seeds::Seeds;

/// The options of a sweep and its results so far.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SweepCheckpointState {
    scenario: String,
    /// The path as given on the command line.
    pub scenario_path: String,
    /// The overrides of `--set`, as `KEY=VALUE`, then the options that identify programs, such as
    /// `--program GROUP=COMMAND`. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<String>,
    pub scenario_hash: String,
    /// The hash without the overrides. Only the state of a running job has it.
    #[serde(skip)]
    file_hash: u128,
    #[serde(rename = "behaviour")]
    pub version: String,
    /// The binaries that `version` stands for, if the servers are real.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub real_servers: Option<RealServersReport>,
    pub seeds: Seeds,
    /// The whole range, if these seeds are one shard of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part_of: Option<Seeds>,
    pub verify: bool,
    pub detail: bool,

    pub finished: SeedRangeSet,
    /// The sum of the finished seeds.
    pub tally: SweepTally,
    /// Read and write outages of `--detail` in format version 1, whose tally has no client groups
    /// to derive them from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outages: Option<[LogScaleHistogram; 2]>,
}

impl CheckpointedJobState for SweepCheckpointState {
    const KIND: &str = "rebound.sweep-state";
    const JOB: &str = "sweep";
    const VERSION: &str = "5";

    fn shard(&self) -> ShardSeeds {
        ShardSeeds {
            seeds: self.seeds.clone(),
            part_of: self.part_of.clone(),
            finished: self.finished.count(),
        }
    }

    fn check_same_job(&self, expected: &Self, file: &CheckpointFile) -> Result<(), Error> {
        let (overrides, hash) = self.scenario().respelled(expected.file_hash);
        let stored = CheckpointScenarioRef {
            overrides: &overrides,
            ..self.scenario()
        };

        let [theirs, ours] = [stored, expected.scenario()].map(|one| one.describe_overrides());
        let programs = [self, expected].map(|state| state.scenario().describe_programs());
        file.agree([
            ("scenario", &*self.scenario, &*expected.scenario),
            ("--set", &theirs, &ours),
            ("program", &programs[0], &programs[1]),
            ("scenario hash", &hash, &expected.scenario_hash),
            ("version", &self.version, &expected.version),
        ])?;

        for (flag, theirs, ours) in [
            ("--verify", self.verify, expected.verify),
            ("--detail", self.detail, expected.detail),
        ] {
            if theirs != ours {
                let with = if theirs { "with" } else { "without" };
                return Err(file.refusal(&format!("it was started {with} {flag}")));
            }
        }
        Ok(())
    }

    fn check_totals(&self, file: &CheckpointFile) -> Result<(), Error> {
        if !self.finished.in_order() || self.finished.count() != self.tally.verdicts().total() {
            return Err(file.refusal("its totals do not match its finished seeds"));
        }
        Ok(())
    }

    fn resume(&mut self, saved: Self, file: &CheckpointFile) -> Result<(), Error> {
        if let Some(span) = saved.finished.span()
            && (span.start < self.seeds.0.start || self.seeds.0.end < span.end)
        {
            file.check_seeds(&saved.seeds, &self.seeds)?;
        }
        (self.finished, self.tally) = (saved.finished, saved.tally);
        Ok(())
    }

    fn absorb(&mut self, shard: Self) -> Option<Self> {
        self.tally.merge(shard.tally);
        if let Some(ours) = &mut self.outages
            && let Some(theirs) = &shard.outages
        {
            for (ours, theirs) in ours.iter_mut().zip(theirs) {
                ours.merge(theirs);
            }
        }
        None
    }

    fn sum(mut shards: Vec<Self>, seeds: Seeds) -> Result<Self, Error> {
        // The first has absorbed all others.
        let mut sum = shards.remove(0);
        sum.finished.add(seeds.0.clone());
        (sum.seeds, sum.part_of) = (seeds, None);
        Ok(sum)
    }
}

impl SweepCheckpointState {
    /// Returns the state before the first seed.
    pub fn new(options: &SweepOptions) -> SweepCheckpointState {
        SweepCheckpointState {
            scenario: options.plan.name.clone(),
            scenario_path: options.plan.path.clone(),
            overrides: options.plan.override_texts(),
            scenario_hash: format!("{:032x}", options.plan.hash),
            file_hash: options.plan.file_hash,
            version: options.version.name.to_owned(),
            real_servers: RealServersReport::of(options.version, &options.plan),
            seeds: options.seeds.clone(),
            part_of: options.part_of.clone(),
            verify: options.verify,
            detail: options.detail,
            finished: SeedRangeSet::default(),
            tally: SweepTally::default(),
            outages: None,
        }
    }

    /// Returns the scenario that was swept.
    pub fn scenario(&self) -> CheckpointScenarioRef<'_> {
        CheckpointScenarioRef {
            name: &self.scenario,
            path: &self.scenario_path,
            overrides: &self.overrides,
            hash: &self.scenario_hash,
        }
    }

    /// Returns the report. Without `plan` it lacks `not_compared`.
    pub fn report(&self, model: &str, version: &Behaviour, plan: Option<&Plan>) -> SweepReport {
        let mut report = self.tally.report(SweepIdentity {
            scenario: &self.scenario,
            scenario_path: plan.map_or(&self.scenario_path, |plan| &plan.path),
            scenario_hash: self.scenario_hash.clone(),
            version: version.name,
            not_compared: plan.and_then(|plan| plan.not_compared(version)),
            seeds: self.seeds.0.clone(),
        });
        report.overrides.clone_from(&self.overrides);
        report.real_servers = self
            .real_servers
            .clone()
            .map(|servers| self.tally.with_crashes(servers));
        model.clone_into(&mut report.model);
        if let (Some(detail), Some([reads, writes])) = (&mut report.detail, &self.outages) {
            detail.read_outages_ns = reads.report();
            detail.write_outages_ns = writes.report();
        }
        report
    }
}
