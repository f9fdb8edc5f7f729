//! Folds the lines of a story that only repeat earlier ones, as those of a busy loop do.

use std::collections::{BTreeSet, VecDeque};

use super::{StoryKind, StoryLine};
use crate::format;
use rebound_engine::Time;

/// The repetitions in a row that are shown before the others are folded.
const FIRST_SHOWN: u64 = 60;

/// The same limit once the story has folded lines, and so has shown its loop.
const FIRST_SHOWN_AGAIN: u64 = 5;

/// The repetitions that are shown after the folded ones, because they lead up to the next new line.
const LAST_SHOWN: usize = 10;

/// The lines that have been left out in a row.
struct FoldedLines<T> {
    first: (StoryLine, T),
    count: u64,
    until: Time,
}

/// A line is a repetition if an earlier one differs from it only in its numbers.
pub(super) struct RepetitionFolder<T> {
    seen: BTreeSet<String>,
    /// The repetitions since the last new line.
    streak: u64,
    max_streak: u64,
    folded: Option<FoldedLines<T>>,
    latest: VecDeque<(StoryLine, T)>,
}

impl<T: Copy> RepetitionFolder<T> {
    pub fn new() -> RepetitionFolder<T> {
        RepetitionFolder {
            seen: BTreeSet::new(),
            streak: 0,
            max_streak: FIRST_SHOWN,
            folded: None,
            latest: VecDeque::new(),
        }
    }

    /// Takes the next line, and emits those that are due.
    pub fn add(&mut self, line: &StoryLine, tag: T, emit: &mut impl FnMut(&StoryLine, T)) {
        // A log is the user's own text.
        if line.kind == StoryKind::Log || self.seen.insert(without_numbers(line)) {
            self.flush(emit);
            return emit(line, tag);
        }

        self.streak += 1;
        if self.streak <= self.max_streak {
            return emit(line, tag);
        }

        self.latest.push_back((line.clone(), tag));
        if self.latest.len() > LAST_SHOWN
            && let Some(oldest) = self.latest.pop_front()
        {
            let until = Time(oldest.0.at_ns);
            let folded = self.folded.get_or_insert(FoldedLines {
                first: oldest,
                count: 0,
                until,
            });
            folded.count += 1;
            folded.until = until;
        }
    }

    /// Ends the repetitions, and emits their summary and the last of them.
    pub fn flush(&mut self, emit: &mut impl FnMut(&StoryLine, T)) {
        self.streak = 0;
        if let Some(folded) = self.folded.take() {
            self.max_streak = FIRST_SHOWN_AGAIN;
            let (first, tag) = folded.first;
            let lines = format::count(folded.count, "more line");
            let words = format!("… {lines} like earlier ones until {}", folded.until);
            let summary = StoryLine::new(Time(first.at_ns), first.kind, first.who, words);
            emit(&summary, tag);
        }

        for (line, tag) in self.latest.drain(..) {
            emit(&line, tag);
        }
    }
}

/// Returns the text of a line without its digits, except those of names.
fn without_numbers(line: &StoryLine) -> String {
    let mut text = format!("{} ", line.who);
    let mut is_in_name = false;
    for character in line.words.chars() {
        is_in_name ^= character == '`';
        if is_in_name || !(character.is_ascii_digit() || matches!(character, '.' | ',')) {
            text.push(character);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fold(words: impl Iterator<Item = String>) -> Vec<String> {
        let mut shown = Vec::new();
        let mut emit = |line: &StoryLine, ()| shown.push(line.words.clone());
        let mut folder = RepetitionFolder::new();
        for (second, words) in (0..).zip(words) {
            let line = StoryLine::new(Time(second * 1_000_000_000), StoryKind::Node, "a", words);
            folder.add(&line, (), &mut emit);
        }
        folder.flush(&mut emit);
        shown
    }

    #[test]
    fn a_loop_keeps_its_start_its_end_and_the_next_new_line() {
        let dials = (0..1_000).map(|attempt| format!("dials `node-1` for time {attempt}"));
        let shown = fold(dials.chain(["dials `node-2` for time 0".to_owned()]));

        assert_eq!(shown.len(), 1 + 60 + 1 + 10 + 1);
        assert_eq!(
            shown[61],
            "… 929 more lines like earlier ones until 989.000000s"
        );
        assert_eq!(shown[62], "dials `node-1` for time 990");
        assert_eq!(shown[72], "dials `node-2` for time 0");
    }

    #[test]
    fn a_few_repetitions_are_all_shown() {
        let dials = || (0..71).map(|attempt| format!("dials for time {attempt}"));
        assert_eq!(fold(dials()), dials().collect::<Vec<_>>());
    }
}
