//! Recording and replay of random choices, by a stable name for each draw.
//!
//! Plain seeded runs never enter this module.

use std::collections::BTreeMap;

use compact_str::CompactString;

use crate::choice::{
    ChoiceTail, ChoiceValue, RandomChoiceName, RandomChoicePurpose, RecordedChoice, Schedule,
};
use crate::distribution::Distribution;
use crate::time::{Duration, Time};

/// An interned subject of choices, such as `app/0`.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ChoiceSubjectId(u32);

impl ChoiceSubjectId {
    pub fn index(self) -> usize {
        self.0 as usize
    }
}

/// The value of a choice that a schedule omits.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum DefaultChoice {
    /// This fixed value.
    Always(u64),
    /// Each possible value in round-robin order, so that none is starved.
    InTurn,
}

/// The unit, default and range of a choice.
#[derive(Copy, Clone, Debug)]
pub(super) struct RandomChoiceSpec {
    unit: ChoiceValueUnit,
    default: DefaultChoice,
    /// The inclusive bounds. Replayed values are clamped, since a schedule may come from another
    /// version of the scenario.
    range: (u64, u64),
    pub tail: Option<ChoiceTail>,
}

/// The unit of a choice's value.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum ChoiceValueUnit {
    Nanoseconds,
    One,
}

impl ChoiceValueUnit {
    fn to_choice_value(self, value: u64) -> ChoiceValue {
        match self {
            ChoiceValueUnit::Nanoseconds => ChoiceValue::Time(Duration(value)),
            ChoiceValueUnit::One => ChoiceValue::Number(value),
        }
    }

    fn to_raw_value(self, answer: ChoiceValue) -> Option<u64> {
        match (self, answer) {
            (ChoiceValueUnit::Nanoseconds, ChoiceValue::Time(time)) => Some(time.0),
            (ChoiceValueUnit::One, ChoiceValue::Number(number)) => Some(number),
            (ChoiceValueUnit::Nanoseconds, ChoiceValue::Number(_))
            | (ChoiceValueUnit::One, ChoiceValue::Time(_)) => None,
        }
    }
}

/// A [`RandomChoiceName`] without its topic, and with an interned subject.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RandomChoiceKey {
    pub subject: ChoiceSubjectId,
    pub part: Option<u32>,
    pub number: u32,
}

/// The number of draws so far, indexed by subject.
#[derive(Debug, Default)]
pub(super) struct RandomDrawCounts(Vec<RandomDrawsPerSubject>);

/// The number of draws about one subject, by part and topic.
#[derive(Clone, Debug, Default)]
struct RandomDrawsPerSubject {
    /// The number of each part, such as a connection, by its unique ID.
    parts: BTreeMap<u64, u32>,
    asked: BTreeMap<(Option<u32>, &'static str), u32>,
}

impl RandomDrawCounts {
    /// Counts a draw and returns its key.
    pub(crate) fn next_key(
        &mut self,
        subject: ChoiceSubjectId,
        topic: RandomChoicePurpose,
    ) -> RandomChoiceKey {
        let index = subject.index();
        if self.0.len() <= index {
            self.0.resize(index + 1, RandomDrawsPerSubject::default());
        }
        let count = &mut self.0[index];
        let part = topic.part_of.map(|whole| {
            let next = count.parts.len() as u32 + 1;
            *count.parts.entry(whole).or_insert(next)
        });
        let number = count.asked.entry((part, topic.counted_with)).or_default();
        if topic.what == topic.counted_with {
            *number += 1;
        }
        RandomChoiceKey {
            subject,
            part,
            number: *number,
        }
    }
}

/// An interner of subject names.
#[derive(Debug, Default)]
pub(super) struct ChoiceSubjectTable {
    names: Vec<CompactString>,
    by_name: BTreeMap<String, ChoiceSubjectId>,
}

impl ChoiceSubjectTable {
    pub fn number(&mut self, name: &str) -> ChoiceSubjectId {
        if let Some(subject) = self.by_name.get(name) {
            return *subject;
        }
        let subject = ChoiceSubjectId(self.names.len() as u32);
        self.names.push(name.into());
        self.by_name.insert(name.to_owned(), subject);
        subject
    }

    pub fn name(&self, subject: ChoiceSubjectId) -> &str {
        &self.names[subject.index()]
    }

