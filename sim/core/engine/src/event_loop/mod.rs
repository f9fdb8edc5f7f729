//! The event loop, which runs a simulation in virtual time until it settles or reaches a limit.

mod prefetcher;

use self::prefetcher::EventCachePrefetcher;
use crate::chooser::{RandomChooser, StreamId};
use crate::prefetch::Stage;
use crate::queue::EventQueue;
use crate::time::Time;

/// The number of events between two checks of the backlog and memory budgets.
const BUDGET_CHECK_INTERVAL: u64 = 256;

/// A simulated system, as the event loop sees it.
pub trait SimulatedSystem {
    /// The type of its scheduled events.
    type Event: Copy;

    /// Handles an event that is due.
    fn handle(&mut self, event: Self::Event, scheduler: &mut Scheduler<Self::Event>);

    /// Enters a phase of the run.
    fn enter(&mut self, phase: PostFaultPhase, scheduler: &mut Scheduler<Self::Event>);

    /// Returns whether all work has finished.
    ///
    /// It is called after each event once the load has ended, so it must be cheap.
    fn settled(&self) -> bool;

    /// Returns the number of queued items, such as messages in flight and open connections. It is
    /// compared periodically with [`RunLimits::max_backlog`].
    fn backlog(&self) -> u64;

    /// Returns the work done so far, for worlds in which one event can do any amount of it.
    ///
    /// It is compared with [`RunLimits::max_events`] after each event, so it must be cheap.
    fn work(&self) -> u64 {
        0
    }

    /// Returns the bytes in use, which are compared periodically with [`RunLimits::max_memory`].
    ///
    /// The result must not depend on earlier runs of the same world.
    fn memory(&self) -> u64 {
        0
    }

    /// Returns how many times the periodic budget checks are thinned out, for a world in which they
    /// are expensive. It must not change during a run.
    fn budget_check_stride(&self) -> u64 {
        1
    }

    /// Runs every few hundred events. It may [`stop`](Scheduler::stop) the run, but must not
    /// otherwise change it.
    fn on_interval(&mut self, _scheduler: &mut Scheduler<Self::Event>) {}

    /// Returns whether the world exceeds the CPU cache, so that prefetching pays.
    fn is_large(&self) -> bool {
        false
    }

    /// Prefetches for an event that is probably due soon. The event may also have happened already.
    fn prefetch(&self, _event: Self::Event, _stage: Stage, _chooser: &RandomChooser) {}

    /// Returns whether external input, such as bytes on a real socket, can still arrive.
    fn is_open(&self) -> bool {
        false
    }

    /// Returns an earlier deadline than that of the limits, which applies once the system is no
    /// longer [open](Self::is_open).
    fn deadline_once_closed(&self) -> Time {
        Time::NEVER
    }

    /// Returns the time of the next external input if it is before `until`, the next scheduled
    /// event.
    ///
    /// It may block in real time. It is called only while the world [is open](SimulatedSystem::is_open).
    fn next_input(&mut self, _now: Time, _until: Time) -> Option<Time> {
        None
    }

    /// Consumes the input that [`SimulatedSystem::next_input`] announced, after all events up to its time.
    fn take_input(&mut self, _agenda: &mut Scheduler<Self::Event>) {}
}

/// A phase that follows the initial fault phase of a run.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum PostFaultPhase {
    /// Faults end and everything heals.
    Healing,
    /// No new work starts; work in progress must end.
    Draining,
}

/// The start times of the phases, and the budgets of a run.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct RunLimits {
    /// The start of [`PostFaultPhase::Healing`].
    pub heal_at: Time,
    /// The start of [`PostFaultPhase::Draining`]. It must not be before `heal_at`.
    pub load_until: Time,
    /// The liveness bound, at which a run that has not settled is stopped.
    pub deadline: Time,
    /// The budget for events, and separately for [`SimulatedSystem::work`].
    pub max_events: u64,
    /// The budget for pending events plus [`SimulatedSystem::backlog`].
    pub max_backlog: u64,
    /// The budget in bytes for the event queue plus [`SimulatedSystem::memory`].
    pub max_memory: u64,
}

/// The reason why a run ended.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum StopReason {
    /// All work finished.
    Settled,
    /// The liveness bound passed with work unfinished.
    Deadline,
    /// [`RunLimits::max_events`] was reached.
    EventBudget,
    /// [`RunLimits::max_events`] was reached by [`SimulatedSystem::work`].
    WorkBudget,
    /// [`RunLimits::max_backlog`] was reached.
    BacklogBudget,
    /// [`RunLimits::max_memory`] was reached.
    MemoryBudget,
}

