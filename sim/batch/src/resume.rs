//! When the state of long work is written, so that it can go on later.

use std::path::Path;
use std::time::{Duration, Instant};

use crate::checkpoint::{self, CheckpointFile, Origin, State};
use crate::error::Error;
use crate::files::{self, FileError};

/// How often a state is written at most.
const SAVE_EVERY: Duration = Duration::from_secs(2);

/// A large state takes a while to write. It is written so seldom that at most this share of the
/// time, one part in 20, goes into it.
const SAVE_SHARE: u32 = 20;

/// Where a state is kept, if it is kept.
pub(crate) struct Store {
    kept: Option<CheckpointFile>,
    /// The origin of the runs that are added to the state.
    origin: Origin,
    /// What the state is of: `sweep` or `comparison`.
    what: &'static str,
    failure: Option<FileError>,
    /// When the state may be written next.
    due: Instant,
}

impl Store {
    /// For a state of a `what` at `path`, whose runs have this origin.
    ///
    /// # Errors
    /// If the file could never be written.
    pub fn open(path: Option<&Path>, what: &'static str, origin: Origin) -> Result<Store, Error> {
        path.map(files::probe).transpose()?;
        Ok(Store {
            kept: path.map(|path| CheckpointFile::to_resume(path, what)),
            origin,
            what,
            failure: None,
            due: Instant::now() + SAVE_EVERY,
        })
    }

    /// Whether there is a file.
    pub fn keeps(&self) -> bool {
        self.kept.is_some()
    }

    /// The state on disk and its file, if there is one.
    ///
    /// # Errors
    /// If the file holds something else, is damaged, or has another origin.
    pub fn read<T: State>(&self) -> Result<Option<(&CheckpointFile, T)>, Error> {
        // A device holds no state, whatever it gives to read.
        let Some(file) = self.kept.as_ref().filter(|file| file.path.is_file()) else {
            return Ok(None);
        };
        let (origin, state) = file.read()?;
        file.check_origin(&origin, &self.origin)?;
        Ok(Some((file, state)))
    }

    /// Whether it is time to write the state.
    pub(crate) fn is_due(&self) -> bool {
        self.keeps() && Instant::now() >= self.due
    }

    /// Writes the state. If that fails, the old file stays, and the work goes on; the first
    /// failure in a row is returned as a warning.
    pub(crate) fn save(&mut self, state: &impl State) -> Option<String> {
        let kept = self.kept.as_ref()?;
        let began = Instant::now();
        let failure = checkpoint::write(&kept.path, &self.origin, state).err();
        let warning = match (&failure, &self.failure) {
            (Some(failure), None) => Some(format!("{failure}; the {} goes on", self.what)),
            (Some(_), Some(_)) | (None, _) => None,
        };
        self.failure = failure;
        self.due = Instant::now() + SAVE_EVERY.max(began.elapsed() * SAVE_SHARE);
        warning
    }

    /// Whether the last state is on disk.
    ///
    /// # Errors
    /// If it is not: a message to end with.
    pub fn kept(self) -> Result<(), Error> {
        match self.failure {
            None => Ok(()),
            Some(failure) => Err(Error::Resume(format!(
                "{failure}; the report is complete, but the {} cannot be resumed from there",
                self.what
            ))),
        }
    }
}
