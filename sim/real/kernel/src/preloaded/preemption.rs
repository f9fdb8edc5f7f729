//! Switches between the threads of a server that poll for each other's work, and never block.
//!
//! Such a thread is preempted after a seeded number of clock readings, or when it [spins](spin). One
//! that goes on polling while nothing else happens is idle, and rests until another thread acts.

use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;

use rebound_preload::traced::{Tracee, TraceeStatus};

use super::EmulatedKernel;
use super::thread_scheduler::{CHECKS_PER_SECOND, SPIN_SECONDS, ThreadWait};
use crate::calls::time::NEVER;
use crate::calls::{CallDisposition, CallResult, Caller, futex};
use crate::entropy::SeededEntropy;
use crate::error::{KernelError, unsupported};
use crate::procfs;
use crate::spin::{self, SpinProbe};

/// The readings of the clock, without any other call, after which a thread is idle.
const IDLE_READINGS: u32 = 256;

/// The polls that other threads make for the main thread, after which a turn ends.
const POLLS_PER_TURN: u32 = 100;

/// The same for a turn that follows one which ended in that way.
const POLLS_WHILE_BUSY: u32 = 8;

/// The nanoseconds that such a turn takes. With less, a server that stays busy would need minutes
/// of real time for each virtual second.
const BUSY_TURN: u64 = 10_000_000;

/// The time slices without a system call after which the main thread is timed. Timing is slow.
const ORDINARY_SLICES: u64 = 40;

/// The seeded schedule of a server's threads.
pub(super) struct Preemption {
    random: SeededEntropy,
    /// The most readings in a time slice, unless the thread is only polling.
    longest_slice: u64,
    /// The readings that the running thread was given.
    slice: u32,
    /// One bit for each slot whose thread has used up its time slice. Other ready threads run first.
    expired_slices: u64,
    /// The polls that other threads may still make for the main thread in this turn.
    polls_left: u32,
    /// The times that the main thread was found spinning since its last system call.
    main_spins: u64,
    /// The time slices that it has used up since then.
    main_slices: u64,
    /// The process's processor seconds when those exceeded [`ORDINARY_SLICES`].
    loop_began: Option<u64>,
}

impl Preemption {
    fn new(seed: u64) -> Preemption {
        let mut random = SeededEntropy::new(seed);
        Preemption {
            longest_slice: 8 << random.below(5),
            slice: 0,
            expired_slices: 0,
            polls_left: POLLS_PER_TURN,
            main_spins: 0,
            main_slices: 0,
            loop_began: None,
            random,
        }
    }

    /// Returns whether the event loop has used up the polls of this turn.
    fn is_busy(&self) -> bool {
        self.polls_left == 0
    }

    pub(super) fn begin_turn(&mut self) {
        self.polls_left = if self.is_busy() {
            POLLS_WHILE_BUSY
        } else {
            POLLS_PER_TURN
        };
    }

    pub(super) fn count_poll(&mut self) {
        self.polls_left = self.polls_left.saturating_sub(1);
    }
}

impl EmulatedKernel {
    /// Lets the seed interleave the server's threads. Otherwise each runs until it blocks, which is
    /// faster, and enough for threads that wait on condition variables.
    pub fn enable_preemption(&mut self) {
        self.preemption = Some(Preemption::new(self.entropy.next_u64()));
    }

    /// Returns the slot of the thread that runs next.
    pub(super) fn choose_thread(&mut self) -> Option<usize> {
        let mut ready = (0..self.threads.len()).filter(|slot| self.can_run(*slot));
        if self.preemption.is_none() {
            return ready.next();
        }

        let expired_slices = self.preemption.as_ref()?.expired_slices;
        let threads = &self.threads;
        // Finding a spin again is slow, so a spinning thread waits for all the others.
        let rank = |slot: usize| {
            let spins =
                matches!(&threads[slot], Some(thread) if thread.wait == ThreadWait::Spinning);
            let has_used_slice = expired_slices >> slot & 1 == 1;
            (spins, has_used_slice)
        };

        // Draw one of the threads with the lowest rank.
        let mut ready: Vec<usize> = ready.collect();
        let first_rank = ready.iter().map(|slot| rank(*slot)).min()?;
        ready.retain(|slot| rank(*slot) == first_rank);
        let index = self.preemption.as_mut()?.random.below(ready.len() as u64);
        Some(ready[index as usize])
    }

