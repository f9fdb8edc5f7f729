//! The runner of failover trials, with its checkpoint. `rebound-trial` decides what a run means.

use std::collections::BTreeMap;
use std::path::Path;

use rebound_trial::measure::{MeasuredTrial, Trial};
use rebound_trial::observation::{TrialObserver, TrialRun};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::checkpoint::{CheckpointFile, CheckpointedJobState, Checkpointer, ShardSeeds};
use crate::pool::{Pool, ResultOrder};
use crate::run_spec::RunSpec;
use crate::{Error, ProgressListener, Seeds};

/// Executes one run of a trial. A program runs once, because its explanation replays the trace.
pub fn observe(case: &RunSpec) -> Result<TrialRun, Error> {
    let case = case.recorded()?;
    let mut observer = TrialObserver::new(&case.plan);
    let report = case.run(&mut observer)?;
    observer.finish(report, |first, sink| case.compare(first, &case.run(sink)?))
}

/// Measures a trial with modelled clients.
pub fn measure(trial: &Trial, seed: u64) -> Result<MeasuredTrial, Error> {
    trial.measure(|plan| observe(&RunSpec::new(plan, trial.version, seed)))
}

/// Like [`measure`], without the phases of outages, which take a second run at twice the cost of the
/// first. The client's part of an outage is then the only unknown figure.
pub fn measure_unexplained(trial: &Trial, seed: u64) -> Result<MeasuredTrial, Error> {
    let mut measured = trial.measure(|plan| {
        let mut observer = TrialObserver::new(&plan);
        let report = RunSpec::new(plan, trial.version, seed).run(&mut observer)?;
        Ok::<_, Error>(observer.finish_unexplained(report))
    })?;
    measured.figures.client_outage_ns = None;
    Ok(measured)
}

/// The part of a command's report that precedes its trials.
pub trait TrialOutline: Serialize + DeserializeOwned {
    /// The stored result of one trial.
    type Row: Serialize + DeserializeOwned + Send;

    /// The `schema` of its checkpoints, without the version.
    const KIND: &str;
    /// The names of the job and of its trials, for messages.
    const JOB: &str;
    const PARTS: &str;

    fn has_failed(row: &Self::Row) -> bool;

    /// Returns how many of a checkpoint's first rows still hold. The others are run again.
    fn reuse(&mut self, rows: &[Self::Row]) -> usize {
        rows.len()
    }

    /// Notes that a checkpoint's rows are run again, because another release judged them.
    fn note_other_judge(&mut self) {}

    /// Returns the reason why the rows of several shards are not those of one job, with the remedy.
    fn conflict(&self, _rows: &[Self::Row]) -> Option<String> {
        None
    }

    /// Returns false for rows that this job cannot have written.
    fn accepts(&self, _rows: &[Self::Row]) -> bool {
        true
    }
}

/// A list of trials with the results of the first ones, as a checkpoint stores them.
#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
pub struct TrialBatch<O: TrialOutline> {
    pub outline: O,
    /// The inputs that decide the trials, by their names in messages.
    pub inputs: BTreeMap<String, String>,
    /// The indices of all trials, and of those that this shard runs.
    pub all: Seeds,
    pub own: Seeds,
    /// The `JUDGE_VERSION` of the results. Releases up to `c058098` did not store it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub judge: Option<u32>,
    /// The results of the first trials of `own`.
    pub trials: Vec<O::Row>,
}

/// The progress of a [`TrialBatch`].
#[derive(Copy, Clone)]
pub struct TrialProgress {
    pub done: u64,
    pub failed: u64,
    pub total: u64,
}

impl<O: TrialOutline> TrialBatch<O> {
    pub fn progress(&self) -> TrialProgress {
        TrialProgress {
            done: self.trials.len() as u64,
            failed: self.trials.iter().filter(|row| O::has_failed(row)).count() as u64,
            total: self.own.count(),
        }
    }

