//! The signals of a traced program.
//!
//! The kernel chooses the receiving thread and queues a real signal for it while it is stopped. Linux
//! then runs the handler when the thread continues or unblocks the signal, which is deterministic.

use std::io;
use std::os::fd::RawFd;

use rustix::io::Errno;

use super::TracedKernel;
use super::exec::CALL_STUB;
use super::processes::selects;
use super::threads::{TracedThread, TracedThreadState};
use crate::arch::{self, Sysno};
use crate::calls::time::read_deadline;
use crate::calls::{
    AwaitedKernelEvent, CallHandler, CallResult, Caller, PASS_TO_LINUX, SUCCESS, returning,
    system_calls,
};
use crate::error::{CallError, KernelError};
use crate::files::EmulatedFileKind;
use crate::memory::{Address, words_to_bytes};

pub(super) fn handlers() -> Vec<CallHandler<TracedKernel>> {
    system_calls! { kernel: TracedKernel;
        rt_sigaction(signal, action) => kernel.record_action(signal, action),
        kill(selector, signal) => kernel.kill(selector, signal),
        tkill(tid, signal) => kernel.kill_thread(tid, signal),
        tgkill(_pid: u32, tid, signal) => kernel.kill_thread(tid, signal),
        pidfd_send_signal(fd, signal) => {
            let pid = kernel.process_of_pidfd(fd)?;
            kernel.kill(pid, signal)
        },
        pause() => kernel.block(AwaitedKernelEvent::WakeUp),
        rt_sigsuspend(mask) => {
            kernel.progress().signal_mask = mask;
            kernel.block(AwaitedKernelEvent::WakeUp)
        },
        rt_sigpending(to) => {
            let blocked = kernel.thread().tracee.signal_mask()?;
            let pending = kernel.pending_signals(kernel.current_pid) & blocked;
            kernel.succeed_with(to, &pending.to_le_bytes())
        },
        rt_sigtimedwait(set, info, timeout) => kernel.wait_for_signal(set, info, timeout),
        signalfd(fd, set) => kernel.signalfd(fd, set, 0),
        signalfd4(fd, set, _size: usize, flags) => kernel.signalfd(fd, set, flags),
    }
}

/// Returns the signal set that contains only `signal`.
const fn set_of(signal: i32) -> u64 {
    1 << (signal - 1)
}

/// The signals that do nothing without a handler. The kernel stops processes itself.
const IGNORED_BY_DEFAULT: u64 = set_of(libc::SIGCHLD)
    | set_of(libc::SIGURG)
    | set_of(libc::SIGWINCH)
    | set_of(libc::SIGCONT)
    | set_of(libc::SIGTSTP)
    | set_of(libc::SIGTTIN)
    | set_of(libc::SIGTTOU)
    | set_of(libc::SIGSTOP);

/// The signals that no process can block, ignore or handle.
const UNCATCHABLE: u64 = set_of(libc::SIGKILL) | set_of(libc::SIGSTOP);

/// A process's calls of `sigaction`, as signal sets.
#[derive(Copy, Clone, Debug, Default)]
pub(super) struct SignalActions {
    ignored: u64,
    handled: u64,
    restarting: u64,
    /// The `struct sigaction` of `SIGSEGV`.
    fault_action: [u64; 4],
    /// True if an instruction has trapped since Linux received `fault_action`. Linux removes the
    /// handler if that happens while the thread blocks `SIGSEGV`.
    may_have_lost_fault_action: bool,
}

impl SignalActions {
    pub(super) fn discards(self, signal: i32) -> bool {
        (self.ignored | IGNORED_BY_DEFAULT & !self.handled) & set_of(signal) != 0
    }

    pub(super) fn restarts_calls(self, signal: i32) -> bool {
        self.restarting & set_of(signal) != 0
    }

    pub(super) fn keeps_zombies(self) -> bool {
        self.ignored & set_of(libc::SIGCHLD) == 0
    }

    /// Removes the handlers, as `execve` does.
    pub(super) fn reset_handlers(&mut self) {
        self.handled = 0;
        self.restarting = 0;
    }
}

/// A signal with the virtual contents of its `siginfo_t`.
#[derive(Copy, Clone, Debug)]
pub(super) struct QueuedSignal {
    number: i32,
    code: i32,
    sender: u32,
    /// A child's status, or a timer's `sigev_value`.
    value: u64,
}

impl QueuedSignal {
    /// Returns whether it was sent to one thread, and not to the whole process.
    fn is_for_thread(self) -> bool {
        self.code == libc::SI_TKILL
    }

    pub(super) fn of_kernel(number: i32) -> QueuedSignal {
        QueuedSignal {
            number,
            code: libc::SI_KERNEL,
            sender: 0,
            value: 0,
        }
    }

