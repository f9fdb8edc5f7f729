//! Pins the simulator thread and its server processes to one CPU.
//!
//! The simulator and its servers never run at the same time, and a hand-off between two cores costs
//! several times as much as one on the same core. Servers inherit the affinity, so jemalloc also
//! sees one processor on every machine.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use rustix::process::Pid;
use rustix::thread::{CpuSet, gettid, sched_getaffinity, sched_getcpu, sched_setaffinity};

/// The number of this process's runs on each processor.
static RUNS: Mutex<BTreeMap<usize, u32>> = Mutex::new(BTreeMap::new());

fn lock_runs() -> MutexGuard<'static, BTreeMap<usize, u32>> {
    RUNS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Holds a thread on one processor until it is dropped.
pub struct CpuPin {
    thread: Pid,
    processor: usize,
    previous_affinity: CpuSet,
}

impl CpuPin {
    /// Pins the calling thread to the processor with the fewest runs, if the system allows it and the
    /// thread is not pinned yet.
    pub fn to_idlest_processor() -> Option<CpuPin> {
        let before = sched_getaffinity(None).ok().filter(|set| set.count() > 1)?;
        let mut runs = lock_runs();
        // Among equals, the kernel's own choice accounts for other programs.
        let current = sched_getcpu();
        let processor = (0..CpuSet::MAX_CPU)
            .filter(|processor| before.is_set(*processor))
            .min_by_key(|processor| {
                (
                    runs.get(processor).copied().unwrap_or(0),
                    *processor != current,
                )
            })?;
        let mut only = CpuSet::new();
        only.set(processor);
        sched_setaffinity(None, &only).ok()?;
        *runs.entry(processor).or_default() += 1;
        Some(CpuPin {
            thread: gettid(),
            processor,
            previous_affinity: before,
        })
    }
}

impl Drop for CpuPin {
    fn drop(&mut self) {
        lock_runs()
            .entry(self.processor)
            .and_modify(|count| *count -= 1);
        // A failure only costs speed.
        let _ = sched_setaffinity(Some(self.thread), &self.previous_affinity);
    }
}
