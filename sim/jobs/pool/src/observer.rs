//! The callback through which a batch job reports progress and warnings, and can be cancelled.

use std::ops::ControlFlow;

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