/// The order of events at equal times.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub enum TieBreak {
    /// The order in which they were scheduled.
    #[default]
    Fifo,
    /// A random order, with one draw per event.
    Seeded,
}

/// The virtual clock, the event queue and the randomness of a run.
pub struct Scheduler<E> {
    /// The source of random choices.
    pub chooser: RandomChooser,
    queue: EventQueue<E>,
    events: u64,
    tie_break: TieBreak,
    tie_stream: StreamId,
    /// The time and the number of a pending reseed.
    reseed: Option<(Time, u64)>,
    /// Before this event count, only the work budget can stop the run.
    next_check: u64,
    /// The reason that was given to [`stop`](Self::stop).
    stop_reason: Option<StopReason>,
}

impl<E: Copy> Scheduler<E> {
    /// Creates an empty scheduler.
    pub fn new(tie_break: TieBreak) -> Scheduler<E> {
        let mut chooser = RandomChooser::default();
        let tie_stream = chooser.stream("engine/tie");
        Scheduler {
            chooser,
            queue: EventQueue::default(),
            events: 0,
            tie_break,
            tie_stream,
            reseed: None,
            next_check: 0,
            stop_reason: None,
        }
    }

    /// Prepares for a new run with `seed`, and keeps the allocations and streams.
    pub fn reset(&mut self, seed: u64) {
        self.chooser.reset(seed);
        self.queue.clear();
        self.events = 0;
        self.reseed = None;
        self.stop_reason = None;
    }

    /// Ends the run after the current event. A world calls this if that one event would exceed a
    /// budget, which is otherwise checked only periodically.
    pub fn stop(&mut self, reason: StopReason) {
        self.stop_reason.get_or_insert(reason);
        self.next_check = 0;
    }

    /// Reseeds all streams at time `at` from the seed and `future`. The run is unchanged before
    /// then.
    pub fn reseed_at(&mut self, at: Time, future: u64) {
        self.reseed = Some((at, future));
    }

    /// Returns the current virtual time.
    #[inline]
    pub fn now(&self) -> Time {
        self.chooser.now
    }

    /// Schedules `event` at `at`, or now if that has passed.
    #[inline(never)]
    pub fn schedule(&mut self, at: Time, event: E) {
        let at = at.max(self.chooser.now);
        match self.tie_break {
            TieBreak::Fifo => self.queue.push(at, 0, event),
            TieBreak::Seeded => self.schedule_with_random_tie(at, event),
        }
    }

    #[inline(never)]
    fn schedule_with_random_tie(&mut self, at: Time, event: E) {
        let tie = self.chooser.below(self.tie_stream, "order", 1 << 32) as u32;
        self.queue.push(at, tie, event);
    }

    /// Returns the number of events handled in this run.
    pub fn events(&self) -> u64 {
        self.events
    }

    /// Runs `world` until it settles or a limit stops it.
    ///
    /// An event at exactly the start of a phase runs after the phase has begun. When the queue is
    /// empty, time jumps to the next phase.
    ///
    /// # Panics
    /// If the limits are out of order. Scenario validation prevents that.
    pub fn run<W: SimulatedSystem<Event = E>>(
        &mut self,
        world: &mut W,
        limits: &RunLimits,
    ) -> StopReason {
        assert!(limits.heal_at <= limits.load_until && limits.load_until <= limits.deadline);
        for (phase, begins) in [
            (PostFaultPhase::Healing, limits.heal_at),
            (PostFaultPhase::Draining, limits.load_until),
        ] {
            if let Some(stop) = self.run_until(world, begins, limits, false) {
                return stop;
            }
            self.chooser.now = begins;
            world.enter(phase, self);
        }
        if world.settled() {
            return StopReason::Settled;
        }
        self.run_until(world, limits.deadline, limits, true)
            .unwrap_or_else(|| {
                self.chooser.now = limits
                    .deadline
                    .min(world.deadline_once_closed())
                    .max(self.now());
                StopReason::Deadline
            })
    }

