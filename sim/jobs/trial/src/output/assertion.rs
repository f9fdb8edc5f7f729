//! The words of a failed assertion, and its figures, such as the 44 in "44 of 46 jobs were lost".
//!
//! A message has other numbers too: times, line numbers, IDs and totals. Any change to a program
//! moves those, so a number is a figure only if the words around it say that it counts something.

use rebound_diagnosis::harm_change::HarmChange;
use rebound_scenario::results::Harm;
use rebound_scenario::scenario::programs::key_patterns::{MAX_DEPTH, key_pattern};

use super::vocabulary::{self, TIME_AND_PLACE_WORDS, TIME_UNITS, is_listed};

/// The most words after a number that can say what it counts.
const MAX_FOLLOWING_WORDS: usize = 5;

/// A word of this length is an ID, unless it is the name of an exception.
const ID_LENGTH: usize = 16;

/// Returns whether two messages differ only in their numbers and IDs.
pub fn is_same_assertion(one: &str, other: &str) -> bool {
    fixed_words(one).eq(fixed_words(other))
}

fn fixed_words(message: &str) -> impl Iterator<Item = &str> {
    let is_fixed = |word: &&str| {
        let has_no_id = word.len() < ID_LENGTH && key_pattern(word, MAX_DEPTH) == *word;
        !word.is_empty() && (has_no_id || vocabulary::names_exception(word))
    };
    let words = message.split(|letter: char| !letter.is_alphanumeric() && !"-_+/".contains(letter));
    words.filter(is_fixed)
}

/// Returns whether a figure of an assertion has clearly grown. Both messages have the same words.
pub fn has_assertion_grown(before: &str, after: &str) -> bool {
    let pairs = figures(before).into_iter().zip(figures(after));
    let mut changes =
        pairs.filter_map(|(old, new)| HarmChange::of_figures(Harm::LostData, old, new));
    changes.any(|change| change.is_regression())
}

/// Returns the length of each list in a message, and then the numbers that count a harm.
fn figures(message: &str) -> Vec<u64> {
    let (mut figures, text) = take_lists(message);
    let text = text.replace(',', ", ");
    let words: Vec<&str> = text.split_whitespace().collect();
    let numbers: Vec<Number<'_>> = (0..words.len())
        .filter_map(|index| Number::at(&words, index))
        .collect();

    // In "expected 46, got 2", the harm is the difference.
    if words
        .iter()
        .any(|word| vocabulary::is_comparison(bare(word)))
        && let [.., one, other] = &numbers[..]
    {
        figures.push(one.value.abs_diff(other.value));
        return figures;
    }

    // In "sent 46, lost 1", the first count is only a total.
    let mut counts: Vec<&Number<'_>> = numbers.iter().filter(|number| number.is_count()).collect();
    if counts.iter().any(|count| count.names_harm()) {
        counts.retain(|count| count.names_harm());
    }
    figures.extend(counts.iter().map(|count| count.value));
    figures
}

/// Returns the length of each list in brackets, and the text without those lists.
fn take_lists(message: &str) -> (Vec<u64>, String) {
    let mut lengths = Vec::new();
    let mut pieces = message.split(['[', '{']);
    let mut text = pieces.next().unwrap_or_default().to_owned();

    for piece in pieces {
        // A long message is cut off inside its list.
        let (inside, after) = piece.split_once([']', '}']).unwrap_or((piece, ""));
        let is_object = inside.contains("\":") || inside.contains("':");
        if is_object {
            text.extend([" ", inside]);
        } else {
            let items = inside.split([',', ' ']).filter(|item| !item.is_empty());
            lengths.push(items.count() as u64);
        }
        text.extend([" ", after]);
    }
    (lengths, text)
}

/// Returns a word without the punctuation around it.
fn bare(word: &str) -> &str {
    word.trim_matches(|letter| ".,:;()'\"".contains(letter))
}

/// A whole number in a message, with the words that say what it is.
struct Number<'a> {
    value: u64,
    /// The word before it, as in `lost 3` or `lost=3`. It is empty at the start of a message.
    label: &'a str,
    /// The word before the label, as in `never sent: 3`.
    qualifier: &'a str,
    /// The words after it, up to the end of its clause.
    following: Vec<&'a str>,
    /// True if its total follows it, as in `3/40` or `3 of 40`.
    has_total: bool,
}

