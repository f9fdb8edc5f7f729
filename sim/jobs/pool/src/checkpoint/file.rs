//! The checkpoint file format.

use std::path::{Path, PathBuf};

use rebound_sim::scenario::{reword_serde_error, truncate};
use rebound_stored::checksum;
use rebound_stored::migrations::checkpoint::{DamagedCheckpoint, migrate};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::architecture;
use super::origin::CheckpointBuildInfo;
use crate::error::Error;
use crate::files::{self, FileError};
use crate::seeds::Seeds;

/// The most characters of a file's text that a message repeats.
const MAX_QUOTED: usize = 160;

/// The state of one kind of job, as its checkpoints store it.
pub trait CheckpointedJobState: Serialize + DeserializeOwned {
    /// The `schema` field without its version.
    const KIND: &str;
    /// The kind of job, for messages.
    const JOB: &str;
    /// The name of the job's numbered parts, for messages.
    const PARTS: &str = "seeds";
    /// The format version that is written.
    const VERSION: &str;

    /// Returns the seeds of the job, and how many are finished.
    fn shard(&self) -> ShardSeeds;

    /// Checks that this state, read from `file`, differs from `expected` only in seeds and results.
    fn check_same_job(&self, expected: &Self, file: &CheckpointFile) -> Result<(), Error>;

    /// Checks that the results agree with the finished seeds.
    fn check_totals(&self, file: &CheckpointFile) -> Result<(), Error>;

    /// Takes over the results of `saved`, an earlier state of the same job. The job may have more
    /// seeds than it had then.
    fn resume(&mut self, saved: Self, file: &CheckpointFile) -> Result<(), Error>;

    /// Adds the results of a shard of the same job at once, if their order does not matter.
    /// Otherwise it returns the shard, to be held for [`Self::sum`].
    fn absorb(&mut self, shard: Self) -> Option<Self> {
        Some(shard)
    }

    /// Sums at least one finished shard. The shards come in any order, and with those that they have
    /// absorbed they cover `seeds`.
    fn sum(shards: Vec<Self>, seeds: Seeds) -> Result<Self, Error>;
}

/// The seeds of a job, which may be one shard of a larger one.
pub struct ShardSeeds {
    /// The seeds that the job was asked to run.
    pub seeds: Seeds,
    /// The whole range, if it was split.
    pub part_of: Option<Seeds>,
    /// The number of seeds that are completely finished.
    pub finished: u64,
}

/// A checkpoint that has been read and validated.
pub struct Checkpoint<T> {
    /// The file that error messages name. For merged checkpoints it is the first.
    pub file: CheckpointFile,
    pub origin: CheckpointBuildInfo,
    pub state: T,
}

impl<T: CheckpointedJobState> Checkpoint<T> {
    /// Writes the checkpoint to `path`, with its origin unchanged.
    pub fn write(&self, path: &Path) -> Result<(), FileError> {
        write(path, &self.origin, &self.state)
    }
}

/// A checkpoint as it is written.
#[derive(Serialize)]
struct CheckpointEnvelope<'a, T> {
    schema: String,
    origin: &'a CheckpointBuildInfo,
    checksum: String,
    content: &'a T,
}

/// The fields of a checkpoint that can be read before its version is known.
#[derive(Deserialize)]
pub struct CheckpointHeader {
    schema: String,
    origin: Option<CheckpointBuildInfo>,
    #[serde(default)]
    checksum: String,
}

impl CheckpointHeader {
    /// Returns the schema without its version.
    pub fn kind(&self) -> &str {
        self.schema.split('/').next().unwrap_or_default()
    }
}

#[derive(Deserialize)]
struct CheckpointBody<T> {
    content: T,
}

/// Writes a checkpoint atomically.
///
/// # Errors
/// A message that names the file.
pub(super) fn write<T: CheckpointedJobState>(
    path: &Path,
    origin: &CheckpointBuildInfo,
    content: &T,
) -> Result<(), FileError> {
    let envelope = CheckpointEnvelope {
        schema: format!("{}/{}", T::KIND, T::VERSION),
        origin,
        checksum: checksum::of_value(origin, content),
        content,
    };
    files::write_json(path, &envelope)
}

/// The path of a checkpoint, with the context that error messages about it need.
pub struct CheckpointFile {
    pub path: PathBuf,
    /// The operation that error messages name, such as `merge`.
    purpose: &'static str,
    /// The job or file that the checkpoint must match, such as `this sweep`.
    against: String,
}

impl CheckpointFile {
    /// A checkpoint from which a `job` continues.
    pub(crate) fn to_resume(path: &Path, job: &str) -> CheckpointFile {
        CheckpointFile {
            path: path.to_owned(),
            purpose: "resume from",
            against: format!("this {job}"),
        }
    }

    /// A checkpoint to merge with the one at `first`.
    pub(crate) fn to_merge(path: &Path, first: &Path) -> CheckpointFile {
        CheckpointFile {
            path: path.to_owned(),
            purpose: "merge",
            against: first.display().to_string(),
        }
    }

    /// A checkpoint whose finished seeds are to be reported.
    pub fn to_report(path: &Path) -> CheckpointFile {
        CheckpointFile {
            purpose: "report",
            ..CheckpointFile::to_merge(path, path)
        }
    }