    /// Ends the turn of an event loop that always has work, and returns whether it did. Its main
    /// thread leaves every poll to another thread, so it never reaches the usual end of a turn.
    pub(super) fn end_turn_if_busy(&self) -> bool {
        let is_busy = self.preemption.as_ref().is_some_and(Preemption::is_busy);
        if is_busy {
            self.channel.now.fetch_add(BUSY_TURN, Relaxed);
        }
        is_busy
    }

    /// Returns whether the thread in `slot` polls or spins, so that another's work can make it ready.
    fn is_resting(&self, slot: usize) -> bool {
        matches!(&self.threads[slot], Some(thread) if matches!(thread.wait, ThreadWait::Preempted | ThreadWait::Spinning))
    }

    /// Gives the current thread a time slice.
    pub(super) fn begin_slice(&mut self) {
        if self.preemption.is_none() {
            return;
        }
        // A context switch is costly, so slices are short only while the main thread and another compete.
        let runs_alone = if self.current_slot == 0 {
            !(1..self.threads.len()).any(|slot| self.can_run(slot) || self.is_resting(slot))
        } else {
            !self.can_run(0)
        };
        let polled = self.thread().polled_readings;
        let Some(preemption) = &mut self.preemption else {
            return;
        };
        preemption.slice = match (self.current_pid == self.server_pid, runs_alone) {
            (false, _) => 0,
            (_, true) => IDLE_READINGS,
            // The slices of a long loop grow, so that it does not pay for a switch at each reading.
            _ => 1 + preemption.random.below(preemption.longest_slice) as u32 + polled / 4,
        };
        self.channel.readings_left.store(preemption.slice, Relaxed);
    }

    /// Makes the resting threads ready if the current one may have given them work.
    pub(super) fn end_slice(&mut self, has_made_call: bool) {
        let Some(preemption) = &mut self.preemption else {
            return;
        };
        if has_made_call && self.current_slot == 0 {
            preemption.main_spins = 0;
            preemption.main_slices = 0;
            preemption.loop_began = None;
        }

        let has_acted = has_made_call || self.current_slot == 0;
        // An idle poll restores only the main thread's priority. Any progress restores that of all.
        preemption.expired_slices &= if has_acted { 0 } else { !1 };

        if has_made_call {
            self.thread().polled_readings = 0;
        }
        for thread in self.threads.iter_mut().flatten() {
            if thread.wait == ThreadWait::Spinning
                || (has_acted && thread.wait == ThreadWait::Preempted)
            {
                thread.deadline = 0;
                thread.polled_readings = 0;
            }
        }
    }

    /// Ends a time slice.
    ///
    /// # Errors
    /// If the main thread is in an endless loop that reads the clock.
    pub(super) fn preempt(&mut self) -> CallResult {
        if self.current_slot == 0
            && let Some(preemption) = &mut self.preemption
        {
            preemption.main_slices += 1;
            if preemption.main_slices > ORDINARY_SLICES
                && let Some(seconds) =
                    procfs::processor_seconds(self.processes[&self.current_pid].real_pid())
                && seconds >= *preemption.loop_began.get_or_insert(seconds) + SPIN_SECONDS
            {
                return Err(KernelError::Spinning(SPIN_SECONDS).into());
            }
        }

        let mut slice = 0;
        if let Some(preemption) = &mut self.preemption {
            preemption.expired_slices |= 1 << self.current_slot;
            slice = preemption.slice;
        }

        let thread = self.thread();
        thread.polled_readings = thread.polled_readings.saturating_add(slice);
        let is_idle = thread.polled_readings >= IDLE_READINGS && self.current_slot != 0;
        Ok(self.suspend(ThreadWait::Preempted, if is_idle { NEVER } else { 0 }))
    }

