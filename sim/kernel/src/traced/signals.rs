//! The signals of a traced program.
//!
//! The kernel chooses the receiving thread and queues a real signal for it while it is stopped. Linux
//! then runs the handler when the thread continues or unblocks the signal, which is deterministic.

use rustix::io::Errno;
use syscalls::Sysno;

use super::calls::{CallDisposition, PASS_TO_LINUX, SUCCESS, TracedCallResult, unsupported};
use super::error::TracedCallError;
use super::processes::selects;
use super::scheduler::{AwaitedKernelEvent, TracedThreadState};
use super::{TracedKernel, TracedKernelError};
use crate::system::words_to_bytes;

/// Returns the signal set that contains only `signal`.
const fn set_of(signal: i32) -> u64 {
    1 << (signal - 1)
}

/// The signals that do nothing without a handler. Job control is not simulated.
const IGNORED_BY_DEFAULT: u64 = set_of(libc::SIGCHLD)
    | set_of(libc::SIGURG)
    | set_of(libc::SIGWINCH)
    | set_of(libc::SIGCONT)
    | set_of(libc::SIGTSTP)
    | set_of(libc::SIGTTIN)
    | set_of(libc::SIGTTOU)
    | set_of(libc::SIGSTOP);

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
        (self.handled, self.restarting) = (0, 0);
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
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "Linux has hundreds of calls"
    )]
    pub(super) fn signal_call(
        &mut self,
        number: Sysno,
        arguments: [u64; 6],
    ) -> Option<TracedCallResult> {
        let [first, second, third, ..] = arguments;
        Some(match number {
            Sysno::rt_sigaction => self.record_action(first as i32, second),
            Sysno::kill => self.kill(first as i32, second as i32),
            Sysno::tkill => self.kill_thread(first as u32, second as i32),
            Sysno::tgkill => self.kill_thread(second as u32, third as i32),
            Sysno::pause => self.block(AwaitedKernelEvent::WakeUp),
            Sysno::rt_sigsuspend => {
                self.thread().progress.signal_mask = first;
                self.block(AwaitedKernelEvent::WakeUp)
            }
            Sysno::rt_sigtimedwait => self.wait_for_signal(arguments),
            _ => return None,
        })
    }

    fn record_action(&mut self, signal: i32, action: u64) -> TracedCallResult {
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
            }
        }
        PASS_TO_LINUX
    }

    /// Validates a signal that the current process sends. Zero only tests that the target exists.
    fn signal_from_caller(
        &self,
        number: i32,
        code: i32,
    ) -> Result<Option<QueuedSignal>, TracedCallError> {
        match number {
            0 => Ok(None),
            libc::SIGSTOP => unsupported("kill with SIGSTOP"),
            1..=64 => Ok(Some(QueuedSignal {
                number,
                code,
                sender: self.current_pid,
                value: 0,
            })),
            _ => Err(Errno::INVAL.into()),
        }
    }

    fn kill(&mut self, selector: i32, number: i32) -> TracedCallResult {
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

    fn kill_thread(&mut self, tid: u32, number: i32) -> TracedCallResult {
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
    ) -> Result<(), TracedKernelError> {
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

    pub(super) fn signal_thread(
        &mut self,
        tid: u32,
        signal: QueuedSignal,
    ) -> Result<(), TracedKernelError> {
        let Some(thread) = self.threads.get_mut(&tid) else {
            return Ok(());
        };
        let (pid, number) = (thread.pid, signal.number);
        if number == libc::SIGKILL {
            return self.end_process(pid, number);
        }
        let is_discarded = self.processes[&pid].signal_actions.discards(number)
            && thread.tracee.signal_mask()? & set_of(number) == 0;
        if !is_discarded && thread.signals.insert(number, signal).is_none() {
            thread.is_woken = true;
            thread.tracee.send_signal(number)?;
        }
        Ok(())
    }

    /// Returns the signal to deliver to the current thread, which Linux has stopped for `number`.
    /// Zero stands for none.
    pub(super) fn screen_signal(&mut self, number: i32) -> Result<i32, TracedKernelError> {
        if let Some(signal) = self.thread().signals.remove(&number) {
            self.thread().tracee.set_signal_info(&signal.to_siginfo())?;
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
    fn restore_fault_action(&mut self) -> Result<(), TracedKernelError> {
        const SYSCALL_INSTRUCTION: &[u8] = &[0x0f, 0x05];
        let action = words_to_bytes(&self.process().signal_actions.fault_action);
        let address = self
            .shared
            .stage_string(&[&action, SYSCALL_INSTRUCTION].concat())?;
        let tracee = self.thread().tracee;
        let at_fault = tracee.registers()?;
        let mut call = at_fault.with_call(
            Sysno::rt_sigaction.id() as u64,
            [libc::SIGSEGV as u64, address, 0, 8],
        );
        call.rip = address + action.len() as u64;
        tracee.set_registers(&call)?;
        self.tracer.resume(tracee, 0)?;
        self.tracer.continue_call(tracee)?;
        Ok(tracee.set_registers(&at_fault)?)
    }

    /// Returns a queued signal that the current thread does not block during its call.
    pub(super) fn interrupting_signal(&mut self) -> Result<Option<i32>, TracedCallError> {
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
    pub(super) fn interrupt_call(&mut self) -> TracedCallResult {
        let mask = self.thread().progress.signal_mask;
        if mask != 0 {
            // This returns at once, and makes Linux restore the thread's own mask after the handler.
            self.start_on_linux(Sysno::rt_sigsuspend, [mask, 8])?;
        }
        Err(Errno::INTR.into())
    }

    fn wait_for_signal(&mut self, [set, info, timeout, ..]: [u64; 6]) -> TracedCallResult {
        let [awaited] = self.memory().read_words(set)?;
        if self
            .thread()
            .signals
            .keys()
            .any(|number| awaited & set_of(*number) != 0)
        {
            let number = self.execute_on_linux(Sysno::rt_sigtimedwait, [set, 0, 0, 8])?;
            if let Some(signal) = self.thread().signals.remove(&(number as i32)) {
                self.memory().write(info, &signal.to_siginfo())?;
            }
            return Ok(CallDisposition::Return(number));
        }
        if self.has_timed_out(self.read_deadline(timeout, None)?) {
            return Err(Errno::AGAIN.into());
        }
        self.block(AwaitedKernelEvent::Signals(awaited))
    }
}