    /// Runs all events and external inputs before `end`, and any reseed that is due. Returns `None`
    /// if nothing stopped the run.
    ///
    /// `draining` means that the load has ended, so the run stops as soon as the world settles.
    fn run_until<W: SimulatedSystem<Event = E>>(
        &mut self,
        world: &mut W,
        end: Time,
        limits: &RunLimits,
        draining: bool,
    ) -> Option<StopReason> {
        // The events before a reseed still draw from the old seed.
        if let Some((at, future)) = self.reseed.take_if(|(at, _)| *at < end) {
            if let Some(stop) = self.run_until(world, at, limits, draining) {
                return Some(stop);
            }
            self.chooser.reseed(future);
        }

        // While a system is open, external input (such as bytes on a real socket) may come before
        // any event, so time advances one instant at a time.
        while world.is_open() {
            let next = self.queue.earliest_time().min(end);
            if let Some(at) = world.next_input(self.now(), next) {
                assert!(self.now() <= at && at < next, "time runs forward");
                self.chooser.now = at;
                world.take_input(self);
                if draining && world.settled() {
                    return Some(StopReason::Settled);
                }
            } else if next == end {
                return None;
            } else if let Some(stop) = self.run_events(world, Time(next.0 + 1), limits, draining) {
                return Some(stop);
            }
        }

        let end = end.min(world.deadline_once_closed());
        self.run_events(world, end, limits, draining)
    }

    /// Runs the events before `end`. Returns `None` if nothing stopped the run.
    fn run_events<W: SimulatedSystem<Event = E>>(
        &mut self,
        world: &mut W,
        end: Time,
        limits: &RunLimits,
        draining: bool,
    ) -> Option<StopReason> {
        let mut prefetcher = world.is_large().then(EventCachePrefetcher::default);
        self.next_check = 0;

        while let Some((at, event)) = self.queue.pop_before(end) {
            assert!(at >= self.chooser.now, "time runs forward");
            self.chooser.now = at;
            self.events += 1;
            world.handle(event, self);
            if let Some(prefetcher) = &mut prefetcher {
                prefetcher.prefetch(world, &mut self.queue, &self.chooser);
            }

            if self.events >= self.next_check || world.work() > limits.max_events {
                if self.events.is_multiple_of(BUDGET_CHECK_INTERVAL) {
                    world.on_interval(self);
                }
                if let Some(stop) = self.reason_to_stop(world, limits, draining) {
                    return Some(stop);
                }
                // A run that is draining may settle with any event, so it is checked after each.
                if !draining {
                    let periodic = (self.events + 1).next_multiple_of(BUDGET_CHECK_INTERVAL);
                    self.next_check = periodic.min(limits.max_events);
                }
            }
        }
        None
    }

