//! The state of a traced thread.

use std::collections::BTreeMap;

use rebound_preload::traced::{Registers, Tracee};

use super::credentials::Credentials;
use super::signals::QueuedSignal;
use crate::calls::{AwaitedKernelEvent, BlockedCallProgress};
use crate::error::KernelError;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum TracedThreadState {
    /// Its last call has a result.
    Runnable,
    /// It is stopped at the entry of a call.
    Blocked(AwaitedKernelEvent),
    /// It continues when the process with this ID executes a program or ends, as after `vfork`.
    SuspendedFor(u32),
    /// It is in a loop that only another thread or a signal can end.
    Spinning,
}

/// A thread of a traced program.
#[derive(Debug)]
pub(super) struct TracedThread {
    pub(super) pid: u32,
    pub(super) tracee: Tracee,
    pub(super) state: TracedThreadState,
    /// As they were at the entry of its latest call.
    pub(super) registers: Registers,
    pub(super) progress: BlockedCallProgress,
    pub(super) is_woken: bool,
    /// The signals that Linux has queued for it, by number.
    pub(super) signals: BTreeMap<i32, QueuedSignal>,
    /// The address of the futex that its exit clears and wakes.
    pub(super) clear_child_tid: u64,
    /// The set of signals that Linux has queued for it, and that a call has since consumed.
    pub(super) dequeued_signals: u64,
    pub(super) credentials: Credentials,
    /// True if Linux has executed a call in place of its latest one.
    pub(super) has_left_call: bool,
    /// The end of its wake-up delay or stall.
    pub(super) not_before: u64,
    /// True if its next attempt at a blocked call has had its wake-up delay.
    pub(super) was_delayed: bool,
    pub(super) no_stall_before: u64,
    /// The times that it has been found spinning since its latest call.
    pub(super) spins: u32,
    /// The calls that others can notice, since it last blocked.
    pub(super) calls_without_waiting: u32,
}

impl TracedThread {
    pub(super) fn new(pid: u32, tracee: Tracee, credentials: Credentials) -> TracedThread {
        TracedThread {
            pid,
            tracee,
            state: TracedThreadState::Runnable,
            registers: Registers::default(),
            progress: BlockedCallProgress::default(),
            is_woken: false,
            signals: BTreeMap::new(),
            clear_child_tid: 0,
            dequeued_signals: 0,
            credentials,
            has_left_call: false,
            not_before: 0,
            was_delayed: false,
            no_stall_before: 0,
            spins: 0,
            calls_without_waiting: 0,
        }
    }

    /// Gives the thread's call its result. If Linux has not executed the call, it skips it.
    pub(super) fn finish_call(&mut self, result: i64) -> Result<(), KernelError> {
        self.registers.finish_call(result);
        self.state = TracedThreadState::Runnable;
        Ok(self.tracee.set_registers(&self.registers)?)
    }
}
