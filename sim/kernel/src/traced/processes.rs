//! The creation and the end of a traced program's processes and threads.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

use rebound_engine::Time;
use rebound_preload::traced::{Tracee, TraceeStatus};
use rustix::io::Errno;
use syscalls::Sysno;

use super::calls::{CallDisposition, SUCCESS, TracedCallResult, unsupported};
use super::descriptors::DescriptorTarget;
use super::scheduler::{AwaitedKernelEvent, TracedThread, TracedThreadState};
use super::signals::{QueuedSignal, SignalActions};
use super::timers::KernelTimerId;
use super::{ProcessChange, TracedKernel, TracedKernelError, TracedOutput, WORKING_DIRECTORY};
use crate::UPTIME;
use crate::memory::ProcessMemory;

/// The limit on processes at once, including zombies.
const MAX_PROCESSES: usize = 200;
const MAX_THREADS: usize = 2_000;
/// The limit on the processes and threads that a machine starts in its life.
const MAX_STARTS: u32 = 50_000;
/// The parent of the first process and of orphans.
const INIT_PID: u32 = 1;

/// A process of a traced program.
pub(super) struct TracedProcess {
    /// Its first thread, which Linux keeps until the process ends.
    pub(super) leader: Tracee,
    pub(super) memory: ProcessMemory,
    pub(super) parent: u32,
    pub(super) group: u32,
    pub(super) descriptors: BTreeMap<i32, DescriptorTarget>,
    pub(super) signal_actions: SignalActions,
    pub(super) working_directory: PathBuf,
    pub(super) executable: PathBuf,
    pub(super) auxiliary_vector: Vec<u8>,
}

impl TracedProcess {
    pub(super) fn first(
        pid: u32,
        leader: Tracee,
        descriptors: BTreeMap<i32, DescriptorTarget>,
    ) -> io::Result<TracedProcess> {
        Ok(TracedProcess {
            leader,
            memory: ProcessMemory::open(leader.real_id())?,
            parent: INIT_PID,
            group: pid,
            descriptors,
            signal_actions: SignalActions::default(),
            working_directory: WORKING_DIRECTORY.into(),
            executable: PathBuf::new(),
            auxiliary_vector: Vec::new(),
        })
    }

    fn fork(&self, own_pid: u32, child: Tracee) -> io::Result<TracedProcess> {
        Ok(TracedProcess {
            leader: child,
            memory: ProcessMemory::open(child.real_id())?,
            parent: own_pid,
            descriptors: self.descriptors.clone(),
            working_directory: self.working_directory.clone(),
            executable: self.executable.clone(),
            auxiliary_vector: self.auxiliary_vector.clone(),
            ..*self
        })
    }

    /// Returns whether this is a shell that waits for `child`. POSIX makes a command that ends in `&`
    /// ignore `SIGINT`.
    fn runs_in_foreground(&self, child: &TracedProcess) -> bool {
        const SHELLS: [&str; 5] = ["sh", "bash", "busybox", "dash", "zsh"];
        let ignores = |process: &TracedProcess| process.signal_actions.discards(libc::SIGINT);
        SHELLS.iter().any(|name| self.executable.ends_with(name))
            && (ignores(self) || !ignores(child))
    }

    /// Returns the path of an entry in the process's real directory below `/proc`.
    pub(super) fn real_proc_path(&self, entry: &str) -> PathBuf {
        format!("/proc/{}/{entry}", self.leader.real_id()).into()
    }
}

/// A process that has ended.
pub(super) struct ExitedChild {
    parent: u32,
    group: u32,
    wait_status: i32,
}

/// Returns whether the argument of `wait4` or `kill` selects a process. Zero has been replaced.
pub(super) fn selects(selector: i32, pid: u32, group: u32) -> bool {
    selector == -1 || selector == pid as i32 || selector == -(group as i32)
}

