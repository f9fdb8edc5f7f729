//! A pool of threads that share a queue of jobs.
//!
//! Workers take jobs in order, one at a time. Each worker has its own state, such as a simulated
//! world. Results go to a closure on the thread that called [`Pool::run`]. When a job fails,
//! no new job starts and those in progress finish. Because jobs start in order, the returned error,
//! that of the first failing job, is the same for any number of threads.
//!
//! ```
//! use rebound_pool::Error;
//! use rebound_pool::pool::{Pool, ResultOrder};
//!
//! let squares = Pool::new(2, ResultOrder::OfJobs).map(1..=4, |n| Ok(n * n))?;
//! assert_eq!(squares, [1, 4, 9, 16]);
//! # Ok::<(), Error>(())
//! ```

use std::collections::VecDeque;
use std::iter::Enumerate;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::error::Error;
use crate::panics::{Panic, catch_panic};

/// The longest interval between two calls of the collector.
const TICK: Duration = Duration::from_millis(100);

/// Returns the number of threads that the machine can run at once.
pub fn available_threads() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// The order in which results reach the collector.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ResultOrder {
    /// In the order of jobs, up to the first that failed. Early results are buffered.
    OfJobs,
    /// In the order of completion, regardless of failures.
    AsDone,
}

/// The outcome of a job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JobOutcome<T, E> {
    /// The job succeeded.
    Done(T),
    /// The job failed.
    Failed(E),
    /// The job failed, but has a partial result.
    Partly(T, E),
}

impl<T, E> From<Result<T, E>> for JobOutcome<T, E> {
    fn from(result: Result<T, E>) -> JobOutcome<T, E> {
        match result {
            Ok(value) => JobOutcome::Done(value),
            Err(error) => JobOutcome::Failed(error),
        }
    }
}

/// Returns the answer of a collector that stops the pool if `stop` is set.
pub fn break_if(stop: bool) -> ControlFlow<()> {
    if stop {
        ControlFlow::Break(())
    } else {
        ControlFlow::Continue(())
    }
}

/// A cancellation flag. Once it is set, the pool starts no more jobs. A long job should poll it and
/// return its partial result.
#[derive(Debug, Default)]
pub struct StopFlag(AtomicBool);

