//! Checkpoint files for `--resume`, `merge` and `report`, in every released format version.

mod checksum;
mod origin;

use std::path::{Path, PathBuf};

use rebound_sim::scenario::{cut, phrase};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::error::Error;
use crate::files::{self, FileError};
pub(crate) use origin::Origin;

/// The format version that is written.
const VERSION: &str = "5";

/// The most characters of a file's text that a message repeats.
const MAX_QUOTED: usize = 160;

/// The content of one kind of checkpoint.
pub(crate) trait State: Serialize + DeserializeOwned {
    /// The `schema` field without its version.
    const KIND: &str;
    /// The kind of job, for messages.
    const JOB: &str;

    /// Rewrites the fields of format version 1 into the current layout.
    fn migrate(fields: &mut Map<String, Value>);
}

/// A checkpoint as it is written.
#[derive(Serialize)]
struct Envelope<'a, T> {
    schema: String,
    origin: &'a Origin,
    checksum: String,
    content: &'a T,
}

/// The fields of a checkpoint that can be read before its version is known.
#[derive(Deserialize)]
pub(crate) struct Header {
    schema: String,
    origin: Option<Origin>,
    #[serde(default)]
    checksum: String,
}

impl Header {
    /// Returns the schema without its version.
    pub fn kind(&self) -> &str {
        self.schema.split('/').next().unwrap_or_default()
    }
}

#[derive(Deserialize)]
struct Body<T> {
    content: T,
}

/// Writes a checkpoint atomically.
///
/// # Errors
/// A message that names the file.
pub(crate) fn write<T: State>(path: &Path, origin: &Origin, content: &T) -> Result<(), FileError> {
    let envelope = Envelope {
        schema: format!("{}/{VERSION}", T::KIND),
        origin,
        checksum: checksum::of_value(Some(origin), content),
        content,
    };
    files::write_json(path, &envelope)
}

/// The path of a checkpoint, with the context that error messages about it need.
pub(crate) struct CheckpointFile {
    /// The file.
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
    pub(crate) fn to_report(path: &Path) -> CheckpointFile {
        CheckpointFile {
            purpose: "report",
            ..CheckpointFile::to_merge(path, path)
        }
    }

    /// Reads the file, whichever release or model version wrote it.
    ///
    /// # Errors
    /// If the file holds something else or is damaged.
    pub fn read<T: State>(&self) -> Result<(Origin, T), Error> {
        let expected = format!("the state of a {}", T::JOB);
        let header: Header = files::read_json(&self.path, &expected)?;
        let version = header.schema.strip_prefix(T::KIND);
        let version = version.and_then(|rest| rest.strip_prefix('/'));
        let origin = match (version, &header.origin) {
            (Some(VERSION), Some(origin)) => origin.clone(),
            (Some(VERSION), None) => return Err(self.refusal("it has no field \"origin\"")),
            (Some("4"), _) => Origin::of_release("5b112ed"),
            (Some("1"), _) => {
                let content = self.read_version_1(&expected)?;
                return Ok((Origin::of_release("d236899"), content));
            }
            (_, _) => {
                let ours = format!("not {}/{VERSION}, /4 or /1", T::KIND);
                return Err(self.mismatch("schema", &header.schema, &ours));
            }
        };
        let Body { content } = files::read_json(&self.path, &expected)?;
        let covered = (version == Some(VERSION)).then_some(&origin);
        if checksum::of_value(covered, &content) != header.checksum
            && checksum::of_text(covered, &files::read_text(&self.path)?) != Some(header.checksum)
        {
            return Err(self.refusal(
                "it was damaged or changed: its checksum is not that of its content; remove it to \
                 begin again",
            ));
        }
        Ok((origin, content))
    }

    /// Version 1 has no envelope and no checksum.
    fn read_version_1<T: State>(&self, expected: &str) -> Result<T, Error> {
        let mut fields: Map<String, Value> = files::read_json(&self.path, expected)?;
        for obsolete in ["schema", "model", "wall_ns", "witness"] {
            fields.remove(obsolete);
        }
        T::migrate(&mut fields);
        serde_json::from_value(fields.into()).map_err(|error| {
            self.refusal(&format!("it is damaged: {}", phrase(&error.to_string())))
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
    pub(crate) fn check_origin(&self, theirs: &Origin, ours: &Origin) -> Result<(), Error> {
        if theirs == ours {
            return Ok(());
        }
        Err(self.refusal(&format!(
            "it is of {}, {} is of {}, and one result cannot mix the two; `rebound report` still \
             shows the seeds that it finished",
            cut(&theirs.to_string(), MAX_QUOTED),
            self.against,
            cut(&ours.to_string(), MAX_QUOTED),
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
                let ours = format!("{} is of {name} {ours}", self.against);
                return Err(self.mismatch(name, theirs, &ours));
            }
        }
        Ok(())
    }

    /// Compares `(flag, the file's setting, the expected setting)` triples.
    ///
    /// # Errors
    /// The first that differs.
    pub(crate) fn check_flags(&self, flags: [(&str, bool, bool); 2]) -> Result<(), Error> {
        match flags.into_iter().find(|(_, theirs, ours)| theirs != ours) {
            None => Ok(()),
            Some((flag, theirs, _)) => {
                let with = if theirs { "with" } else { "without" };
                Err(self.refusal(&format!("it was begun {with} {flag}")))
            }
        }
    }

    fn mismatch(&self, name: &str, theirs: &str, ours: &str) -> Error {
        let theirs = cut(theirs, MAX_QUOTED);
        self.refusal(&format!("it is of {name} {theirs}, {ours}"))
    }
}