impl TracedKernel {
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "Linux has hundreds of calls"
    )]
    pub(super) fn process_call(
        &mut self,
        number: Sysno,
        arguments: [u64; 6],
    ) -> Option<TracedCallResult> {
        const VFORK_FLAGS: u64 = (libc::CLONE_VM | libc::CLONE_VFORK) as u64;
        let [first, second, ..] = arguments;
        let id = |id: u32| Ok(CallDisposition::Return(id.into()));
        let target = if first as u32 == 0 {
            self.current_pid
        } else {
            first as u32
        };
        let exit_status = libc::W_EXITCODE(first as i32 & 0xff, 0);
        Some(match number {
            Sysno::futex => self.futex(arguments),
            Sysno::getpid => id(self.current_pid),
            Sysno::gettid => id(self.current_tid),
            Sysno::getppid => id(self.process().parent),
            Sysno::getpgrp => id(self.process().group),
            Sysno::getpgid | Sysno::getsid => (self.processes.get(&target))
                .map_or(Err(Errno::SRCH.into()), |process| id(process.group)),
            Sysno::setpgid => self.set_group(target, second as u32),
            Sysno::setsid => self
                .set_group(self.current_pid, 0)
                .and(id(self.current_pid)),
            Sysno::set_tid_address => {
                self.thread().clear_child_tid = first;
                id(self.current_tid)
            }
            Sysno::sched_yield => Ok(CallDisposition::Yield(0)),
            Sysno::clone => self.clone_task(arguments),
            Sysno::fork => self.clone_task([0; 6]),
            Sysno::vfork => self.clone_task([VFORK_FLAGS, 0, 0, 0, 0, 0]),
            Sysno::execve => self.execve(arguments),
            Sysno::exit => self.exit_thread(exit_status),
            Sysno::exit_group => self.exit_process(exit_status),
            Sysno::wait4 => self.wait4(arguments),
            Sysno::waitid => self.waitid(arguments),
            _ => return None,
        })
    }

    fn set_group(&mut self, pid: u32, group: u32) -> TracedCallResult {
        self.processes.get_mut(&pid).ok_or(Errno::SRCH)?.group =
            if group == 0 { pid } else { group };
        SUCCESS
    }

    fn check_task_limits(&self) -> Result<(), TracedKernelError> {
        if self.processes.len() + self.zombies.len() > MAX_PROCESSES {
            Err(TracedKernelError::TooManyAtOnce(MAX_PROCESSES, "processes"))
        } else if self.threads.len() > MAX_THREADS {
            Err(TracedKernelError::TooManyAtOnce(MAX_THREADS, "threads"))
        } else if self.last_id - self.first_pid > MAX_STARTS {
            Err(TracedKernelError::TooManyInTotal(MAX_STARTS))
        } else {
            Ok(())
        }
    }

    fn clone_task(
        &mut self,
        [flags, stack, parent_tid, child_tid, tls, _]: [u64; 6],
    ) -> TracedCallResult {
        const THREAD_FLAGS: i32 =
            libc::CLONE_THREAD | libc::CLONE_FILES | libc::CLONE_FS | libc::CLONE_SIGHAND;
        // Linux would store real IDs, and would block the simulator during a `vfork`.
        const EMULATED_FLAGS: i32 = libc::CLONE_VFORK
            | libc::CLONE_PARENT_SETTID
            | libc::CLONE_CHILD_SETTID
            | libc::CSIGNAL;
        const REAL_FLAGS: i32 = libc::CLONE_VM
            | libc::CLONE_SYSVSEM
            | libc::CLONE_SETTLS
            | libc::CLONE_CHILD_CLEARTID
            | libc::CLONE_DETACHED;
        let flags = flags as i32;
        let address_if = |flag: i32, address: u64| if flags & flag == 0 { 0 } else { address };
        let is_thread = match flags & !(EMULATED_FLAGS | REAL_FLAGS) {
            0 => false,
            THREAD_FLAGS => true,
            other => return unsupported(format!("clone with the flags {other:#x}")),
        };
        let real_flags = flags & !EMULATED_FLAGS | if is_thread { 0 } else { libc::CLONE_PARENT };
        let status =
            self.start_on_linux(Sysno::clone, [real_flags as u64, stack, 0, child_tid, tls])?;
        if status != TraceeStatus::Cloned {
            return self.result_from_linux(status).map(CallDisposition::Return);
        }
        let (parent, call) = (self.thread().tracee, self.thread().registers);
        let tracee = self.tracer.adopt_child_of(parent)?;
        self.last_id += 1;
        let id = self.last_id;
        if !is_thread {
            let child = self
                .process()
                .fork(self.current_pid, tracee)
                .map_err(TracedKernelError::Lost)?;
            for target in child.descriptors.values() {
                self.retain(target);
            }
            self.processes.insert(id, child);
            self.output.push(TracedOutput::Process(
                id,
                ProcessChange::Forked {
                    parent: self.current_pid,
                },
            ));
        }
        let mut thread = TracedThread::new(if is_thread { self.current_pid } else { id }, tracee);
        thread.clear_child_tid = address_if(libc::CLONE_CHILD_CLEARTID, child_tid);
        thread.registers = tracee
            .registers()?
            .with_call(call.orig_rax, call.arguments());
        thread.finish_call(0)?;
        let child_memory = &self.processes[&thread.pid].memory;
        self.threads.insert(id, thread);
        child_memory.write(
            address_if(libc::CLONE_CHILD_SETTID, child_tid),
            &id.to_le_bytes(),
        )?;
        self.memory().write(
            address_if(libc::CLONE_PARENT_SETTID, parent_tid),
            &id.to_le_bytes(),
        )?;
        self.check_task_limits()?;
        self.thread().finish_call(id.into())?;
        if flags & libc::CLONE_VFORK != 0 {
            self.thread().state = TracedThreadState::SuspendedFor(id);
        }
        Ok(CallDisposition::Reschedule)
    }

    /// Continues the thread that has created the process `child` with `vfork`.
    pub(super) fn release_vfork_parent(&mut self, child: u32) {
        for thread in self.threads.values_mut() {
            if thread.state == TracedThreadState::SuspendedFor(child) {
                thread.state = TracedThreadState::Runnable;
            }
        }
    }

    fn exit_thread(&mut self, wait_status: i32) -> TracedCallResult {
        let pid = self.current_pid;
        if self
            .threads
            .values()
            .filter(|thread| thread.pid == pid)
            .count()
            == 1
        {
            return self.exit_process(wait_status);
        }
        let (tracee, futex) = (self.thread().tracee, self.thread().clear_child_tid);
        if tracee == self.process().leader {
            // The real thread stays stopped, because the process's files in `/proc` need it.
            self.memory().write(futex, &[0; 4])?;
        } else {
            self.tracer.resume(tracee, 0)?;
        }
        self.threads.remove(&self.current_tid);
        self.wake_futex(futex, usize::MAX, false)?;
        Ok(CallDisposition::Reschedule)
    }

    fn exit_process(&mut self, wait_status: i32) -> TracedCallResult {
        self.end_process(self.current_pid, wait_status)?;
        Ok(CallDisposition::Reschedule)
    }

    /// Kills a process and releases all that it holds.
    fn remove_process(&mut self, pid: u32) -> Option<TracedProcess> {
        let mut process = self.processes.remove(&pid)?;
        self.tracer.kill(process.leader);
        self.threads.retain(|_, thread| thread.pid != pid);
        self.futex_waiters.retain(|waiter| waiter.pid != pid);
        self.timers.retain(|id, _| !id.belongs_to(pid));
        self.zombies.retain(|_, child| child.parent != pid);
        for child in self
            .processes
            .values_mut()
            .filter(|child| child.parent == pid)
        {
            child.parent = INIT_PID;
        }
        for target in std::mem::take(&mut process.descriptors).into_values() {
            self.release(target);
        }
        self.release_vfork_parent(pid);
        Some(process)
    }

    /// Ends a process and tells its parent. All others die with the first, as in a container.
    pub(super) fn end_process(
        &mut self,
        pid: u32,
        wait_status: i32,
    ) -> Result<(), TracedKernelError> {
        let Some(ended) = self.remove_process(pid) else {
            return Ok(());
        };
        let TracedProcess { parent, group, .. } = ended;
        if pid != self.first_pid {
            let now = Time(self.clock().saturating_sub(UPTIME));
            let is_foreground = self
                .processes
                .get(&parent)
                .is_some_and(|shell| shell.runs_in_foreground(&ended));
            self.output.push(TracedOutput::Process(
                pid,
                ProcessChange::Exited {
                    at: now,
                    wait_status,
                    is_foreground,
                },
            ));
        }
        let is_terminated =
            wait_status == libc::SIGTERM && self.timers.contains_key(&KernelTimerId::Termination);
        if pid == self.first_pid
            && is_terminated
            && let Some(oldest) = self.processes.keys().next()
        {
            // A launcher such as `sh -c` or `npm start` has died without passing the signal on.
            self.first_pid = *oldest;
            self.terminate();
        } else if pid == self.first_pid {
            while let Some(other) = self.processes.keys().next() {
                self.remove_process(*other);
            }
            self.route_output()?;
            self.flush_standard_output();
            self.output.push(TracedOutput::Exited(wait_status));
        } else if let Some(process) = self.processes.get(&parent) {
            if process.signal_actions.keeps_zombies() {
                self.zombies.insert(
                    pid,
                    ExitedChild {
                        parent,
                        group,
                        wait_status,
                    },
                );
            }
            for thread in self.threads.values_mut() {
                thread.is_woken |= thread.pid == parent;
            }
            self.signal_process(parent, QueuedSignal::of_child(pid, wait_status))?;
        }
        Ok(())
    }

    /// Replaces the selector zero, which stands for the caller's process group.
    pub(super) fn resolve_selector(&self, selector: i32) -> i32 {
        if selector == 0 {
            -(self.process().group as i32)
        } else {
            selector
        }
    }

    /// Returns the ID and wait status of a selected child that has ended.
    fn find_exited_child(&self, selector: i32) -> Result<Option<(u32, i32)>, Errno> {
        let selector = self.resolve_selector(selector);
        let is_wanted = |pid: u32, parent: u32, group: u32| {
            parent == self.current_pid && selects(selector, pid, group)
        };
        let exited =
            (self.zombies.iter()).find(|(pid, child)| is_wanted(**pid, child.parent, child.group));
        let mut living = self.processes.iter();
        if exited.is_none()
            && !living.any(|(pid, child)| is_wanted(*pid, child.parent, child.group))
        {
            return Err(Errno::CHILD);
        }
        Ok(exited.map(|(pid, child)| (*pid, child.wait_status)))
    }

    fn wait4(&mut self, [selector, status, options, usage, ..]: [u64; 6]) -> TracedCallResult {
        match self.find_exited_child(selector as i32)? {
            Some((pid, wait_status)) => {
                self.zombies.remove(&pid);
                self.memory().write(status, &wait_status.to_le_bytes())?;
                self.memory()
                    .write(usage, &[0; size_of::<libc::rusage>()])?;
                Ok(CallDisposition::Return(pid.into()))
            }
            None if options as i32 & libc::WNOHANG != 0 => SUCCESS,
            None => self.block_restartable(AwaitedKernelEvent::WakeUp),
        }
    }

    fn waitid(&mut self, [kind, id, info, options, ..]: [u64; 6]) -> TracedCallResult {
        let selector = match kind as u32 {
            libc::P_ALL => -1,
            libc::P_PID => id as i32,
            libc::P_PGID => (id as i32).wrapping_neg(),
            _ => return Err(Errno::INVAL.into()),
        };
        match self.find_exited_child(selector)? {
            Some((pid, wait_status)) => {
                if options as i32 & libc::WNOWAIT == 0 {
                    self.zombies.remove(&pid);
                }
                self.succeed_with(info, &QueuedSignal::of_child(pid, wait_status).to_siginfo())
            }
            None if options as i32 & libc::WNOHANG != 0 => {
                self.succeed_with(info, &[0; size_of::<libc::siginfo_t>()])
            }
            None => self.block_restartable(AwaitedKernelEvent::WakeUp),
        }
    }
}
