//! The format of `regressions.json`, which pins seeds and the results expected of them.

use std::path::Path;

use rebound_engine::Schedule;
use rebound_sim::results::{
    CheckId, MODEL, RegressionSeed, RegressionSeedFile, RunReport, Verdict,
};
use rebound_sim::scenario::quoted;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::error::Error;
use crate::files;

/// The file of regression seeds, `regressions.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Regressions")]
#[non_exhaustive]
pub struct RegressionFile {
    /// Always `rebound.regressions/1`.
    schema: String,
    /// The entries.
    regressions: Vec<RegressionEntry>,
}

/// A pinned run, with the data that reproduces its findings under a later model version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Regression")]
pub(crate) struct RegressionEntry {
    /// The scenario's path, relative to the regression file.
    pub scenario: String,
    /// The behaviour that nodes follow.
    pub behaviour: String,
    /// The seed, as a decimal string.
    pub seed: String,
    /// The expected verdict.
    verdict: Verdict,
    /// The checks that have a finding, in alphabetical order.
    findings: Vec<CheckId>,
    /// Hash of the trace, 32 hexadecimal digits. It may be empty until `check --bless` fills it in.
    trace_hash: String,
    /// The reason for keeping the entry.
    note: String,
    /// The model version of the trace hash. Releases with model version 1 did not write it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    model: Option<String>,
    /// The random choices that the findings depend on; every other choice has its default. `check`
    /// replays them if the seed no longer gives the findings. `check --bless` writes them for every
    /// flagged entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<Schedule>,
}

impl RegressionFile {
    /// Reads the entries of the file at `path`. A missing file has none.
    pub(crate) fn read(path: &Path) -> Result<Vec<RegressionEntry>, Error> {
        if !path.exists() {
            return Ok(Vec::new());
        }
        files::reject_special(path)?;
        let file: RegressionFile = files::read_json(path, "a file of regression seeds")?;
        if file.schema != RegressionSeedFile::SCHEMA {
            return Err(Error::Input(format!(
                "{} has schema {}: expected \"{}\"",
                path.display(),
                quoted(&file.schema),
                RegressionSeedFile::SCHEMA
            )));
        }
        Ok(file.regressions)
    }

    /// Replaces the file at `path` atomically.
    pub(crate) fn write(path: &Path, regressions: Vec<RegressionEntry>) -> Result<(), Error> {
        let file = RegressionFile {
            schema: RegressionSeedFile::SCHEMA.to_owned(),
            regressions,
        };
        Ok(files::write_json(path, &file)?)
    }
}

impl RegressionEntry {
    /// Returns the run and its expected result.
    pub fn regression(&self) -> RegressionSeed {
        RegressionSeed {
            scenario: self.scenario.clone(),
            behaviour: self.behaviour.clone(),
            seed: self.seed.clone(),
            verdict: self.verdict,
            findings: self.findings.clone(),
            trace_hash: self.trace_hash.clone(),
            note: self.note.clone(),
        }
    }

    /// Returns the model version of the trace hash, if there is a hash and it is from another one.
    pub(crate) fn other_model_error(&self) -> Option<&str> {
        let model = self.model.as_deref().unwrap_or("1");
        (model != MODEL && !self.trace_hash.is_empty()).then_some(model)
    }

    /// Returns the entry that expects the result of `run`, with the schedule unchanged.
    pub fn blessed(&self, run: &RunReport) -> RegressionEntry {
        let blessed = self.regression().blessed(run);
        RegressionEntry {
            verdict: blessed.verdict,
            findings: blessed.findings,
            trace_hash: blessed.trace_hash,
            model: Some(run.model.clone()),
            ..self.clone()
        }
    }
}