    pub fn choice_name(&self, key: RandomChoiceKey, what: &str) -> RandomChoiceName {
        RandomChoiceName {
            subject: self.names[key.subject.index()].clone(),
            what: what.into(),
            part: key.part,
            number: key.number,
        }
    }
}

#[derive(Debug)]
struct ChoiceLogEntry {
    at: Time,
    key: RandomChoiceKey,
    what: &'static str,
    answer: ChoiceValue,
    calm: ChoiceValue,
}

/// The non-default choices of a run, in order.
#[derive(Debug, Default)]
pub(super) struct RandomChoiceLog {
    counts: RandomDrawCounts,
    entries: Vec<ChoiceLogEntry>,
}

impl RandomChoiceLog {
    pub fn record(
        &mut self,
        (at, subject): (Time, ChoiceSubjectId),
        topic: RandomChoicePurpose,
        spec: RandomChoiceSpec,
        value: u64,
    ) {
        let key = self.counts.next_key(subject, topic);
        let calm = spec.default_at(key.number);
        if value != calm {
            let [answer, calm] = [value, calm].map(|value| spec.unit.to_choice_value(value));
            self.entries.push(ChoiceLogEntry {
                at,
                key,
                what: topic.what,
                answer,
                calm,
            });
        }
    }

    /// Counts a choice that takes its default, and returns that value.
    pub(crate) fn count_default(
        &mut self,
        subject: ChoiceSubjectId,
        topic: RandomChoicePurpose,
        spec: RandomChoiceSpec,
    ) -> u64 {
        spec.default_at(self.counts.next_key(subject, topic).number)
    }

    pub fn choices(self, subjects: &ChoiceSubjectTable) -> Vec<RecordedChoice> {
        let choice = |entry: ChoiceLogEntry| RecordedChoice {
            at: entry.at,
            name: subjects.choice_name(entry.key, entry.what),
            answer: entry.answer,
            calm: entry.calm,
        };
        self.entries.into_iter().map(choice).collect()
    }
}

/// The source of the choices that a replayed schedule omits.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ReplayFallback {
    /// Their defaults.
    Calm,
    /// The seed.
    Seeded,
    /// The seed, except that choices with one of these topics take their defaults.
    SeededBut(&'static [&'static str]),
}

/// A choice of the replayed schedule.
#[derive(Debug)]
struct ReplayedChoice {
    key: RandomChoiceKey,
    answer: ChoiceValue,
    used: bool,
}

/// The choices of the replayed schedule about one subject and topic, sorted by key.
#[derive(Debug)]
struct ReplayedTopic {
    what: CompactString,
    choices: Vec<ReplayedChoice>,
}

impl ReplayedTopic {
    /// Returns the value of a choice and marks it as used, if the schedule has it in the right unit.
    fn take(&mut self, key: RandomChoiceKey, spec: RandomChoiceSpec) -> Option<u64> {
        let index = self.choices.binary_search_by_key(&key, |choice| choice.key);
        let choice = &mut self.choices[index.ok()?];
        let value = spec.accept(choice.answer)?;
        choice.used = true;
        Some(value)
    }
}

/// The state of a replay.
#[derive(Debug)]
pub(super) struct ScheduleReplayState {
    fallback: ReplayFallback,
    counts: RandomDrawCounts,
    /// Indexed by subject.
    given: Vec<Vec<ReplayedTopic>>,
}

impl ScheduleReplayState {
    /// Groups the choices of `schedule` by subject and topic.
    pub fn new(
        schedule: &Schedule,
        fallback: ReplayFallback,
        subjects: &mut ChoiceSubjectTable,
    ) -> ScheduleReplayState {
        let mut given: Vec<Vec<ReplayedTopic>> = Vec::new();

        // The schedule is sorted by name, so the choices of one subject and topic are adjacent.
        let mut rest = schedule.choices.iter().peekable();
        while let Some(&(first, _)) = rest.peek() {
            let subject = subjects.number(&first.subject);
            let mut choices = Vec::new();
            while let Some((name, &answer)) =
                rest.next_if(|(name, _)| name.subject == first.subject && name.what == first.what)
            {
                let key = RandomChoiceKey {
                    subject,
                    part: name.part,
                    number: name.number,
                };
                choices.push(ReplayedChoice {
                    key,
                    answer,
                    used: false,
                });
            }

            let index = subject.index();
            given.resize_with(given.len().max(index + 1), Vec::new);
            let what = first.what.clone();
            given[index].push(ReplayedTopic { what, choices });
        }

        ScheduleReplayState {
            fallback,
            counts: RandomDrawCounts::default(),
            given,
        }
    }

