//! The clocks and timers of a traced program. Times are in nanoseconds.

use std::os::fd::RawFd;

use rustix::io::Errno;

use super::TracedKernel;
use super::signals::QueuedSignal;
use crate::calls::time::TimeStruct::{self, Timespec, Timeval};
use crate::calls::time::{NEVER, SECOND, duration_until};
use crate::calls::{
    CallDisposition, CallHandler, CallResult, Caller, SUCCESS, returning, system_calls,
};
use crate::error::KernelError;
use crate::files::{EmulatedCounter, EmulatedFileKind, FileId};
use crate::memory::Address;

pub(super) fn handlers() -> Vec<CallHandler<TracedKernel>> {
    system_calls! { kernel: TracedKernel;
        clock_gettime(clock, to) => kernel.succeed_with(to, &Timespec.encode(kernel.time_on(clock))),
        gettimeofday(to) => {
            kernel.succeed_with(to, &Timeval.encode(kernel.time_on(libc::CLOCK_REALTIME)))
        },
        time(to) => {
            let seconds = (kernel.time_on(libc::CLOCK_REALTIME) / SECOND) as i64;
            kernel.succeed_with(to, &seconds.to_le_bytes()).and(returning(seconds))
        },
        alarm(seconds) => kernel.alarm(seconds),
        setitimer(_which: i32, new, old) => kernel.exchange_alarm([new, old]),
        getitimer(_which: i32, old) => kernel.exchange_alarm([0, old]),
        timer_create(clock, event, to) => kernel.create_timer(clock, event, to),
        timer_settime(timer, flags, new, old) => {
            kernel.exchange_timer(kernel.posix_timer(timer), Timespec, flags, [new, old])
        },
        timer_gettime(timer, old) => {
            kernel.exchange_timer(kernel.posix_timer(timer), Timespec, 0, [0, old])
        },
        timer_delete(timer) => {
            kernel.timers.remove(&kernel.posix_timer(timer)).ok_or(Errno::INVAL)?;
            SUCCESS
        },
        timerfd_create(clock, flags) => kernel.create_timerfd(clock, flags),
        timerfd_settime(fd, flags, new, old) => kernel.exchange_timerfd(fd, flags, [new, old]),
        timerfd_gettime(fd, old) => kernel.exchange_timerfd(fd, 0, [0, old]),
    }
}

#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum KernelTimerId {
    /// The timer of `alarm` and `setitimer` in the process with this ID.
    Alarm(u32),
    /// A timer of `timer_create`.
    Posix {
        pid: u32,
        number: u32,
    },
    Timerfd(FileId),
    /// The `SIGTERM` that the world has sent.
    Termination,
}

impl KernelTimerId {
    pub(super) fn belongs_to(self, process: u32) -> bool {
        matches!(self, KernelTimerId::Alarm(pid) | KernelTimerId::Posix { pid, .. } if pid == process)
    }
}

#[derive(Copy, Clone, Debug)]
enum TimerNotification {
    Process(u32, QueuedSignal),
    Thread(u32, QueuedSignal),
    Counter(FileId),
    None,
}

#[derive(Copy, Clone, Debug)]
pub(super) struct KernelTimer {
    /// The clock to which an absolute setting refers.
    clock: i32,
    notification: TimerNotification,
    due: u64,
    /// Zero if it fires once.
    period: u64,
}

impl KernelTimer {
    fn disarmed(clock: i32, notification: TimerNotification) -> KernelTimer {
        KernelTimer {
            clock,
            notification,
            due: NEVER,
            period: 0,
        }
    }

    fn signalling(pid: u32, signal: i32) -> KernelTimer {
        let notification = TimerNotification::Process(pid, QueuedSignal::of_kernel(signal));
        KernelTimer::disarmed(libc::CLOCK_MONOTONIC, notification)
    }

    fn time_left(self, now: u64) -> u64 {
        if self.due == NEVER {
            0
        } else {
            self.due.saturating_sub(now)
        }
    }
}

impl TracedKernel {
    pub(super) fn time_on(&self, clock: libc::clockid_t) -> u64 {
        match clock {
            // A negative ID names the processor time of a given process or thread.
            ..0 | libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID => {
                self.process().processor_time
            }
            _ => self.clock() + self.clock_offset(clock),
        }
    }

    fn posix_timer(&self, number: u32) -> KernelTimerId {
        KernelTimerId::Posix {
            pid: self.current_pid,
            number,
        }
    }

    fn exchange_alarm(&mut self, settings: [Address; 2]) -> CallResult {
        let id = KernelTimerId::Alarm(self.current_pid);
        self.timers
            .entry(id)
            .or_insert(KernelTimer::signalling(self.current_pid, libc::SIGALRM));
        self.exchange_timer(id, Timeval, 0, settings)
    }

