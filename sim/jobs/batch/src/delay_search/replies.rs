//! Finds the replies of a failing run that differ from those of passing runs in a way that matters.
//!
//! A reply is compared as a multiset of *terms*. A term matters if all passing runs agree on it, so
//! offsets, times and counters that vary between them are ignored.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;

use super::alignment::{AlignedRuns, RunRequest, pattern_of};

/// A reply of up to this many characters is compared and quoted whole.
const SHORT_REPLY_CHARS: usize = 80;

/// A word of this length with a digit is an ID.
const ID_CHARS: usize = 32;

/// The steps after a reply in which a test can still be reading its results and cleaning up.
const MAX_LATER_STEPS: usize = 10;

/// How likely a difference is to decide a test, the most likely first.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ReplySignificance {
    /// Other words, such as an error or another state.
    Words,
    /// Another number in a short reply.
    Number,
    /// Another number among many, which a few passing runs can agree on by chance.
    Detail,
}

/// A term whose number of occurrences sets the failing reply apart.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct DifferingTerm {
    pub text: String,
    /// True if the failing reply has it less often than every passing one, and false if more often.
    pub is_lacking: bool,
    /// The count of a passing reply that is nearest to that of the failing one.
    bound: usize,
}

impl DifferingTerm {
    /// Returns how often a reply must have the term to differ from the other kind, if more than once.
    pub(super) fn repeats(&self) -> Option<usize> {
        let count = self.bound + usize::from(!self.is_lacking);
        (count > 1).then_some(count)
    }