impl<'a> Number<'a> {
    /// Reads the word at `index`, unless that is no whole number, or is a time or a place.
    fn at(words: &[&'a str], index: usize) -> Option<Number<'a>> {
        let word = words[index];
        let mut before = words[..index].iter().rev().map(|word| bare(word));
        let field = bare(word).rsplit_once(['=', ':']);
        let (label, digits) = match field {
            Some((label, digits)) => (bare(label), digits),
            None => (before.next().unwrap_or_default(), bare(word)),
        };
        let (value, total) = digits.split_once('/').unzip();
        let value = value.unwrap_or(digits).parse().ok()?;

        let mut following = Vec::new();
        if field.is_none() {
            let ends_clause = |word: &str| word.ends_with([',', ';', ':', '.', ')']);
            let pairs = words[index..].windows(2).take(MAX_FOLLOWING_WORDS);
            let in_clause = pairs.take_while(|pair| !ends_clause(pair[0]));
            following.extend(in_clause.map(|pair| bare(pair[1])));
        }

        let next = following.first().copied().unwrap_or_default();
        if is_listed(label, TIME_AND_PLACE_WORDS) || is_listed(next, TIME_UNITS) {
            return None;
        }
        Some(Number {
            value,
            label,
            qualifier: before.next().unwrap_or_default(),
            has_total: total.is_some_and(|total| !total.contains('/'))
                || ["of", "out"].contains(&next),
            following,
        })
    }

    /// Returns false for the ID in "job 44 was lost", and for the total in "1 of 46".
    fn is_count(&self) -> bool {
        let next = self.following.first().copied().unwrap_or_default();
        let begins_message = self.label.is_empty() || vocabulary::names_exception(self.label);

        self.label != "of"
            && (self.has_total
                || vocabulary::is_plural(next)
                || vocabulary::labels_count(self.label)
                || (begins_message && vocabulary::is_harm_word(next)))
    }

    fn names_harm(&self) -> bool {
        let of_label = vocabulary::is_harm_word(self.label)
            || (self.following.is_empty() && vocabulary::is_harm_word(self.qualifier));
        of_label
            || self
                .following
                .iter()
                .any(|word| vocabulary::is_harm_word(word))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns whether an assertion grows if its `#` goes from 1 to 44.
    fn grows(message: &str) -> bool {
        has_assertion_grown(&message.replace('#', "1"), &message.replace('#', "44"))
    }

    #[test]
    fn only_numbers_and_ids_may_differ_in_the_same_assertion() {
        let original = "12:00:07 cart:SJP_x8Qm2Lw-aa9T lost=1 of job-3";
        for (other, expected) in [
            ("12:00:59 cart:Bob-kaWq_omEt+iLu lost=44 of job-17", true),
            ("12:00:07 cart:ateinosrehaltudo lost=1 of job-3", true),
            ("12:00:07 cart:SJP_x8Qm2Lw-aa9T twice=1 of job-3", false),
            (
                "12:00:07 cart:ConnectionRefusedError lost=1 of job-3",
                false,
            ),
        ] {
            assert_eq!(is_same_assertion(original, other), expected, "{other}");
        }
    }

    #[test]
    fn a_count_of_harm_is_a_figure() {
        for message in [
            "# of 46 jobs were lost",
            "12:00:07 check.py:31: lost # jobs",
            "AssertionError: # missing",
            "invoices never sent: 0, sent twice: #",
            "served stale prices: #",
            "accepted=46 lost_jobs=#",
            "{\"level\":50,\"duplicates\":#}",
            "lost #/46",
            "assert # == 0",
            "expected 0, got #",
        ] {
            assert!(grows(message), "{message}");
        }

        for (before, after) in [
            ("only 45 of 46 jobs ran", "only 2 of 46 jobs ran"),
            ("AssertionError: 45 != 46", "AssertionError: 2 != 46"),
            (
                "never run: ['a-3']",
                "never run: ['a-3', 'a-4', 'a-5', 'a-6', 'a-7', 'a-",
            ),
            ("lost: 0, twice: 1", "lost: 1, twice: 0"),
        ] {
            assert!(has_assertion_grown(before, after), "{after}");
        }
    }

    #[test]
    fn no_other_number_is_one() {
        for message in [
            "job # was lost",
            "lost job #",
            "order # failed",
            "never run: [#]",
            "lost job-#",
            "12:00:# jobs were lost",
            "2026/01/# jobs were lost",
            "check.py:# jobs were lost",
            "line #: 1 of 46 jobs were lost",
            "pid=# status: # time=# 1 job was lost",
            "1 job was lost after # seconds",
            "1 of # jobs were lost",
            "sent # jobs, lost 1",
            "accepted=# lost=1",
        ] {
            assert!(!grows(message), "{message}");
        }
        assert!(!has_assertion_grown(
            "44 jobs were lost",
            "3 jobs were lost"
        ));
        assert!(!has_assertion_grown("3 jobs were lost", "4 jobs were lost"));
    }
}