    /// Reads and validates the file, whichever release or model version wrote it.
    ///
    /// # Errors
    /// If the file holds something else or is damaged.
    pub fn load<T: CheckpointedJobState>(self) -> Result<Checkpoint<T>, Error> {
        let (origin, state) = self.read::<T>()?;
        state.check_totals(&self)?;
        Ok(Checkpoint {
            file: self,
            origin,
            state,
        })
    }

    /// Reads a state whose results can be added to `job`, which has results from `origin`.
    ///
    /// # Errors
    /// If the file is damaged, or belongs to another origin or job.
    pub(super) fn read_matching<T: CheckpointedJobState>(
        &self,
        origin: &CheckpointBuildInfo,
        job: &T,
    ) -> Result<T, Error> {
        let (theirs, state) = self.read::<T>()?;
        self.check_origin(&theirs, origin)?;
        state.check_same_job(job, self)?;
        state.check_totals(self)?;
        Ok(state)
    }

    /// Reads the job's state and the build that wrote it, and verifies the checksum.
    fn read<T: CheckpointedJobState>(&self) -> Result<(CheckpointBuildInfo, T), Error> {
        let expected = format!("the checkpoint of a {}", T::JOB);
        files::reject_special(&self.path)?;
        let text = files::read_json_text(&self.path)?;
        let header: CheckpointHeader = files::parse_json(&text, &self.path, &expected)?;

        if header.kind() == T::KIND {
            let model = header.origin.as_ref().map(|origin| origin.model.as_str());
            let migrated = migrate(&header.schema, model, &text);
            if let Some(migrated) = migrated.map_err(|why| self.refusal(&why.to_string()))? {
                let origin = self.deserialize(&migrated.origin)?;
                return Ok((origin, self.deserialize(&migrated.content)?));
            }
        }

        let schema = format!("{}/{}", T::KIND, T::VERSION);
        if header.schema != schema {
            return Err(self.mismatch_error("schema", &header.schema, &format!("not {schema}")));
        }
        let Some(origin) = header.origin else {
            return Err(self.refusal("it has no field \"origin\""));
        };

        let CheckpointBody { content } = files::parse_json(&text, &self.path, &expected)?;
        // The type may have gained a field since the file was written, so the text is tried too.
        if checksum::of_value(&origin, &content) != header.checksum
            && checksum::of_text(Some(&origin), &text) != Some(header.checksum)
        {
            return Err(self.refusal(&DamagedCheckpoint::Checksum.to_string()));
        }
        Ok((origin, content))
    }

    /// Gives a part of a migrated checkpoint its type.
    fn deserialize<T: DeserializeOwned>(&self, part: &Value) -> Result<T, Error> {
        files::deserialize(&part.to_string()).map_err(|error| {
            let why = reword_serde_error(&error.to_string());
            self.refusal(&format!("it is damaged: {why}"))
        })
    }

    /// Returns the error that says why the file cannot serve its purpose.
    pub fn refusal(&self, why: &str) -> Error {
        let path = self.path.display();
        Error::Resume(format!("cannot {} {path}: {why}", self.purpose))
    }

    /// Checks that the file's results, which are from `theirs`, may be added to results from `ours`.
    ///
    /// # Errors
    /// If the origins differ.
    fn check_origin(
        &self,
        theirs: &CheckpointBuildInfo,
        ours: &CheckpointBuildInfo,
    ) -> Result<(), Error> {
        if theirs == ours {
            return Ok(());
        }
        Err(self.refusal(&format!(
            "it is from {}, but {} is from {}, and one result cannot mix the two; `rebound \
             report` still shows the seeds that it finished",
            truncate(&theirs.to_string(), MAX_QUOTED),
            self.against,
            truncate(&ours.to_string(), MAX_QUOTED),
        )))
    }

    /// Compares `(name, the file's value, the expected value)` triples.
    ///
    /// # Errors
    /// The first that differs.
    pub fn agree<'a>(
        &self,
        pairs: impl IntoIterator<Item = (&'a str, &'a str, &'a str)>,
    ) -> Result<(), Error> {
        for (name, theirs, ours) in pairs {
            if theirs != ours {
                self.check_architecture(theirs, ours)?;
                let ours = format!("but {} is for {name} {ours}", self.against);
                return Err(self.mismatch_error(name, theirs, &ours));
            }
        }
        Ok(())
    }

    fn check_architecture(&self, theirs: &str, ours: &str) -> Result<(), Error> {
        match [theirs, ours].map(architecture::of_input) {
            [Some(theirs), Some(ours)] if theirs != ours => Err(self.refusal(&format!(
                "it is from {theirs}, but {} is from {ours}, where a seed gives real processes \
                 another run: run all seeds on one architecture",
                self.against
            ))),
            _ => Ok(()),
        }
    }

    /// Checks that the file's `seeds` equal the `expected` ones.
    ///
    /// # Errors
    /// If they differ.
    pub fn check_seeds(&self, seeds: &Seeds, expected: &Seeds) -> Result<(), Error> {
        self.agree([("seeds", &*seeds.to_string(), &*expected.to_string())])
    }

    fn mismatch_error(&self, name: &str, theirs: &str, ours: &str) -> Error {
        let theirs = truncate(theirs, MAX_QUOTED);
        self.refusal(&format!("it is for {name} {theirs}, {ours}"))
    }
}