    /// Lets the other threads run in place of one that spins.
    ///
    /// # Errors
    /// If the main thread keeps spinning whatever the others do, which is an endless loop.
    pub(super) fn suspend_spinning_thread(&mut self) -> CallResult {
        if self.current_slot == 0
            && let Some(preemption) = &mut self.preemption
        {
            preemption.main_spins += 1;
            // Each spin lasted at least until the next check.
            if preemption.main_spins > SPIN_SECONDS * CHECKS_PER_SECOND {
                return Err(KernelError::Spinning(SPIN_SECONDS).into());
            }
        }

        // If no other thread will ever run, the main thread must go on until it reaches that limit.
        let mut others = self.threads.iter().skip(1).flatten();
        let is_alone = self.current_slot == 0
            && others.all(|thread| {
                thread.deadline == NEVER
                    && matches!(thread.wait, ThreadWait::WakeUp | ThreadWait::Preempted)
            });
        Ok(self.suspend(ThreadWait::Spinning, if is_alone { 0 } else { NEVER }))
    }

    fn real_thread_id(&self) -> i32 {
        match self.current_slot {
            0 => self.processes[&self.current_pid].real_pid(),
            slot => self.channel.real_thread_ids[slot].load(Relaxed),
        }
    }

    /// Looks at the running thread through `ptrace`, and makes it call back if it spins.
    pub(super) fn interrupt_if_spinning(&self) -> Result<(), KernelError> {
        if self.preemption.is_none() || self.current_pid != self.server_pid {
            return Ok(());
        }
        let (tracee, status) =
            Tracee::seize(self.real_thread_id()).map_err(KernelError::Unprobed)?;
        let outcome = if status == TraceeStatus::Signal(0) {
            spin::probe(tracee, self.memory())
        } else {
            Ok(SpinProbe::Stopped(status))
        };
        let signal = match outcome {
            Ok(SpinProbe::Spinning) => libc::SIGSYS,
            Ok(SpinProbe::Stopped(TraceeStatus::Signal(signal))) => signal,
            _ => 0,
        };
        tracee
            .detach(signal)
            .and(outcome)
            .map(drop)
            .map_err(KernelError::Unprobed)
    }

    /// Frees the slot of the current thread, which is making its real `exit`.
    pub(super) fn end_thread(&mut self) -> CallResult {
        let pid = self.current_pid;
        if self.current_slot == 0 || pid != self.server_pid {
            return unsupported("exit (of the first thread alone)");
        }
        // Linux clears the word on which `pthread_join` waits before it removes the thread.
        let task = format!(
            "/proc/{}/task/{}",
            self.process(pid).real_pid(),
            self.real_thread_id()
        );
        while Path::new(&task).exists() {
            std::thread::yield_now();
        }
        self.channel.real_thread_ids[self.current_slot].store(0, Relaxed);
        self.threads[self.current_slot] = None;
        futex::wake_matching(self, |waiter| waiter.pid == pid && waiter.is_shared)?;
        Ok(CallDisposition::Reschedule)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs a turn that has work for this many polls, and returns the number that it may make.
    fn polls_in_turn(preemption: &mut Preemption, wanted: u32) -> u32 {
        preemption.begin_turn();
        let mut polls = 0;
        while polls < wanted && !preemption.is_busy() {
            preemption.count_poll();
            polls += 1;
        }
        polls
    }

    #[test]
    fn a_busy_event_loop_gets_short_turns_until_it_runs_out_of_work() {
        let mut preemption = Preemption::new(0);
        let polls =
            [99, 500, 500, 500, 3, 500].map(|wanted| polls_in_turn(&mut preemption, wanted));
        assert_eq!(polls, [99, 100, 8, 8, 3, 100]);
    }
}
