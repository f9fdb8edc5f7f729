//! The state of a sweep on disk, from which it can go on.

use rebound_sim::real::RealServersReport;
use rebound_sim::results::{Buckets, SweepTally};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::SweepOptions;
use crate::checkpoint::{CheckpointFile, Origin, State};
use crate::error::Error;
use crate::ranges::Ranges;
use crate::resume::Store;
use crate::seeds::Seeds;
use crate::stored::ScenarioRef;

/// What a sweep has done so far, and of what.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SavedSweep {
    scenario: String,
    /// The scenario's file, as the command line named it.
    pub scenario_path: String,
    pub scenario_hash: String,
    pub behaviour: String,
    /// The binaries that `behaviour` stands for, if the servers are real.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub real_servers: Option<RealServersReport>,
    pub seeds: Seeds,
    /// The whole range, if these seeds are one shard of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part_of: Option<Seeds>,
    pub verify: bool,
    pub detail: bool,
    /// Seeds that were run.
    pub finished: Ranges,
    /// Their sum.
    pub tally: SweepTally,
    /// Read and write outages of `--detail` in format version 1, whose tally has no client groups
    /// to derive them from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outages: Option<[Buckets; 2]>,
}

impl State for SavedSweep {
    const KIND: &str = "rebound.sweep-state";
    const JOB: &str = "sweep";

    fn migrate(fields: &mut Map<String, Value>) {
        let tally = fields.get_mut("tally");
        let detail = tally.and_then(|tally| tally.get_mut("detail")?.as_object_mut());
        let outages = detail.map(|detail| {
            detail.insert("apart".to_owned(), json!({}));
            ["read_outages", "write_outages"].map(|field| detail.remove(field))
        });
        fields.extend([
            ("scenario_path".to_owned(), json!("")),
            ("verify".to_owned(), json!(false)),
            ("detail".to_owned(), json!(outages.is_some())),
            ("outages".to_owned(), json!(outages)),
        ]);
    }
}

impl SavedSweep {
    /// A sweep that has not begun.
    fn new(options: &SweepOptions) -> SavedSweep {
        SavedSweep {
            scenario: options.plan.name.clone(),
            scenario_path: options.plan.path.clone(),
            scenario_hash: format!("{:032x}", options.plan.hash),
            behaviour: options.behaviour.name.to_owned(),
            real_servers: RealServersReport::of(options.behaviour, &options.plan),
            seeds: options.seeds.clone(),
            part_of: options.part_of.clone(),
            verify: options.verify,
            detail: options.detail,
            finished: Ranges::default(),
            tally: SweepTally::default(),
            outages: None,
        }
    }

    /// Returns the scenario that was swept.
    pub fn scenario(&self) -> ScenarioRef<'_> {
        ScenarioRef {
            name: &self.scenario,
            path: &self.scenario_path,
            hash: &self.scenario_hash,
        }
    }

    /// Reads the state that is kept, if there is one, and makes sure that it is of the sweep that
    /// `self` is of. A sweep may go on to more seeds than it was begun with.
    fn resumed(self, store: &Store) -> Result<SavedSweep, Error> {
        let Some((kept, saved)) = store.read::<SavedSweep>()? else {
            return Ok(self);
        };
        saved.is_alike(&self, kept)?;
        let within = saved
            .finished
            .span()
            .is_none_or(|span| self.seeds.0.start <= span.start && span.end <= self.seeds.0.end);
        if !within {
            let (theirs, ours) = (saved.seeds.to_string(), self.seeds.to_string());
            kept.agree([("seeds", &*theirs, &*ours)])?;
        }
        Ok(SavedSweep {
            finished: saved.finished,
            tally: saved.tally,
            ..self
        })
    }

    /// Makes sure that this is of the same runs as `other`, but for their seeds, and adds up.
    ///
    /// # Errors
    /// What differs.
    pub fn is_alike(&self, other: &SavedSweep, kept: &CheckpointFile) -> Result<(), Error> {
        kept.agree([
            ("scenario", &*self.scenario, &*other.scenario),
            ("scenario hash", &self.scenario_hash, &other.scenario_hash),
            ("behaviour", &self.behaviour, &other.behaviour),
        ])?;
        kept.check_flags([
            ("--verify", self.verify, other.verify),
            ("--detail", self.detail, other.detail),
        ])?;
        self.check_sums(kept)
    }

    /// Checks that the tally counts as many runs as there are finished seeds.
    ///
    /// # Errors
    /// If it does not.
    pub(crate) fn check_sums(&self, kept: &CheckpointFile) -> Result<(), Error> {
        if !self.finished.in_order() || self.finished.count() != self.tally.verdicts().total() {
            return Err(kept.refusal("its seeds and its sums do not agree"));
        }
        Ok(())
    }
}

/// A state and the file where it is kept, if it is kept.
pub(crate) struct Keeper {
    /// The state.
    pub state: SavedSweep,
    store: Store,
}

impl Keeper {
    /// Begins a sweep, or goes on with what its file holds.
    ///
    /// # Errors
    /// If the file is of another sweep, or could never be written.
    pub fn open(options: &SweepOptions) -> Result<Keeper, Error> {
        let store = Store::open(
            options.resume.as_deref(),
            SavedSweep::JOB,
            Origin::current(),
        )?;
        let state = SavedSweep::new(options).resumed(&store)?;
        Ok(Keeper { state, store })
    }

    /// Whether it is time to write the state.
    pub(crate) fn is_due(&self) -> bool {
        self.store.is_due()
    }

    /// Writes the state; see [`Store::save`].
    pub(crate) fn save(&mut self) -> Option<String> {
        self.store.save(&self.state)
    }

    /// Whether the last state is on disk.
    ///
    /// # Errors
    /// If it is not: a message to end with.
    pub fn kept(self) -> Result<(), Error> {
        self.store.kept()
    }
}
