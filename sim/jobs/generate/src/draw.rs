//! The seeded random number stream from which scenarios are generated.

use rebound_engine::{RandomChooser, StreamId};

/// A deterministic stream of random values.
pub struct Draw {
    chooser: RandomChooser,
    stream: StreamId,
}

impl Draw {
    /// Creates the stream named `part` for `seed`. Streams with different names are independent.
    pub fn of(seed: u64, part: &str) -> Draw {
        let mut chooser = RandomChooser::default();
        let stream = chooser.stream(part);
        chooser.reset(seed);
        Draw { chooser, stream }
    }

    /// Returns a number in `least..=most`.
    pub fn between(&mut self, least: u64, most: u64) -> u64 {
        least + self.chooser.below(self.stream, "part", most - least + 1)
    }

    /// Returns `true` with probability `1/n`.
    pub fn once_in(&mut self, n: u64) -> bool {
        self.chooser.below(self.stream, "part", n) == 0
    }

    /// Returns one of the strings.
    pub fn one_of<'t>(&mut self, options: &[&'t str]) -> &'t str {
        self.entry::<&str>(options)
    }

    /// Returns one element of `list`.
    pub fn entry<'t, T>(&mut self, list: &'t [T]) -> &'t T {
        &list[self.chooser.below(self.stream, "part", list.len() as u64) as usize]
    }

    /// Returns a duration of `least` to `most` milliseconds in scenario syntax. It is often round,
    /// so that events coincide.
    pub(crate) fn duration_text(&mut self, least: u64, most: u64) -> String {
        format!("{}ms", self.millis(least, most))
    }

    /// Like [`Draw::duration_text`], as a number of milliseconds.
    pub(crate) fn millis(&mut self, least: u64, most: u64) -> u64 {
        let drawn = self.between(least, most);
        let round = drawn - drawn % 100;
        if self.once_in(3) && round >= least {
            round
        } else {
            drawn
        }
    }
}
