//! The callbacks through which a batch job reports progress and warnings, and can be cancelled.

use std::ops::ControlFlow;

use crate::error::Error;

/// The user's request to stop, for a job that has no progress to report. Any thread can ask for it.
#[derive(Copy, Clone, Debug)]
pub struct Interruption(pub fn() -> bool);

impl Interruption {
    /// Lets the job run to its end.
    pub const NEVER: Interruption = Interruption(|| false);

    pub fn is_requested(self) -> bool {
        self.0()
    }

    /// Call this before a run.
    ///
    /// # Errors
    /// [`Error::Stopped`], if the job must stop.
    pub fn check(self) -> Result<(), Error> {
        if self.is_requested() {
            return Err(Error::Stopped);
        }
        Ok(())
    }
}

/// Returns the result of a stage of a job, or `None` if it was stopped.
///
/// # Errors
/// Any other error of the stage.
pub fn unless_stopped<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    match result {
        Err(Error::Stopped) => Ok(None),
        result => result.map(Some),
    }
}

/// A receiver of progress reports and warnings, called on the thread that started the job. `()`
/// ignores both.
pub trait ProgressListener<P> {
    /// Reports progress before the first run and then several times a second. Returning `Break`
    /// stops the job after the runs in progress. Finished runs still count, and the checkpoint is
    /// saved.
    fn progress(&mut self, progress: &P) -> ControlFlow<()>;

    /// Reports a non-fatal problem, such as a checkpoint that cannot be written.
    fn warn(&mut self, message: &str);
}

impl<P> ProgressListener<P> for () {
    fn progress(&mut self, _: &P) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn warn(&mut self, _: &str) {}
}
