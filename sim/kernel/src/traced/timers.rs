//! The clocks, sleeps and timers of a traced program. Times are in nanoseconds.

use std::io;

use rustix::io::Errno;
use syscalls::Sysno;

use super::calls::{CallDisposition, SUCCESS, TracedCallResult, unsupported};
use super::scheduler::AwaitedKernelEvent;
use super::signals::QueuedSignal;
use super::{TracedKernel, TracedKernelError};
use crate::FileId;
use crate::files::{EmulatedCounter, EmulatedFileKind};
use crate::scheduler::NEVER;
use crate::sockets::TIMER_SLACK;
use crate::system::words_to_bytes;

pub(super) const SECOND: u64 = 1_000_000_000;

/// A C structure of seconds and a fraction. The discriminant is the unit of the fraction.
#[derive(Copy, Clone)]
pub(super) enum TimeStruct {
    Timespec = 1,
    Timeval = 1_000,
}

impl TimeStruct {
    pub(super) fn decode(self, [seconds, fraction]: [u64; 2]) -> u64 {
        (seconds.saturating_mul(SECOND)).saturating_add(fraction.saturating_mul(self as u64))
    }

    pub(super) fn encode(self, nanos: u64) -> Vec<u8> {
        words_to_bytes(&[nanos / SECOND, nanos % SECOND / self as u64])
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
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "Linux has hundreds of calls"
    )]
    pub(super) fn time_call(
        &mut self,
        number: Sysno,
        [first, second, third, fourth, ..]: [u64; 6],
    ) -> Option<TracedCallResult> {
        use TimeStruct::{Timespec, Timeval};
        let time_on = |clock: i32| self.clock() + self.shared.clock.offset_of(clock);
        let is_absolute = second as i32 & libc::TIMER_ABSTIME != 0;
        let posix = KernelTimerId::Posix {
            pid: self.current_pid,
            number: first as u32,
        };
        Some(match number {
            Sysno::clock_gettime => {
                self.succeed_with(second, &Timespec.encode(time_on(first as i32)))
            }
            Sysno::gettimeofday => {
                self.succeed_with(first, &Timeval.encode(time_on(libc::CLOCK_REALTIME)))
            }
            Sysno::time => {
                let seconds = (time_on(libc::CLOCK_REALTIME) / SECOND) as i64;
                self.succeed_with(first, &seconds.to_le_bytes())
                    .and(Ok(CallDisposition::Return(seconds)))
            }
            Sysno::nanosleep => self.sleep(first, None, second),
            Sysno::clock_nanosleep if is_absolute => self.sleep(third, Some(first as i32), 0),
            Sysno::clock_nanosleep => self.sleep(third, None, fourth),
            Sysno::alarm => self.alarm(first as u32),
            Sysno::setitimer | Sysno::getitimer if first as i32 != libc::ITIMER_REAL => {
                unsupported("setitimer for processor time")
            }
            Sysno::setitimer | Sysno::getitimer => {
                let (id, pid) = (KernelTimerId::Alarm(self.current_pid), self.current_pid);
                self.timers
                    .entry(id)
                    .or_insert(KernelTimer::signalling(pid, libc::SIGALRM));
                let settings = if number == Sysno::setitimer {
                    [second, third]
                } else {
                    [0, second]
                };
                self.exchange_timer(id, Timeval, false, settings)
            }
            Sysno::timer_create => self.create_timer(first as i32, second, third),
            Sysno::timer_settime => {
                self.exchange_timer(posix, Timespec, is_absolute, [third, fourth])
            }
            Sysno::timer_gettime => self.exchange_timer(posix, Timespec, false, [0, second]),
            Sysno::timer_delete => self
                .timers
                .remove(&posix)
                .map_or(Err(Errno::INVAL.into()), |_| SUCCESS),
            Sysno::timerfd_create => {
                let file = self
                    .files
                    .create(EmulatedFileKind::Counter(EmulatedCounter::default()));
                let timer = KernelTimer::disarmed(first as i32, TimerNotification::Counter(file));
                self.timers.insert(KernelTimerId::Timerfd(file), timer);
                self.install_emulated(file, second)
            }
            Sysno::timerfd_settime => self.exchange_timerfd(first, is_absolute, [third, fourth]),
            Sysno::timerfd_gettime => self.exchange_timerfd(first, false, [0, second]),
            _ => return None,
        })
    }

    /// Returns the deadline of a call with this timeout.
    pub(super) fn deadline_after(&self, timeout: u64) -> u64 {
        let slack = if timeout == 0 { 0 } else { TIMER_SLACK };
        (self.clock() + slack).saturating_add(timeout)
    }

    /// Returns the duration until `time`, which is one already unless it is absolute on a clock.
    fn duration_until(&self, time: u64, absolute_on: Option<i32>) -> u64 {
        time.saturating_sub(
            absolute_on.map_or(0, |clock| self.clock() + self.shared.clock.offset_of(clock)),
        )
    }

    /// Reads a `struct timespec` as a deadline. A null pointer means none.
    pub(super) fn read_deadline(&self, timespec: u64, absolute_on: Option<i32>) -> io::Result<u64> {
        if timespec == 0 {
            return Ok(NEVER);
        }
        let time = TimeStruct::Timespec.decode(self.memory().read_words(timespec)?);
        Ok(self.deadline_after(self.duration_until(time, absolute_on)))
    }

    /// Returns the time until the deadline of the current call.
    pub(super) fn call_time_left(&mut self) -> u64 {
        let deadline = self.thread().progress.deadline.unwrap_or(0);
        deadline.saturating_sub(self.clock() + TIMER_SLACK)
    }

    fn sleep(
        &mut self,
        timespec: u64,
        absolute_on: Option<i32>,
        remaining: u64,
    ) -> TracedCallResult {
        // Even a sleep of zero lets other threads run.
        if self.has_timed_out(
            self.read_deadline(timespec, absolute_on)?
                .max(self.deadline_after(1)),
        ) {
            return SUCCESS;
        }
        self.block(AwaitedKernelEvent::WakeUp)
            .or_else(|interrupted| {
                let left = self.call_time_left();
                self.memory()
                    .write(remaining, &TimeStruct::Timespec.encode(left))?;
                Err(interrupted)
            })
    }

    fn alarm(&mut self, seconds: u32) -> TracedCallResult {
        let (pid, now) = (self.current_pid, self.clock());
        let mut timer = KernelTimer::signalling(pid, libc::SIGALRM);
        if seconds > 0 {
            timer.due = now + u64::from(seconds) * SECOND;
        }
        let previous = self.timers.insert(KernelTimerId::Alarm(pid), timer);
        let left = previous.map_or(0, |timer| timer.time_left(now));
        Ok(CallDisposition::Return(left.div_ceil(SECOND) as i64))
    }

    fn create_timer(&mut self, clock: i32, event: u64, result: u64) -> TracedCallResult {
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

    fn exchange_timerfd(
        &mut self,
        fd: u64,
        is_absolute: bool,
        [new, old]: [u64; 2],
    ) -> TracedCallResult {
        let file = self.emulated_file(fd)?.ok_or(Errno::INVAL)?;
        if new != 0 {
            self.files.counter(file).ok_or(Errno::INVAL)?.value = 0;
        }
        self.exchange_timer(
            KernelTimerId::Timerfd(file),
            TimeStruct::Timespec,
            is_absolute,
            [new, old],
        )
    }

    /// Applies the setting at `new` and writes the previous one to `old`. Either may be null.
    fn exchange_timer(
        &mut self,
        id: KernelTimerId,
        layout: TimeStruct,
        is_absolute: bool,
        [new, old]: [u64; 2],
    ) -> TracedCallResult {
        let timer = *self.timers.get(&id).ok_or(Errno::INVAL)?;
        if new != 0 {
            let period = layout.decode(self.memory().read_words(new)?);
            let due = match layout.decode(self.memory().read_words(new + 16)?) {
                0 => NEVER,
                time => self
                    .clock()
                    .saturating_add(self.duration_until(time, is_absolute.then_some(timer.clock))),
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

    pub(super) fn fire_timers(&mut self) -> Result<(), TracedKernelError> {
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
