//! Asks the processor for memory before it is needed.
//!
//! A large world does not fit into the cache, and an event would wait for one piece of it after the
//! other. But the queue knows which events come soon. All of this takes shared references and returns
//! nothing, so a wrong guess costs time and cannot change a run.

/// Bytes in a line of the cache.
const LINE: usize = 64;

/// How far the memory of an event has been asked for. An event passes these stages in order, and each
/// can read what the stage before it has asked for without waiting.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Stage {
    /// What the event itself names.
    First,
    /// What that points to.
    Second,
    /// What is two pointers away.
    Third,
    /// What is three pointers away.
    Fourth,
}

/// Asks for all of a value.
#[inline(always)]
pub fn whole<T>(value: &T) {
    beginning(value, size_of::<T>());
}

/// Asks for the first `bytes` of a value.
#[inline(always)]
pub fn beginning<T>(value: &T, bytes: usize) {
    let start = std::ptr::from_ref(value).cast::<u8>();
    let ask = |offset| branches::prefetch_read_data::<u8, 1>(start.wrapping_add(offset));
    for line in 0..bytes.div_ceil(LINE) {
        ask(line * LINE);
    }
    // It may begin in the middle of a line, and so reach into one more.
    if align_of::<T>() < bytes.min(LINE) {
        ask(bytes - 1);
    }
}

/// Asks for an element of a list, if there is one at `index`.
#[inline(always)]
pub fn element<T>(list: &[T], index: usize) {
    if let Some(value) = list.get(index) {
        whole(value);
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::Stage::{self, First, Fourth, Second, Third};
    use crate::{Agenda, Chooser, Limits, Phase, TieBreak, Time, World};

    /// Counts the events that had passed all stages when they came.
    struct Watcher {
        is_large: bool,
        stages: RefCell<Vec<Vec<Stage>>>,
        prepared: usize,
    }

    impl World for Watcher {
        type Event = usize;

        fn handle(&mut self, event: usize, _: &mut Agenda<usize>) {
            let stages = &self.stages.get_mut()[event];
            self.prepared += usize::from(stages == &[First, Second, Third, Fourth]);
        }

        fn enter(&mut self, _: Phase, _: &mut Agenda<usize>) {}

        fn settled(&self) -> bool {
            false
        }

        fn backlog(&self) -> u64 {
            0
        }

        fn is_large(&self) -> bool {
            self.is_large
        }

        fn prefetch(&self, event: usize, stage: Stage, _: &Chooser) {
            self.stages.borrow_mut()[event].push(stage);
        }
    }

    #[test]
    fn most_events_of_a_large_world_pass_all_stages_before_they_come() {
        let [small, large] = [false, true].map(|is_large| {
            let mut agenda = Agenda::new(TieBreak::Fifo);
            for event in 0..1_000 {
                agenda.schedule(Time(event as u64 * 20_000), event);
            }
            let stages = RefCell::new(vec![Vec::new(); 1_000]);
            let mut world = Watcher {
                is_large,
                stages,
                prepared: 0,
            };
            let limits = Limits {
                heal_at: Time::ZERO,
                load_until: Time::ZERO,
                deadline: Time::NEVER,
                max_events: u64::MAX,
                max_backlog: u64::MAX,
                max_memory: u64::MAX,
            };
            agenda.run(&mut world, &limits);
            world.prepared
        });
        assert!(small == 0 && large > 800, "{small}, {large}");
    }
}