    pub(super) fn of_timer(number: i32, value: u64) -> QueuedSignal {
        QueuedSignal {
            number,
            code: libc::SI_TIMER,
            sender: 0,
            value,
        }
    }

    pub(super) fn of_child(pid: u32, wait_status: i32) -> QueuedSignal {
        let (code, status) = if libc::WIFEXITED(wait_status) {
            (libc::CLD_EXITED, libc::WEXITSTATUS(wait_status))
        } else if libc::WIFSTOPPED(wait_status) {
            (libc::CLD_STOPPED, libc::SIGSTOP)
        } else if libc::WIFCONTINUED(wait_status) {
            (libc::CLD_CONTINUED, libc::SIGCONT)
        } else {
            (libc::CLD_KILLED, libc::WTERMSIG(wait_status))
        };
        QueuedSignal {
            number: libc::SIGCHLD,
            code,
            sender: pid,
            value: status as u64,
        }
    }

    pub(super) fn to_signalfd_siginfo(self) -> Vec<u8> {
        use std::mem::offset_of;

        use libc::signalfd_siginfo as Info;
        let mut info = vec![0; size_of::<Info>()];
        for (offset, value) in [
            (offset_of!(Info, ssi_signo), self.number),
            (offset_of!(Info, ssi_code), self.code),
            (offset_of!(Info, ssi_pid), self.sender as i32),
            (offset_of!(Info, ssi_status), self.value as i32),
        ] {
            info[offset..][..4].copy_from_slice(&value.to_le_bytes());
        }
        info
    }

    pub(super) fn to_siginfo(self) -> [u8; 128] {
        let mut info = [0; 128];
        info[0..4].copy_from_slice(&self.number.to_le_bytes());
        info[8..12].copy_from_slice(&self.code.to_le_bytes());
        info[16..20].copy_from_slice(&self.sender.to_le_bytes());
        info[24..32].copy_from_slice(&self.value.to_le_bytes());
        info
    }
}

impl TracedKernel {
    fn record_action(&mut self, signal: i32, action: Address) -> CallResult {
        if action == 0 || !(1..=64).contains(&signal) {
            return PASS_TO_LINUX;
        }
        let action @ [handler, flags, _, _] = self.memory().read_words(action)?;
        let assign = |set: &mut u64, is_member: bool| {
            *set = *set & !set_of(signal) | u64::from(is_member) << (signal - 1)
        };
        let actions = &mut self.process_mut().signal_actions;
        assign(&mut actions.ignored, handler as usize == libc::SIG_IGN);
        assign(&mut actions.handled, handler as usize > libc::SIG_IGN);
        assign(
            &mut actions.restarting,
            flags as i32 & libc::SA_RESTART != 0,
        );
        if signal == libc::SIGSEGV {
            actions.fault_action = action;
        }
        if actions.discards(signal) {
            let pid = self.current_pid;
            for thread in self.threads.values_mut().filter(|thread| thread.pid == pid) {
                thread.signals.remove(&signal);
                thread.dequeued_signals &= !set_of(signal);
            }
        }
        PASS_TO_LINUX
    }

    /// Validates a signal that the current process sends. Zero only tests that the target exists.
    pub(super) fn signal_from_caller(
        &self,
        number: i32,
        code: i32,
    ) -> Result<Option<QueuedSignal>, CallError> {
        match number {
            0 => Ok(None),

            1..=64 => Ok(Some(QueuedSignal {
                number,
                code,
                sender: self.current_pid,
                value: 0,
            })),
            _ => Err(Errno::INVAL.into()),
        }
    }

    fn kill(&mut self, selector: i32, number: i32) -> CallResult {
        let selector = self.resolve_selector(selector);
        let targets: Vec<u32> = (self.processes.iter())
            .filter(|(pid, process)| selects(selector, **pid, process.group))
            .map(|(pid, _)| *pid)
            .filter(|pid| selector != -1 || *pid != self.current_pid)
            .collect();
        if targets.is_empty() && !self.zombies.contains_key(&(selector as u32)) {
            return Err(Errno::SRCH.into());
        }
        if let Some(signal) = self.signal_from_caller(number, libc::SI_USER)? {
            for pid in targets {
                self.signal_process(pid, signal)?;
            }
        }
        SUCCESS
    }

    fn kill_thread(&mut self, tid: u32, number: i32) -> CallResult {
        self.threads.get(&tid).ok_or(Errno::SRCH)?;
        if let Some(signal) = self.signal_from_caller(number, libc::SI_TKILL)? {
            self.signal_thread(tid, signal)?;
        }
        SUCCESS
    }