    /// Runs the trials that the checkpoint at `resume` lacks, in order, while `may_start` their index.
    /// Also returns any error that has ended the batch, or kept its checkpoint from being saved.
    ///
    /// # Errors
    /// If the checkpoint is for another job.
    pub fn run(
        self,
        threads: usize,
        resume: Option<&Path>,
        may_start: impl Fn(&usize) -> bool + Send,
        work: impl Fn(usize) -> Result<O::Row, Error> + Sync,
        listener: &mut impl ProgressListener<TrialProgress>,
    ) -> Result<(Self, Result<(), Error>), Error> {
        let mut checkpoint = Checkpointer::open(resume, self)?;
        let own = checkpoint.state.own.0.clone().map(|index| index as usize);
        let jobs = own
            .skip(checkpoint.state.trials.len())
            .take_while(may_start);
        let collect = |rows| {
            checkpoint.state.trials.extend(rows);
            checkpoint.save_if_due(listener);
            listener.progress(&checkpoint.state.progress())
        };

        let pool = Pool::new(threads, ResultOrder::OfJobs);
        let ran = pool.run(jobs, || (), |(), index, _| work(index).into(), collect);
        checkpoint.save(listener);
        let ended = ran.and(checkpoint.finish());
        Ok((checkpoint.state, ended))
    }
}

impl<O: TrialOutline> CheckpointedJobState for TrialBatch<O> {
    const KIND: &'static str = O::KIND;
    const JOB: &'static str = O::JOB;
    const PARTS: &'static str = O::PARTS;
    const VERSION: &'static str = "1";

    fn shard(&self) -> ShardSeeds {
        ShardSeeds {
            seeds: self.own.clone(),
            part_of: Some(self.all.clone()),
            finished: self.trials.len() as u64,
        }
    }

    fn check_same_job(&self, expected: &Self, file: &CheckpointFile) -> Result<(), Error> {
        // No result of another judge is reused, and its release may have named the inputs differently.
        if self.judge != expected.judge {
            return Ok(());
        }

        let stored = |name| self.inputs.get(name).map_or("", String::as_str);
        let inputs = expected.inputs.iter();
        file.agree(inputs.map(|(name, value)| (&**name, stored(name), &**value)))
    }

    fn check_totals(&self, file: &CheckpointFile) -> Result<(), Error> {
        if !self.outline.accepts(&self.trials) {
            return Err(file.refusal("its findings do not match their scenarios"));
        }
        if self.trials.len() as u64 > self.own.count() {
            return Err(file.refusal("it has more results than runs"));
        }
        Ok(())
    }

    fn resume(&mut self, saved: Self, file: &CheckpointFile) -> Result<(), Error> {
        // Another release may have had another number of trials for the same job.
        if saved.judge != self.judge {
            if !saved.trials.is_empty() {
                self.outline.note_other_judge();
            }
            return Ok(());
        }
        file.agree([(O::PARTS, &*saved.own.to_string(), &*self.own.to_string())])?;

        self.trials = saved.trials;
        self.trials.truncate(self.outline.reuse(&self.trials));
        Ok(())
    }

    fn sum(mut shards: Vec<Self>, seeds: Seeds) -> Result<Self, Error> {
        if shards.iter().any(|shard| shard.judge != shards[0].judge) {
            let why = "different releases judged the shards; run every shard with the same release";
            return Err(Error::Input(format!("cannot merge: {why}")));
        }

        shards.sort_by_key(|shard| shard.own.0.start);
        let trials: Vec<O::Row> = shards
            .iter_mut()
            .flat_map(|shard| shard.trials.drain(..))
            .collect();
        if let Some(why) = shards[0].outline.conflict(&trials) {
            return Err(Error::Input(format!("cannot merge: {why}")));
        }
        Ok(TrialBatch {
            own: seeds,
            trials,
            ..shards.swap_remove(0)
        })
    }
}