    /// Returns the reason to stop after the latest event, if there is one.
    #[inline(never)]
    fn reason_to_stop<W: SimulatedSystem>(
        &self,
        world: &W,
        limits: &RunLimits,
        draining: bool,
    ) -> Option<StopReason> {
        if self.stop_reason.is_some() {
            return self.stop_reason;
        }
        if draining && world.settled() {
            return Some(StopReason::Settled);
        }
        if self.events >= limits.max_events {
            return Some(StopReason::EventBudget);
        }
        if world.work() > limits.max_events {
            return Some(StopReason::WorkBudget);
        }
        if !(self.events).is_multiple_of(BUDGET_CHECK_INTERVAL * world.budget_check_stride()) {
            return None;
        }
        let pending = self.queue.len();
        if pending as u64 + world.backlog() > limits.max_backlog {
            return Some(StopReason::BacklogBudget);
        }
        let memory = EventQueue::<E>::memory(pending).saturating_add(world.memory());
        (memory > limits.max_memory).then_some(StopReason::MemoryBudget)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::Duration;

    /// Counts down one event per millisecond and notes what happened when.
    #[derive(Default)]
    struct Countdown {
        left: u32,
        log: Vec<(Time, &'static str)>,
        forever: bool,
        /// The action that each event performs.
        work: u64,
        taken: u64,
    }

    impl SimulatedSystem for Countdown {
        type Event = ();

        fn handle(&mut self, (): (), scheduler: &mut Scheduler<()>) {
            self.log.push((scheduler.now(), "tick"));
            self.left = self.left.saturating_sub(1);
            if self.left > 0 || self.forever {
                scheduler.schedule(scheduler.now() + Duration::millis(1), ());
            }
        }

        fn enter(&mut self, phase: PostFaultPhase, scheduler: &mut Scheduler<()>) {
            let name = match phase {
                PostFaultPhase::Healing => "heal",
                PostFaultPhase::Draining => "drain",
            };
            self.log.push((scheduler.now(), name));
        }

        fn settled(&self) -> bool {
            self.left == 0 && !self.forever
        }

        fn backlog(&self) -> u64 {
            0
        }

        fn work(&self) -> u64 {
            self.log.len() as u64 * self.work
        }

        fn memory(&self) -> u64 {
            self.taken
        }
    }

    fn limits() -> RunLimits {
        RunLimits {
            heal_at: Time(1_500_000),
            load_until: Time(3_000_000),
            deadline: Time(10_000_000),
            max_events: 1_000,
            max_backlog: 1_000,
            max_memory: 100_000,
        }
    }

    fn run(world: &mut Countdown, limits: &RunLimits) -> (StopReason, Time, u64) {
        let mut scheduler = Scheduler::new(TieBreak::Fifo);
        scheduler.reset(1);
        scheduler.schedule(Time(1_000_000), ());
        let stop = scheduler.run(world, limits);
        (stop, scheduler.now(), scheduler.events())
    }

    #[test]
    fn phases_come_in_their_places_and_a_settled_world_stops() {
        let mut world = Countdown {
            left: 4,
            ..Countdown::default()
        };
        assert_eq!(
            run(&mut world, &limits()),
            (StopReason::Settled, Time(4_000_000), 4)
        );
        let names: Vec<_> = world.log.iter().map(|(_, name)| *name).collect();
        assert_eq!(names, ["tick", "heal", "tick", "drain", "tick", "tick"]);
    }

    #[test]
    fn a_world_that_never_settles_meets_the_deadline() {
        let mut world = Countdown {
            forever: true,
            ..Countdown::default()
        };
        assert_eq!(run(&mut world, &limits()).0, StopReason::Deadline);
    }

    #[test]
    fn budgets_stop_a_run() {
        let mut world = Countdown {
            forever: true,
            ..Countdown::default()
        };
        let few = RunLimits {
            max_events: 5,
            ..limits()
        };
        assert_eq!(
            run(&mut world, &few),
            (StopReason::EventBudget, Time(5_000_000), 5)
        );
    }

    #[test]
    fn a_world_that_does_too_much_in_few_events_is_stopped() {
        let mut world = Countdown {
            forever: true,
            work: 400,
            ..Countdown::default()
        };
        let (stop, _, events) = run(&mut world, &limits());
        assert_eq!((stop, events), (StopReason::WorkBudget, 2));
    }

    #[test]
    fn a_world_that_takes_too_much_memory_is_stopped() {
        let mut world = Countdown {
            forever: true,
            taken: 200_000,
            ..Countdown::default()
        };
        let many = RunLimits {
            max_events: 1_000_000,
            deadline: Time(1_000_000_000),
            ..limits()
        };
        let (stop, _, events) = run(&mut world, &many);
        assert_eq!((stop, events), (StopReason::MemoryBudget, 256));
    }

    #[test]
    fn a_world_that_is_done_passes_to_the_end_at_once() {
        let mut world = Countdown {
            left: 1,
            ..Countdown::default()
        };
        assert_eq!(
            run(&mut world, &limits()),
            (StopReason::Settled, Time(3_000_000), 1)
        );
    }

    /// Inputs at given times, each of which schedules an event one nanosecond later.
    struct Open {
        inputs: Vec<u64>,
        seen: Vec<(u64, char)>,
    }

    impl SimulatedSystem for Open {
        type Event = char;

        fn handle(&mut self, event: char, scheduler: &mut Scheduler<char>) {
            self.seen.push((scheduler.now().0, event));
        }

        fn enter(&mut self, _: PostFaultPhase, _: &mut Scheduler<char>) {}

        fn settled(&self) -> bool {
            self.inputs.is_empty()
        }

        fn backlog(&self) -> u64 {
            0
        }

        fn is_open(&self) -> bool {
            !self.settled()
        }

        fn next_input(&mut self, _: Time, until: Time) -> Option<Time> {
            Some(Time(self.inputs[0])).filter(|at| *at < until)
        }

        fn take_input(&mut self, scheduler: &mut Scheduler<char>) {
            self.seen.push((scheduler.now().0, 'i'));
            scheduler.schedule(Time(self.inputs.remove(0) + 1), 'r');
        }
    }

    #[test]
    fn an_input_comes_after_the_events_of_its_time_and_before_later_ones() {
        let mut scheduler = Scheduler::new(TieBreak::Fifo);
        scheduler.schedule(Time(5), 'e');
        scheduler.schedule(Time(1 << 40), 'e');
        let mut world = Open {
            inputs: vec![2, 5, 30],
            seen: Vec::new(),
        };
        let limits = RunLimits {
            heal_at: Time(10),
            load_until: Time(20),
            deadline: Time(1 << 50),
            max_events: 100,
            max_backlog: 100,
            max_memory: u64::MAX,
        };
        assert_eq!(scheduler.run(&mut world, &limits), StopReason::Settled);
        assert_eq!(
            world.seen,
            [(2, 'i'), (3, 'r'), (5, 'e'), (5, 'i'), (6, 'r'), (30, 'i')]
        );
    }
}
