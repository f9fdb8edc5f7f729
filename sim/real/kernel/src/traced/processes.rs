//! The creation and the end of a traced program's processes and threads.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

use rebound_preload::traced::{Tracee, TraceeStatus};
use rustix::io::Errno;

use super::descriptors::DescriptorTarget;
use super::signals::{QueuedSignal, SignalActions};
use super::substitution::ImageRole;
use super::threads::{TracedThread, TracedThreadState};
use super::timers::KernelTimerId;
use super::{ProcessChange, TracedKernel, TracedOutput, WORKING_DIRECTORY};
use crate::arch::{self, Sysno};
use crate::calls::machine::ResourceLimits;
use crate::calls::time::simulated_time;
use crate::calls::{
    CallDisposition, CallHandler, CallResult, Caller, SUCCESS, futex, returning, system_calls,
};
use crate::error::{KernelError, unsupported};
use crate::memory::{Address, ProcessMemory};

pub(super) fn handlers() -> Vec<CallHandler<TracedKernel>> {
    system_calls! { kernel: TracedKernel;
        getpid() => returning(kernel.current_pid),
        gettid() => returning(kernel.current_tid),
        getppid() => returning(kernel.process().parent),
        getpgrp() => returning(kernel.process().group),
        getpgid(pid) => returning(kernel.process_or_caller(pid)?.group),
        getsid(pid) => returning(kernel.process_or_caller(pid)?.session),
        setpgid(pid, group) => kernel.set_group(pid, group),
        setsid() => {
            let pid = kernel.current_pid;
            let process = kernel.process_mut();
            process.session = pid;
            process.group = pid;
            returning(pid)
        },
        set_tid_address(address) => {
            kernel.thread().clear_child_tid = address;
            returning(kernel.current_tid)
        },
        clone(flags, stack, parent_tid, fourth, fifth) => {
            let [child_tid, tls] = arch::reorder_clone_arguments([fourth, fifth]);
            kernel.clone_task(flags, [stack, parent_tid, child_tid, tls])
        },
        fork() => kernel.clone_task(0, [0; 4]),
        vfork() => kernel.clone_task(libc::CLONE_VM | libc::CLONE_VFORK, [0; 4]),
        execve(path, arguments, environment) => kernel.execve(path, arguments, environment),
        exit(code: i32) => kernel.exit_thread(libc::W_EXITCODE(code & 0xff, 0)),
        exit_group(code: i32) => kernel.exit_process(libc::W_EXITCODE(code & 0xff, 0)),
    }
}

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
    pub(super) role: ImageRole,
    /// The next free offsets in the two areas of [`rebound_preload::layout`].
    pub(super) library_offset: u64,
    pub(super) allocation_offset: u64,
    pub(super) session: u32,
    pub(super) limits: ResourceLimits,
    pub(super) parent_death_signal: Option<QueuedSignal>,
    /// True between `SIGSTOP` and `SIGCONT`.
    pub(super) is_stopped: bool,
    /// The wait status of the latest of those signals, until the parent has waited for it.
    pub(super) unreported_status: Option<i32>,
    /// The virtual nanoseconds that have passed while its threads ran.
    pub(super) processor_time: u64,
    /// The monotonic clock when it was created. The first process has none before its first turn.
    pub(super) started_at: Option<u64>,
    /// The bound of its threads' wake-up delays, in nanoseconds.
    pub(super) slowness: u64,
}