impl StopFlag {
    #[inline]
    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    pub fn set(&self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// The configuration of a thread pool. The threads exist only during [`Pool::run`].
#[derive(Copy, Clone, Debug)]
pub struct Pool {
    threads: usize,
    order: ResultOrder,
}

impl Pool {
    /// Creates a pool with `threads` threads, but at least one.
    pub fn new(threads: usize, order: ResultOrder) -> Pool {
        Pool {
            threads: threads.max(1),
            order,
        }
    }

    /// Runs `work` on all jobs and returns the results in the order of jobs.
    ///
    /// # Errors
    /// As [`Pool::run`].
    pub fn map<J, T: Send>(
        &self,
        jobs: impl IntoIterator<Item = J, IntoIter: Send>,
        work: impl Fn(J) -> Result<T, Error> + Sync,
    ) -> Result<Vec<T>, Error> {
        self.map_observed(jobs, work, |_| ControlFlow::Continue(()))
    }

    /// Like [`map`](Self::map). `tick` sees the results so far, and if it breaks, the remaining ones
    /// are missing.
    pub fn map_observed<J, T: Send>(
        &self,
        jobs: impl IntoIterator<Item = J, IntoIter: Send>,
        work: impl Fn(J) -> Result<T, Error> + Sync,
        tick: impl FnMut(&[T]) -> ControlFlow<()>,
    ) -> Result<Vec<T>, Error> {
        self.results_observed(jobs, || (), |(), job| work(job), tick)
    }

    /// Like [`map_observed`](Self::map_observed), with a `state` for each thread.
    pub fn results_observed<J, S, T: Send, E: Send + From<Panic>>(
        &self,
        jobs: impl IntoIterator<Item = J, IntoIter: Send>,
        state: impl Fn() -> S + Sync,
        work: impl Fn(&mut S, J) -> Result<T, E> + Sync,
        mut tick: impl FnMut(&[T]) -> ControlFlow<()>,
    ) -> Result<Vec<T>, E> {
        let mut all = Vec::new();
        let collect = |results| {
            all.extend(results);
            tick(&all)
        };
        let pool = Pool::new(self.threads, ResultOrder::OfJobs);
        pool.run(jobs, state, |own, job, _| work(own, job).into(), collect)?;
        Ok(all)
    }

    /// Runs `work` on all jobs. Each thread calls `state` before its first job, and again after
    /// `work` has panicked.
    ///
    /// `collect` gets the results that have become ready, which may be none, after each job and at
    /// least several times a second. Returning `Break` sets the [`StopFlag`].
    ///
    /// # Errors
    /// The error of the first job that failed or panicked.
    pub fn run<J, S, T, E>(
        &self,
        jobs: impl IntoIterator<Item = J, IntoIter: Send>,
        state: impl Fn() -> S + Sync,
        work: impl Fn(&mut S, J, &StopFlag) -> JobOutcome<T, E> + Sync,
        mut collect: impl FnMut(Vec<T>) -> ControlFlow<()>,
    ) -> Result<(), E>
    where
        T: Send,
        E: Send + From<Panic>,
    {
        let jobs = jobs.into_iter();
        let job_count = jobs.size_hint().1.unwrap_or(usize::MAX);
        let threads = self.threads.min(job_count);

        let shared = JobQueue {
            jobs: Mutex::new(jobs.enumerate()),
            stop: StopFlag::default(),
            failed: AtomicBool::new(false),
        };
        let finished = Mutex::new(VecDeque::new());
        let mut results = ReorderBuffer {
            order: self.order,
            early: VecDeque::new(),
            next_job: 0,
            failure: None,
        };

        // Workers queue their outcomes and announce each one. The calling thread takes one outcome
        // for each announcement.
        let worker = |announce: &dyn Fn() -> bool| {
            shared.run_worker(&state, &work, |outcome| {
                lock(&finished).push_back(outcome);
                announce()
            });
        };

        run_threads(threads, &worker, &mut |has_outcome| {
            let mut ready = Vec::new();
            if has_outcome && let Some((job, outcome)) = lock(&finished).pop_front() {
                ready = results.add(job, outcome);
            }
            if collect(ready).is_break() {
                shared.stop.set();
            }
        });

        results.failure.map_or(Ok(()), |(_, failure)| Err(failure))
    }
}

/// The body of a thread. It calls its argument to announce an outcome. That call blocks while the
/// collector is far behind, and returns `false` if the collector has panicked.
type Worker<'a> = dyn Fn(&dyn Fn() -> bool) + Sync + 'a;

/// Runs `worker` on each thread. Until all have returned, calls `wake` with `true` for each
/// announcement, and with `false` after [`TICK`] without one.
///
/// This function is not generic, and its channel carries no data, because each instantiation of
/// threads and channels would add much code to compile.
fn run_threads(threads: usize, worker: &Worker<'_>, wake: &mut dyn FnMut(bool)) {
    std::thread::scope(|scope| {
        let (sender, receiver) = sync_channel(threads * 4);
        for _ in 0..threads {
            let sender = sender.clone();
            scope.spawn(move || worker(&|| sender.send(()).is_ok()));
        }
        drop(sender);
        loop {
            match receiver.recv_timeout(TICK) {
                Ok(()) => wake(true),
                Err(RecvTimeoutError::Timeout) => wake(false),
                Err(RecvTimeoutError::Disconnected) => break,
            }
        }
    });
}

/// Locks a value that every change leaves consistent, so that a panic elsewhere does not matter.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The state that all workers share.
struct JobQueue<I> {
    jobs: Mutex<Enumerate<I>>,
    stop: StopFlag,
    /// Set once any job has failed.
    failed: AtomicBool,
}

impl<J, I: Iterator<Item = J>> JobQueue<I> {
    fn run_worker<S, T, E: From<Panic>>(
        &self,
        state: &impl Fn() -> S,
        work: &impl Fn(&mut S, J, &StopFlag) -> JobOutcome<T, E>,
        deliver: impl Fn((usize, JobOutcome<T, E>)) -> bool,
    ) {
        let mut own = None;
        while let Some((number, job)) = self.take() {
            let outcome = catch_panic(|| work(own.get_or_insert_with(state), job, &self.stop));
            let outcome = outcome.unwrap_or_else(|panic| {
                own = None;
                JobOutcome::Failed(panic.into())
            });
            if !matches!(outcome, JobOutcome::Done(_)) {
                self.failed.store(true, Ordering::Relaxed);
            }
            if !deliver((number, outcome)) {
                return;
            }
        }
    }

    fn take(&self) -> Option<(usize, J)> {
        if self.stop.is_set() || self.failed.load(Ordering::Relaxed) {
            return None;
        }
        lock(&self.jobs).next()
    }
}

/// A buffer that delivers results in the requested order.
struct ReorderBuffer<T, E> {
    order: ResultOrder,
    /// The results of the jobs from `next_job` on, with gaps for those that have none yet.
    early: VecDeque<Option<T>>,
    /// The next job to deliver.
    next_job: usize,
    /// The failure with the lowest job index so far.
    failure: Option<(usize, E)>,
}

impl<T, E> ReorderBuffer<T, E> {
    /// Adds the outcome of a job, and returns the results that can be delivered now.
    fn add(&mut self, job: usize, outcome: JobOutcome<T, E>) -> Vec<T> {
        let (result, failure) = match outcome {
            JobOutcome::Done(result) => (Some(result), None),
            JobOutcome::Failed(failure) => (None, Some(failure)),
            JobOutcome::Partly(result, failure) => (Some(result), Some(failure)),
        };
        if let Some(failure) = failure
            && self.failure.as_ref().is_none_or(|(first, _)| job < *first)
        {
            self.failure = Some((job, failure));
        }
        let Some(result) = result else {
            return Vec::new();
        };
        match self.order {
            ResultOrder::AsDone => vec![result],
            ResultOrder::OfJobs => {
                let index = job - self.next_job;
                if self.early.len() <= index {
                    self.early.resize_with(index + 1, || None);
                }
                self.early[index] = Some(result);
                self.take_ready()
            }
        }
    }

    /// Takes the consecutive results, up to the first job that failed.
    fn take_ready(&mut self) -> Vec<T> {
        let mut ready = Vec::new();
        let last = self
            .failure
            .as_ref()
            .map_or(usize::MAX, |(first, _)| *first);
        while self.next_job <= last
            && let Some(result) = self.early.front_mut().and_then(Option::take)
        {
            self.early.pop_front();
            ready.push(result);
            self.next_job += 1;
        }
        ready
    }
}

#[cfg(test)]
mod tests;