    /// Returns the value of a choice. `drawn` is the value that the seed gives.
    pub fn answer(
        &mut self,
        subject: ChoiceSubjectId,
        topic: RandomChoicePurpose,
        spec: RandomChoiceSpec,
        drawn: u64,
    ) -> u64 {
        let topics = self.given.get_mut(subject.index());
        let topics = topics.map_or(&mut [][..], Vec::as_mut_slice);
        // Most subjects are not in the schedule, so their draws need no counting.
        if topics.is_empty()
            && let DefaultChoice::Always(value) = spec.default
        {
            return self.fallback_value(topic, drawn, value);
        }

        let key = self.counts.next_key(subject, topic);
        if let Some(given) = topics.iter_mut().find(|given| given.what == topic.what)
            && let Some(value) = given.take(key, spec)
        {
            return value;
        }
        self.fallback_value(topic, drawn, spec.default_at(key.number))
    }

    fn fallback_value(&self, topic: RandomChoicePurpose, drawn: u64, default: u64) -> u64 {
        match self.fallback {
            ReplayFallback::Calm => default,
            ReplayFallback::SeededBut(topics) if topics.contains(&topic.what) => default,
            ReplayFallback::Seeded | ReplayFallback::SeededBut(_) => drawn,
        }
    }

    /// Returns the choices that the run has not used, sorted.
    pub(crate) fn unmet(&self, subjects: &ChoiceSubjectTable) -> Vec<RandomChoiceName> {
        let unmet = self.given.iter().flatten().flat_map(|topic| {
            let unused = topic.choices.iter().filter(|choice| !choice.used);
            unused.map(|choice| subjects.choice_name(choice.key, &topic.what))
        });
        let mut unmet: Vec<_> = unmet.collect();
        unmet.sort();
        unmet
    }
}

impl RandomChoiceSpec {
    /// Describes a choice of a number in `0..=most`.
    pub fn number(most: u64, default: DefaultChoice) -> RandomChoiceSpec {
        RandomChoiceSpec {
            unit: ChoiceValueUnit::One,
            default,
            range: (0, most),
            tail: None,
        }
    }

    /// Describes a choice of a duration in `shortest..=longest`.
    pub fn duration(
        (shortest, longest): (Duration, Duration),
        default: Duration,
    ) -> RandomChoiceSpec {
        RandomChoiceSpec {
            unit: ChoiceValueUnit::Nanoseconds,
            default: DefaultChoice::Always(default.0),
            range: (shortest.0, longest.0),
            tail: None,
        }
    }

    /// Describes a sample of `distribution`. A schedule may give it any value up to the maximum
    /// length of a run.
    #[inline(never)]
    pub fn sample(distribution: &Distribution) -> RandomChoiceSpec {
        const MAX_DELAY: Duration = Duration::secs(3_600);

        let median = distribution.sample(1 << 63);
        let long = distribution.sample(u64::MAX - u64::MAX / ChoiceTail::LONG_ONE_IN);
        RandomChoiceSpec {
            tail: Some(ChoiceTail::Long(long)),
            ..RandomChoiceSpec::duration((Duration::ZERO, MAX_DELAY), median)
        }
    }

    /// Returns the nearest value in the range, unless `value` has another unit.
    pub(crate) fn accept(&self, value: ChoiceValue) -> Option<u64> {
        let value = self.unit.to_raw_value(value)?;
        Some(value.clamp(self.range.0, self.range.1))
    }

    /// Gives `value` the unit of this choice.
    pub(crate) fn with_unit(&self, value: u64) -> ChoiceValue {
        self.unit.to_choice_value(value)
    }

    /// Returns the value `offset` above the lower bound, capped at the upper bound.
    pub(crate) fn at_offset(&self, offset: u64) -> u64 {
        self.range.0.saturating_add(offset).min(self.range.1)
    }

    /// Returns the default for the draw with this `number`.
    pub(crate) fn default_at(&self, number: u32) -> u64 {
        let (least, most) = self.range;
        match self.default {
            DefaultChoice::Always(value) => value.clamp(least, most),
            DefaultChoice::InTurn => {
                let earlier = u64::from(number.saturating_sub(1));
                least + earlier % (most - least).saturating_add(1).max(1)
            }
        }
    }
}