    fn differs_in(&self, terms: &TermCounts) -> bool {
        let count = count_of(terms, &self.text);
        if self.is_lacking {
            count < self.bound
        } else {
            count > self.bound
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct ReplyDifference {
    /// The index of the request in the failing run.
    pub request: usize,
    pub significance: ReplySignificance,
    /// True if the test has asked again, and has then got a usual reply.
    pub is_recovered: bool,
    pub terms: Vec<DifferingTerm>,
}

impl ReplyDifference {
    /// Returns the terms that set `reply` apart too.
    pub(super) fn remaining_in(&self, reply: &str) -> Vec<&DifferingTerm> {
        let counts = count_terms(reply);
        let terms = self.terms.iter();
        terms.filter(|term| term.differs_in(&counts)).collect()
    }
}

type TermCounts = BTreeMap<String, usize>;

fn count_terms(reply: &str) -> TermCounts {
    let mut counts = TermCounts::new();
    for term in terms_of(reply) {
        *counts.entry(term).or_default() += 1;
    }
    counts
}

fn count_of(terms: &TermCounts, text: &str) -> usize {
    terms.get(text).copied().unwrap_or(0)
}

/// Returns whether a reply is quoted whole.
pub(super) fn is_short(reply: &str) -> bool {
    reply.starts_with('-') || reply.chars().count() <= SHORT_REPLY_CHARS
}

/// Returns the terms of a reply in order: its words, and a short reply itself, whose order counts. A
/// number is joined to the name before it, as in the arrays of Sentinel.
fn terms_of(reply: &str) -> Vec<String> {
    let mut terms = Vec::new();
    let mut name = None;

    for word in reply.split([' ', ',']).filter(|word| !word.is_empty()) {
        let has_digit = word.contains(|letter: char| letter.is_ascii_digit());
        let is_number = word.trim_start_matches(':').parse::<i64>().is_ok();
        let is_id = has_digit && word.split([':', '=']).any(|part| part.len() >= ID_CHARS);

        match name {
            Some(name) if is_number => terms.push(format!("{name} {word}")),
            Some(_) | None if is_id => {}
            Some(_) | None => terms.push(word.to_owned()),
        }
        name = if has_digit { None } else { Some(word) };
    }

    if is_short(reply) && terms.len() != 1 {
        terms.push(reply.to_owned());
    }
    terms
}

fn shape_of(term: &str) -> String {
    pattern_of(term, usize::MAX)
}

/// Compares one reply with those of passing runs. Returns `None` if it is like them.
pub(super) fn compare(
    reply: &str,
    passing: &[&str],
) -> Option<(ReplySignificance, Vec<DifferingTerm>)> {
    let own = count_terms(reply);
    let others: Vec<TermCounts> = passing.iter().map(|reply| count_terms(reply)).collect();
    let own_shapes: BTreeSet<String> = own.keys().map(|term| shape_of(term)).collect();
    let other_terms = others.iter().flat_map(TermCounts::keys);
    let other_shapes: BTreeSet<String> = other_terms.map(|term| shape_of(term)).collect();

    let mut words = Vec::new();
    let mut numbers = Vec::new();
    let mut unusual_numbers = Vec::new();
    let all_terms = terms_of(reply)
        .into_iter()
        .chain(terms_of(passing.first()?));

    for text in all_terms.unique() {
        let counts = others.iter().map(|terms| count_of(terms, &text));
        let (fewest, most) = counts.minmax().into_option()?;
        let count = count_of(&own, &text);
        if (fewest..=most).contains(&count) {
            continue;
        }

        let is_lacking = count < fewest;
        let shape = shape_of(&text);
        let has_number = text.contains(|letter: char| letter.is_ascii_digit());
        let is_shared = own_shapes.contains(&shape) && other_shapes.contains(&shape);
        let term = DifferingTerm {
            text,
            is_lacking,
            bound: if is_lacking { fewest } else { most },
        };

        if !has_number || !is_shared {
            words.push(term);
        } else if is_lacking {
            numbers.push(term);
        } else {
            unusual_numbers.push(term);
        }
    }

    if !words.is_empty() {
        return Some((ReplySignificance::Words, words));
    }
    if numbers.is_empty() {
        return None;
    }

    // Any run has numbers of its own. One matters only where all passing runs have the same other.
    let replaced: BTreeSet<String> = numbers.iter().map(|term| shape_of(&term.text)).collect();
    unusual_numbers.retain(|term| replaced.contains(&shape_of(&term.text)));
    numbers.extend(unusual_numbers);

    let significance = if is_short(reply) {
        ReplySignificance::Number
    } else {
        ReplySignificance::Detail
    };
    Some((significance, numbers))
}

/// Returns the differences of the failing run, in order of time.
pub(super) fn find_differences(runs: &AlignedRuns<'_>) -> Vec<ReplyDifference> {
    let mut differences = Vec::new();
    for index in runs.last_of_each_step() {
        let request = runs.failing(index);
        let counterparts = runs.counterparts(index);
        let passing: Vec<&str> = counterparts.into_iter().map(RunRequest::reply).collect();
        if request.text().is_none() {
            continue;
        }
        let Some((significance, terms)) = compare(request.reply(), &passing) else {
            continue;
        };

        let mut difference = ReplyDifference {
            request: index,
            significance,
            is_recovered: false,
            terms,
        };
        difference.is_recovered = (runs.repetitions(index))
            .any(|later| difference.remaining_in(later.reply()).is_empty());
        differences.push(difference);
    }
    differences
}

/// Returns the difference to report if no experiment confirms one. A test that has gone on for many
/// steps after a reply has usually not minded it, unless that reply is an error.
pub(super) fn likely_cause<'d>(
    runs: &AlignedRuns<'_>,
    differences: &'d [ReplyDifference],
) -> Option<&'d ReplyDifference> {
    let difference = clearest(runs, differences)?;
    let steps = runs.last_of_each_step();
    let later_steps = steps.range(difference.request + 1..).count();
    (is_error(runs, difference) || later_steps <= MAX_LATER_STEPS).then_some(difference)
}

fn is_error(runs: &AlignedRuns<'_>, difference: &ReplyDifference) -> bool {
    runs.failing(difference.request).reply().starts_with('-')
}

/// Returns the first error among the clear differences, or else the most significant. All passing runs
/// must agree on what the reply lacks, and one run alone does not show what varies anyway.
pub(super) fn clearest<'d>(
    runs: &AlignedRuns<'_>,
    differences: &'d [ReplyDifference],
) -> Option<&'d ReplyDifference> {
    let is_clear = |difference: &&ReplyDifference| {
        let is_alike =
            |reply: &&str| difference.remaining_in(reply).len() == difference.terms.len();
        !difference.is_recovered
            && !runs
                .interim_replies(difference.request)
                .iter()
                .any(is_alike)
            && difference.significance != ReplySignificance::Detail
            && difference.terms.iter().any(|term| term.is_lacking)
            && runs.counterparts(difference.request).len() > 1
    };
    let clear = differences.iter().filter(is_clear);
    clear.min_by_key(|difference| (!is_error(runs, difference), difference.significance))
}
