//! CPU cache prefetching for the upcoming events of a large simulation.
//!
//! When events are sparse, most of the next ones are not scheduled yet, and they use the memory
//! that their predecessor just touched. Guessing the others is enough. In a *burst* each event
//! concerns a different client and the next ones are all scheduled, so the queue pops them early.

use crate::chooser::RandomChooser;
use crate::event_loop::SimulatedSystem;
use crate::prefetch::Stage;
use crate::queue::{AHEAD, EventQueue};
use crate::time::{Duration, Time};

/// The number of events over which the event rate is measured.
const SAMPLE: u32 = 64;

/// A sample that spans less time than this is a burst. With sparser events, popping them early
/// takes more time than guessing.
const BURST_SPAN: Duration = Duration(SAMPLE as u64 * 700);

/// The state of the prefetch pipeline.
pub(crate) struct EventCachePrefetcher<E> {
    /// The latest guesses, newest first.
    recent_guesses: Option<[E; 3]>,
    in_burst: bool,
    /// The start time and the event count of the current sample.
    sample: (Time, u32),
}

impl<E> Default for EventCachePrefetcher<E> {
    fn default() -> Self {
        EventCachePrefetcher {
            recent_guesses: None,
            in_burst: false,
            sample: (Time::ZERO, 0),
        }
    }
}

impl<E: Copy> EventCachePrefetcher<E> {
    /// Advances the upcoming events by one stage. Call this after each event.
    #[inline(never)]
    pub(crate) fn prefetch<W: SimulatedSystem<Event = E>>(
        &mut self,
        world: &W,
        queue: &mut EventQueue<E>,
        chooser: &RandomChooser,
    ) {
        self.count(chooser.now);
        if self.in_burst {
            queue.fill_lookahead();
            // Stages are two events apart, which is about one memory latency.
            let lookahead = |stage| queue.lookahead(AHEAD - 1 - 2 * stage as usize);
            prefetch_stages(world, lookahead, chooser);
        } else if let Some(new) = queue.guess_upcoming_event() {
            let [second, third, fourth] = self.recent_guesses.unwrap_or([new; 3]);
            self.recent_guesses = Some([new, second, third]);
            let guessed = [new, second, third, fourth];
            prefetch_stages(world, |stage| guessed.get(stage as usize).copied(), chooser);
        }
    }

    #[inline]
    fn count(&mut self, now: Time) {
        let (began, events) = &mut self.sample;
        *events += 1;
        if *events == SAMPLE {
            self.in_burst = now < *began + BURST_SPAN;
            self.sample = (now, 0);
        }
    }
}

/// Prefetches for the event at each stage. It is unrolled so that each stage is specialized.
#[inline]
fn prefetch_stages<W: SimulatedSystem>(
    world: &W,
    event_at: impl Fn(Stage) -> Option<W::Event>,
    chooser: &RandomChooser,
) {
    macro_rules! each {
        ($($stage:ident)*) => {$(
            if let Some(event) = event_at(Stage::$stage) {
                world.prefetch(event, Stage::$stage, chooser);
            }
        )*};
    }
    each!(First Second Third Fourth Fifth);
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::Stage::{self, Fifth, First, Fourth, Second, Third};
    use crate::queue::CACHED_PUSHES;
    use crate::{
        PostFaultPhase, RandomChooser, RunLimits, Scheduler, SimulatedSystem, TieBreak, Time,
    };

    /// Notes the stages that each event had passed when it came.
    struct Watcher {
        is_large: bool,
        stages: RefCell<Vec<Vec<Stage>>>,
        passed: Vec<Vec<Stage>>,
    }

    impl SimulatedSystem for Watcher {
        type Event = usize;

        fn handle(&mut self, event: usize, _: &mut Scheduler<usize>) {
            self.passed.push(self.stages.get_mut()[event].clone());
        }

        fn enter(&mut self, _: PostFaultPhase, _: &mut Scheduler<usize>) {}

        fn settled(&self) -> bool {
            false
        }

        fn backlog(&self) -> u64 {
            0
        }

        fn is_large(&self) -> bool {
            self.is_large
        }

        fn prefetch(&self, event: usize, stage: Stage, _: &RandomChooser) {
            self.stages.borrow_mut()[event].push(stage);
        }
    }

    /// Returns how many of a thousand events, `apart` nanoseconds apart, passed exactly `stages`.
    fn prepared(is_large: bool, apart: u64, stages: &[Stage]) -> usize {
        let mut scheduler = Scheduler::new(TieBreak::Fifo);
        for event in 0..1_000 {
            scheduler.schedule(Time(event as u64 * apart), event);
        }
        // Only events that were scheduled a while ago are guessed.
        for _ in 0..CACHED_PUSHES {
            scheduler.schedule(Time::NEVER, 0);
        }
        let mut world = Watcher {
            is_large,
            stages: RefCell::new(vec![Vec::new(); 1_000]),
            passed: Vec::new(),
        };
        let limits = RunLimits {
            heal_at: Time::ZERO,
            load_until: Time::ZERO,
            deadline: Time::NEVER,
            max_events: u64::MAX,
            max_backlog: u64::MAX,
            max_memory: u64::MAX,
        };
        scheduler.run(&mut world, &limits);
        let passed = world.passed.iter();
        passed.filter(|passed| *passed == stages).count()
    }

    #[test]
    fn a_small_world_does_not_prefetch() {
        assert_eq!(prepared(false, 20, &[]), 1_000);
    }

    #[test]
    fn most_events_that_are_far_apart_pass_four_stages_before_they_come() {
        let prepared = prepared(true, 20_000, &[First, Second, Third, Fourth]);
        assert!(prepared > 800, "{prepared}");
    }

    #[test]
    fn events_in_a_burst_pass_all_stages() {
        for apart in [0, 20, 500] {
            let prepared = prepared(true, apart, &[First, Second, Third, Fourth, Fifth]);
            assert!(prepared > 900, "{apart} ns apart: {prepared}");
        }
    }
}