    fn create_timerfd(&mut self, clock: libc::clockid_t, flags: i32) -> CallResult {
        let file = self
            .files
            .create(EmulatedFileKind::Counter(EmulatedCounter::default()));
        let timer = KernelTimer::disarmed(clock, TimerNotification::Counter(file));
        self.timers.insert(KernelTimerId::Timerfd(file), timer);
        returning(self.install_emulated(file, flags)?)
    }

    fn alarm(&mut self, seconds: u32) -> CallResult {
        let pid = self.current_pid;
        let now = self.clock();
        let mut timer = KernelTimer::signalling(pid, libc::SIGALRM);
        if seconds > 0 {
            timer.due = now + u64::from(seconds) * SECOND;
        }

        let previous = self.timers.insert(KernelTimerId::Alarm(pid), timer);
        let left = previous.map_or(0, |timer| timer.time_left(now));
        Ok(CallDisposition::Return(left.div_ceil(SECOND) as i64))
    }

    fn create_timer(&mut self, clock: i32, event: Address, result: Address) -> CallResult {
        let pid = self.current_pid;
        // `struct sigevent`: the value, the signal and the method, and the thread.
        let [value, how, tid] = match event {
            0 => [0, libc::SIGALRM as u64, 0],
            _ => self.memory().read_words(event)?,
        };
        let signal = QueuedSignal::of_timer(how as i32, value);
        let notification = match ((how >> 32) as i32, how as i32) {
            (libc::SIGEV_NONE, _) => TimerNotification::None,
            (libc::SIGEV_SIGNAL, 1..=64) => TimerNotification::Process(pid, signal),
            (libc::SIGEV_THREAD_ID, 1..=64) => TimerNotification::Thread(tid as u32, signal),
            _ => return Err(Errno::INVAL.into()),
        };
        let id = |number| KernelTimerId::Posix { pid, number };
        let number = (0..1_024)
            .find(|number| !self.timers.contains_key(&id(*number)))
            .ok_or(Errno::AGAIN)?;
        self.timers
            .insert(id(number), KernelTimer::disarmed(clock, notification));
        self.succeed_with(result, &number.to_le_bytes())
    }

    fn exchange_timerfd(&mut self, fd: RawFd, flags: i32, [new, old]: [Address; 2]) -> CallResult {
        let file = self.emulated_file(fd)?.ok_or(Errno::INVAL)?;
        if new != 0 {
            self.files.counter(file).ok_or(Errno::INVAL)?.value = 0;
        }
        self.exchange_timer(
            KernelTimerId::Timerfd(file),
            TimeStruct::Timespec,
            flags,
            [new, old],
        )
    }

    /// Applies the setting at `new` and writes the previous one to `old`. Either may be null.
    fn exchange_timer(
        &mut self,
        id: KernelTimerId,
        layout: TimeStruct,
        flags: i32,
        [new, old]: [Address; 2],
    ) -> CallResult {
        let timer = *self.timers.get(&id).ok_or(Errno::INVAL)?;

        if new != 0 {
            let period = layout.read(self.memory(), new)?;
            let due = match layout.read(self.memory(), new + 16)? {
                0 => NEVER,
                time => self.clock().saturating_add(duration_until(
                    self,
                    time,
                    (flags & libc::TIMER_ABSTIME != 0).then_some(timer.clock),
                )),
            };
            self.timers.insert(
                id,
                KernelTimer {
                    due,
                    period,
                    ..timer
                },
            );
        }

        let previous = [timer.period, timer.time_left(self.clock())];
        self.succeed_with(old, &previous.map(|time| layout.encode(time)).concat())
    }

    /// Sends `SIGTERM` to the first process at the start of the next turn.
    pub fn terminate(&mut self) {
        let timer = KernelTimer::signalling(self.first_pid, libc::SIGTERM);
        self.timers
            .insert(KernelTimerId::Termination, KernelTimer { due: 0, ..timer });
    }

    pub(super) fn next_timer(&self) -> u64 {
        self.timers
            .values()
            .map(|timer| timer.due)
            .min()
            .unwrap_or(NEVER)
    }

    pub(super) fn fire_timers(&mut self) -> Result<(), KernelError> {
        let now = self.clock();
        while let Some(timer) = self.timers.values_mut().find(|timer| timer.due <= now) {
            let expirations = 1 + (now - timer.due).checked_div(timer.period).unwrap_or(0);
            timer.due = match timer.period {
                0 => NEVER,
                period => timer.due.saturating_add(expirations * period),
            };
            match timer.notification {
                TimerNotification::Process(pid, signal) => self.signal_process(pid, signal)?,
                TimerNotification::Thread(tid, signal) => self.signal_thread(tid, signal)?,
                TimerNotification::Counter(file) => self.files.add_to_counter(file, expirations),
                TimerNotification::None => {}
            }
        }
        Ok(())
    }
}
