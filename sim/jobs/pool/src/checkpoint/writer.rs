//! Resumption of a job from its checkpoint, and periodic saving.

use std::path::Path;
use std::time::{Duration, Instant};

use super::file::{self, CheckpointFile, CheckpointedJobState};
use super::origin::CheckpointBuildInfo;
use crate::error::Error;
use crate::files::{self, FileError, FileLock};
use crate::observer::ProgressListener;

/// The shortest interval between two writes.
const SAVE_INTERVAL: Duration = Duration::from_secs(2);

/// The interval is at least this multiple of the time that the last write took, so that even a
/// large checkpoint costs at most 5% of the job's time.
const SAVE_COST_FACTOR: u32 = 20;

/// The state of a running job, and its checkpoint file if it has one.
pub struct Checkpointer<T> {
    pub state: T,
    file: Option<CheckpointFile>,
    _writer_lock: Option<FileLock>,
    /// The error of the latest write, if it failed.
    failure: Option<FileError>,
    next_save: Instant,
}

impl<T: CheckpointedJobState> Checkpointer<T> {
    /// Starts from the empty `state`, and adds the results in the file at `path` if it exists.
    ///
    /// # Errors
    /// If the file belongs to another job, is damaged, has another writer, or could never be written.
    pub fn open(path: Option<&Path>, mut state: T) -> Result<Self, Error> {
        let mut writer_lock = None;
        if let Some(path) = path {
            files::probe(path)?;
            writer_lock = files::lock_as_only_writer(path)?;
        }

        let file = path.map(|path| CheckpointFile::to_resume(path, T::JOB));
        // A device such as /dev/null holds no checkpoint, whatever can be read from it.
        if let Some(file) = file.as_ref().filter(|file| file.path.is_file()) {
            if files::is_written_in_place(&file.path) {
                let why = "it is open as a descriptor, but each save must replace it";
                return Err(file.refusal(why));
            }
            let saved = file.read_matching(&CheckpointBuildInfo::current(), &state)?;
            state.resume(saved, file)?;
        }
        Ok(Checkpointer {
            state,
            file,
            _writer_lock: writer_lock,
            failure: None,
            next_save: Instant::now() + SAVE_INTERVAL,
        })
    }

    pub fn save_if_due<P>(&mut self, observer: &mut impl ProgressListener<P>) {
        if self.file.is_some() && Instant::now() >= self.next_save {
            self.save(observer);
        }
    }

    /// Writes the checkpoint. If that fails, the old file stays and the job continues, with one
    /// warning for each series of failures.
    pub fn save<P>(&mut self, observer: &mut impl ProgressListener<P>) {
        let Some(file) = &self.file else { return };
        let began = Instant::now();
        let failure = file::write(&file.path, &CheckpointBuildInfo::current(), &self.state).err();
        self.next_save = Instant::now() + SAVE_INTERVAL.max(began.elapsed() * SAVE_COST_FACTOR);
        if let Some(failure) = &failure
            && self.failure.is_none()
        {
            observer.warn(&format!("{failure}; the {} continues", T::JOB));
        }
        self.failure = failure;
    }

    /// Checks that the latest write succeeded.
    ///
    /// # Errors
    /// If it failed.
    pub fn finish(&self) -> Result<(), Error> {
        self.failure.as_ref().map_or(Ok(()), |failure| {
            Err(Error::Resume(format!(
                "{failure}; the report is complete, but the {} cannot be resumed from that file",
                T::JOB
            )))
        })
    }
}