impl TracedProcess {
    pub(super) fn first(
        pid: u32,
        leader: Tracee,
        descriptors: BTreeMap<i32, DescriptorTarget>,
        slowness: u64,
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
            role: ImageRole::Unrelated,
            library_offset: 0,
            allocation_offset: 0,
            session: pid,
            limits: ResourceLimits::default(),
            parent_death_signal: None,
            is_stopped: false,
            unreported_status: None,
            processor_time: 0,
            started_at: None,
            slowness,
        })
    }

    fn fork(
        &self,
        own_pid: u32,
        child: Tracee,
        slowness: u64,
        now: u64,
    ) -> io::Result<TracedProcess> {
        Ok(TracedProcess {
            leader: child,
            memory: ProcessMemory::open(child.real_id())?,
            parent: own_pid,
            descriptors: self.descriptors.clone(),
            working_directory: self.working_directory.clone(),
            executable: self.executable.clone(),
            limits: self.limits.clone(),
            parent_death_signal: None,
            unreported_status: None,
            processor_time: 0,
            started_at: Some(now),
            slowness,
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
    pub(super) parent: u32,
    pub(super) group: u32,
    pub(super) wait_status: i32,
}

/// Returns whether the argument of `wait4` or `kill` selects a process. Zero has been replaced.
pub(super) fn selects(selector: i32, pid: u32, group: u32) -> bool {
    selector == -1 || selector == pid as i32 || selector == -(group as i32)
}

impl TracedKernel {
    fn process_or_caller(&mut self, pid: u32) -> Result<&mut TracedProcess, Errno> {
        self.processes
            .get_mut(if pid == 0 { &self.current_pid } else { &pid })
            .ok_or(Errno::SRCH)
    }

    fn set_group(&mut self, pid: u32, group: u32) -> CallResult {
        let group = [group, pid]
            .into_iter()
            .find(|id| *id != 0)
            .unwrap_or(self.current_pid);
        self.process_or_caller(pid)?.group = group;
        SUCCESS
    }

    pub(super) fn wake_threads_of(&mut self, pid: u32) {
        for thread in self.threads.values_mut() {
            thread.is_woken |= thread.pid == pid;
        }
    }

    fn check_task_limits(&self) -> Result<(), KernelError> {
        if self.processes.len() + self.zombies.len() > MAX_PROCESSES {
            Err(KernelError::TooManyAtOnce(MAX_PROCESSES, "processes"))
        } else if self.threads.len() > MAX_THREADS {
            Err(KernelError::TooManyAtOnce(MAX_THREADS, "threads"))
        } else if self.last_id - self.first_pid > MAX_STARTS {
            Err(KernelError::TooManyInTotal(MAX_STARTS))
        } else {
            Ok(())
        }
    }

    /// Serves `clone`, `fork` and `vfork`. Linux creates the real task, which gets a virtual ID.
    fn clone_task(
        &mut self,
        flags: i32,
        [stack, parent_tid, child_tid, tls]: [Address; 4],
    ) -> CallResult {
        const THREAD_FLAGS: i32 =
            libc::CLONE_THREAD | libc::CLONE_FILES | libc::CLONE_FS | libc::CLONE_SIGHAND;
        // Linux would store real IDs, and would block the simulator during a `vfork`.
        const EMULATED_FLAGS: i32 = libc::CLONE_VFORK
            | libc::CLONE_PARENT_SETTID
            | libc::CLONE_CHILD_SETTID
            | libc::CLONE_PIDFD
            | libc::CSIGNAL;
        const REAL_FLAGS: i32 = libc::CLONE_VM
            | libc::CLONE_SYSVSEM
            | libc::CLONE_SETTLS
            | libc::CLONE_CHILD_CLEARTID
            | libc::CLONE_DETACHED;

        let address_if = |flag: i32, address: u64| if flags & flag == 0 { 0 } else { address };
        let is_thread = match flags & !(EMULATED_FLAGS | REAL_FLAGS) {
            0 => false,
            THREAD_FLAGS => true,
            other => return unsupported(format!("clone with the flags {other:#x}")),
        };

        // `CLONE_PARENT` makes each real process a child of the simulator, which reaps it.
        let real_flags = flags & !EMULATED_FLAGS | if is_thread { 0 } else { libc::CLONE_PARENT };
        let [fourth, fifth] = arch::reorder_clone_arguments([child_tid, tls]);
        let status =
            self.start_on_linux(Sysno::clone, [real_flags as u64, stack, 0, fourth, fifth])?;
        if status != TraceeStatus::Cloned {
            return self.result_from_linux(status).map(CallDisposition::Return);
        }

        let parent = self.thread().tracee;
        let call = self.thread().registers;
        let tracee = self.tracer.adopt_child_of(parent)?;
        self.last_id += 1;
        let id = self.last_id;
        if !is_thread {
            self.register_forked_process(id, tracee)?;
        }

        // The child returns from the same call, with the result 0.
        let mut thread = TracedThread::new(
            if is_thread { self.current_pid } else { id },
            tracee,
            self.credentials().clone(),
        );
        thread.clear_child_tid = address_if(libc::CLONE_CHILD_CLEARTID, child_tid);
        thread.registers = tracee
            .registers()?
            .with_call(call.call_number() as u64, call.arguments());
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
        if flags & libc::CLONE_PIDFD != 0 {
            let fd = self.open_pidfd(id, 0)?;
            self.memory().write(parent_tid, &fd.to_le_bytes())?;
        }

        self.check_task_limits()?;
        self.thread().finish_call(id.into())?;
        if flags & libc::CLONE_VFORK != 0 {
            self.thread().state = TracedThreadState::SuspendedFor(id);
        }
        Ok(CallDisposition::Reschedule)
    }

    /// Adds the process `pid`, a copy of the current one with the same open files.
    fn register_forked_process(&mut self, pid: u32, tracee: Tracee) -> Result<(), KernelError> {
        let parent = self.current_pid;
        let slowness = self.schedule.draw_slowness();
        let child = self
            .process()
            .fork(parent, tracee, slowness, self.clock())
            .map_err(KernelError::Lost)?;
        for target in child.descriptors.values() {
            self.retain(target);
        }

        self.processes.insert(pid, child);
        self.track_fork(pid);
        self.output
            .push(TracedOutput::Process(pid, ProcessChange::Forked { parent }));
        Ok(())
    }

    /// Continues the thread that has created the process `child` with `vfork`.
    pub(super) fn release_vfork_parent(&mut self, child: u32) {
        for thread in self.threads.values_mut() {
            if thread.state == TracedThreadState::SuspendedFor(child) {
                thread.state = TracedThreadState::Runnable;
            }
        }
    }

    fn exit_thread(&mut self, wait_status: i32) -> CallResult {
        let pid = self.current_pid;
        let threads = self.threads.values().filter(|thread| thread.pid == pid);
        if threads.count() == 1 {
            return self.exit_process(wait_status);
        }

        let tracee = self.thread().tracee;
        let futex = self.thread().clear_child_tid;
        if tracee == self.process().leader {
            // The real thread stays stopped, because the process's files in `/proc` need it.
            self.memory().write(futex, &[0; 4])?;
        } else {
            self.tracer.resume(tracee, 0)?;
        }

        self.threads.remove(&self.current_tid);
        futex::wake(self, futex, u32::MAX, false)?;
        Ok(CallDisposition::Reschedule)
    }

    fn exit_process(&mut self, wait_status: i32) -> CallResult {
        self.tracer.watchdog.check_memory(self.process().leader)?;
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
    pub(super) fn end_process(&mut self, pid: u32, wait_status: i32) -> Result<(), KernelError> {
        // A write through a mapping has no result, so Linux reports a full disk with this signal.
        let has_bus_error =
            libc::WIFSIGNALED(wait_status) && libc::WTERMSIG(wait_status) == libc::SIGBUS;
        if has_bus_error && crate::directory::is_full() {
            return Err(KernelError::Exhausted(Errno::NOSPC.into()));
        }

        let children = self
            .processes
            .iter()
            .filter(|(_, child)| child.parent == pid);
        let death_signals: Vec<_> = children
            .filter_map(|(id, child)| Some((*id, child.parent_death_signal?)))
            .collect();
        let Some(ended) = self.remove_process(pid) else {
            return Ok(());
        };
        let TracedProcess { parent, group, .. } = ended;
        self.track_exit(pid, parent);

        if pid != self.first_pid {
            let now = simulated_time(self.clock());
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

        // The `Termination` timer exists once the simulation has sent `SIGTERM` to the machine.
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
            self.wake_threads_of(parent);
            self.signal_process(parent, QueuedSignal::of_child(pid, wait_status))?;
        }

        for (child, signal) in death_signals {
            self.signal_process(child, signal)?;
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
}