    /// Sends a signal to the first thread of a process that accepts it, or else to its first thread.
    pub(super) fn signal_process(
        &mut self,
        pid: u32,
        signal: QueuedSignal,
    ) -> Result<(), KernelError> {
        let mut receiver = None;
        for (tid, thread) in self.threads.iter().filter(|(_, thread)| thread.pid == pid) {
            let mut accepted = !thread.tracee.signal_mask()?;
            if let TracedThreadState::Blocked(AwaitedKernelEvent::Signals(awaited)) = thread.state {
                accepted |= awaited;
            }
            if accepted & set_of(signal.number) != 0 {
                receiver = Some(*tid);
                break;
            }
            receiver.get_or_insert(*tid);
        }
        receiver.map_or(Ok(()), |tid| self.signal_thread(tid, signal))
    }

    /// Sends a signal to one thread. A signal that is already pending is not queued twice.
    pub(super) fn signal_thread(
        &mut self,
        tid: u32,
        signal: QueuedSignal,
    ) -> Result<(), KernelError> {
        if matches!(signal.number, libc::SIGSTOP | libc::SIGCONT)
            && let Some(pid) = self.threads.get(&tid).map(|thread| thread.pid)
        {
            self.set_stopped(pid, signal.number == libc::SIGSTOP);
        }

        let Some(thread) = self.threads.get_mut(&tid) else {
            return Ok(());
        };
        let pid = thread.pid;
        let number = signal.number;
        if number == libc::SIGKILL {
            return self.end_process(pid, number);
        }

        // As on Linux, a blocked signal stays pending even if it is ignored.
        let is_discarded = self.processes[&pid].signal_actions.discards(number)
            && thread.tracee.signal_mask()? & set_of(number) == 0;
        if !is_discarded && thread.signals.insert(number, signal).is_none() {
            thread.is_woken = true;
            // If a call has consumed an earlier one, its real signal is still queued and is reused.
            if thread.dequeued_signals & set_of(number) == 0 {
                thread.tracee.send_signal(number)?;
            }
            thread.dequeued_signals &= !set_of(number);
        }
        Ok(())
    }

    fn set_stopped(&mut self, pid: u32, is_stopped: bool) {
        const CONTINUED: i32 = 0xffff;
        let process = self
            .processes
            .get_mut(&pid)
            .expect("a thread has a process");
        if std::mem::replace(&mut process.is_stopped, is_stopped) != is_stopped {
            process.unreported_status = Some(if is_stopped {
                libc::W_STOPCODE(libc::SIGSTOP)
            } else {
                CONTINUED
            });
            let parent = process.parent;
            self.wake_threads_of(parent);
        }
    }

    /// Returns the set of signals that are queued for any thread of a process.
    pub(super) fn pending_signals(&self, pid: u32) -> u64 {
        let threads = self.threads.values().filter(|thread| thread.pid == pid);
        threads
            .flat_map(|thread| thread.signals.keys())
            .fold(0, |set, number| set | set_of(*number))
    }

    /// Returns the lines of `/proc/PID/task/TID/status` that have signal sets.
    pub(super) fn describe_signals(&self, pid: u32, tid: u32) -> io::Result<String> {
        let mut pending_for_thread = 0;
        let mut pending_for_process = 0;
        for (id, thread) in self.threads.iter().filter(|(_, thread)| thread.pid == pid) {
            for signal in thread.signals.values() {
                if !signal.is_for_thread() {
                    pending_for_process |= set_of(signal.number);
                } else if *id == tid {
                    pending_for_thread |= set_of(signal.number);
                }
            }
        }

        let process = &self.processes[&pid];
        let blocked = match self.threads.get(&tid).filter(|thread| thread.pid == pid) {
            Some(thread) => self.blocked_signals(thread)?,
            // A process outlives its first thread.
            None => process.leader.signal_mask()?,
        };

        let sets = [
            ("SigPnd", pending_for_thread),
            ("ShdPnd", pending_for_process),
            ("SigBlk", blocked),
            ("SigIgn", process.signal_actions.ignored),
            ("SigCgt", process.signal_actions.handled),
        ];
        let lines = sets.map(|(name, set)| format!("{name}:\t{:016x}\n", set & !UNCATCHABLE));
        Ok(lines.concat())
    }

    /// Returns the signals that a thread blocks now. A call that waits can replace its own mask.
    fn blocked_signals(&self, thread: &TracedThread) -> io::Result<u64> {
        let own = thread.tracee.signal_mask()?;
        let TracedThreadState::Blocked(event) = &thread.state else {
            return Ok(own);
        };

        if let AwaitedKernelEvent::Signals(awaited) = event {
            return Ok(own & !awaited);
        }
        if thread.progress.signal_mask == 0 {
            return Ok(own);
        }
        let memory = &self.processes[&thread.pid].memory;
        let [temporary] = memory.read_words(thread.progress.signal_mask)?;
        Ok(temporary)
    }

    /// Takes a signal of `set` that was sent to the current thread or to its process.
    pub(super) fn dequeue_signal(&mut self, set: u64) -> Option<QueuedSignal> {
        let mut threads = self
            .threads
            .iter_mut()
            .filter(|(_, thread)| thread.pid == self.current_pid);
        threads.find_map(|(tid, thread)| {
            let mut taken = thread.signals.extract_if(.., |number, signal| {
                set & set_of(*number) != 0 && (*tid == self.current_tid || !signal.is_for_thread())
            });
            let (number, signal) = taken.next()?;
            thread.dequeued_signals |= set_of(number);
            Some(signal)
        })
    }

    fn signalfd(&mut self, fd: RawFd, set: Address, flags: i32) -> CallResult {
        let [mask] = self.memory().read_words(set)?;
        let kind = EmulatedFileKind::Signals {
            pid: self.current_pid,
            mask,
            is_pending: false,
        };
        if fd == -1 {
            let id = self.files.create(kind);
            self.derived_files.push(id);
            return returning(self.install_emulated(id, flags)?);
        }
        let id = self
            .emulated_file(fd)?
            .filter(|id| matches!(self.files.get(*id).kind, EmulatedFileKind::Signals { .. }));
        self.files.get(id.ok_or(Errno::INVAL)?).kind = kind;
        returning(fd)
    }

    /// Returns the signal to deliver to the current thread, which Linux has stopped for `number`.
    /// Zero stands for none.
    pub(super) fn screen_signal(&mut self, number: i32) -> Result<i32, KernelError> {
        if let Some(signal) = self.thread().signals.remove(&number) {
            self.thread().tracee.set_signal_info(&signal.to_siginfo())?;
        } else if self.thread().dequeued_signals & set_of(number) != 0 {
            self.thread().dequeued_signals &= !set_of(number);
            return Ok(0);
        } else if number == libc::SIGSEGV {
            let is_trap = self.emulate_instruction()?;
            let actions = &mut self.process_mut().signal_actions;
            let may_be_lost = std::mem::replace(&mut actions.may_have_lost_fault_action, is_trap);
            if is_trap {
                return Ok(0);
            }
            if may_be_lost && actions.handled & set_of(number) != 0 {
                // The instruction then faults again.
                return self.restore_fault_action().map(|()| 0);
            }
            return Ok(number);
        }
        Ok(if self.process().signal_actions.discards(number) {
            0
        } else {
            number
        })
    }

    /// Makes the current thread, which is stopped at a fault, install its `SIGSEGV` handler again.
    fn restore_fault_action(&mut self) -> Result<(), KernelError> {
        let action = words_to_bytes(&self.process().signal_actions.fault_action);
        let address = self.shared.stage_string(&action)?;
        let tracee = self.thread().tracee;
        let at_fault = tracee.registers()?;
        let mut call = at_fault.with_call(
            arch::number_of(Sysno::rt_sigaction),
            [libc::SIGSEGV as u64, address, 0, 8],
        );
        call.instruction_pointer = CALL_STUB;
        tracee.set_registers(&call)?;
        self.tracer.resume(tracee, 0)?;
        self.tracer.continue_call(tracee)?;
        Ok(tracee.set_registers(&at_fault)?)
    }

    /// Returns a queued signal that the current thread does not block during its call.
    pub(super) fn interrupting_signal(&mut self) -> Result<Option<i32>, CallError> {
        let thread = &self.threads[&self.current_tid];
        if thread.signals.is_empty() {
            return Ok(None);
        }
        let [mask] = match thread.progress.signal_mask {
            0 => [thread.tracee.signal_mask()?],
            address => self.memory().read_words(address)?,
        };
        let actions = self.process().signal_actions;
        let mut queued = thread.signals.keys().copied();
        Ok(queued.find(|number| mask & set_of(*number) == 0 && !actions.discards(*number)))
    }

    /// Fails the current call with `EINTR`, after which the handler runs.
    pub(super) fn interrupt_call(&mut self) -> CallResult {
        let mask = self.thread().progress.signal_mask;
        if mask != 0 {
            // This returns at once, and makes Linux restore the thread's own mask after the handler.
            self.start_on_linux(Sysno::rt_sigsuspend, [mask, 8])?;
        }
        Err(Errno::INTR.into())
    }

    fn wait_for_signal(&mut self, set: Address, info: Address, timeout: Address) -> CallResult {
        let [awaited] = self.memory().read_words(set)?;
        if let Some(signal) = self.dequeue_signal(awaited) {
            return self
                .succeed_with(info, &signal.to_siginfo())
                .and(returning(signal.number));
        }
        let deadline = read_deadline(self, timeout, None)?;
        if self.has_timed_out(deadline) {
            return Err(Errno::AGAIN.into());
        }
        self.block(AwaitedKernelEvent::Signals(awaited))
    }
}
