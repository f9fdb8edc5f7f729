//! Recording and replay of random choices, by a stable name for each draw.
//!
//! Plain seeded runs never enter this module.

use std::collections::BTreeMap;

use super::choice::{Answer, ChoiceName, Decided, Schedule, Topic};
use super::time::{Duration, Time};

/// An interned subject of choices, such as `app/0`.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Subject(u32);

/// The value of a choice that a schedule omits.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Calm {
    /// This fixed value.
    Always(u64),
    /// Each possible value in round-robin order, so that none is starved.
    InTurn,
}

/// The unit, default and range of a choice.
#[derive(Copy, Clone, Debug)]
pub(super) struct Question {
    unit: Unit,
    calm: Calm,
    /// The inclusive bounds. Replayed values are clamped, since a schedule may come from another
    /// version of the scenario.
    range: (u64, u64),
}

/// The unit of a choice's value.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum Unit {
    Nanoseconds,
    One,
}

impl Unit {
    fn answer(self, value: u64) -> Answer {
        match self {
            Unit::Nanoseconds => Answer::Time(Duration(value)),
            Unit::One => Answer::Number(value),
        }
    }

    fn value(self, answer: Answer) -> Option<u64> {
        match (self, answer) {
            (Unit::Nanoseconds, Answer::Time(time)) => Some(time.0),
            (Unit::One, Answer::Number(number)) => Some(number),
            (Unit::Nanoseconds, Answer::Number(_)) | (Unit::One, Answer::Time(_)) => None,
        }
    }
}

/// A [`ChoiceName`] without its topic, and with an interned subject.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    subject: Subject,
    part: Option<u32>,
    number: u32,
}

/// The number of draws so far, indexed by subject.
#[derive(Debug, Default)]
struct Counts(Vec<Count>);

/// The number of draws about one subject, by part and topic.
#[derive(Clone, Debug, Default)]
struct Count {
    /// The number of each part, such as a connection, by its unique ID.
    parts: BTreeMap<u64, u32>,
    asked: BTreeMap<(Option<u32>, &'static str), u32>,
}

impl Counts {
    /// Counts a draw and returns its key.
    fn place(&mut self, subject: Subject, topic: Topic) -> Place {
        let place = subject.0 as usize;
        if self.0.len() <= place {
            self.0.resize(place + 1, Count::default());
        }
        let count = &mut self.0[place];
        let part = topic.part_of.map(|whole| {
            let next = count.parts.len() as u32 + 1;
            *count.parts.entry(whole).or_insert(next)
        });
        let number = count.asked.entry((part, topic.counted_with)).or_default();
        if topic.what == topic.counted_with {
            *number += 1;
        }
        Place {
            subject,
            part,
            number: *number,
        }
    }
}

/// An interner of subject names.
#[derive(Debug, Default)]
pub(super) struct Subjects {
    names: Vec<String>,
    by_name: BTreeMap<String, Subject>,
}

impl Subjects {
    pub fn number(&mut self, name: &str) -> Subject {
        if let Some(subject) = self.by_name.get(name) {
            return *subject;
        }
        let subject = Subject(self.names.len() as u32);
        self.names.push(name.to_owned());
        self.by_name.insert(name.to_owned(), subject);
        subject
    }

    fn choice(&self, place: Place, what: &str) -> ChoiceName {
        ChoiceName {
            subject: self.names[place.subject.0 as usize].clone(),
            what: what.to_owned(),
            part: place.part,
            number: place.number,
        }
    }
}

#[derive(Debug)]
struct Kept {
    at: Time,
    place: Place,
    what: &'static str,
    answer: Answer,
    calm: Answer,
}

/// The non-default choices of a run, in order.
#[derive(Debug, Default)]
pub(super) struct Recording {
    counts: Counts,
    kept: Vec<Kept>,
}

impl Recording {
    pub fn note(
        &mut self,
        (at, subject): (Time, Subject),
        topic: Topic,
        question: Question,
        value: u64,
    ) {
        let place = self.counts.place(subject, topic);
        let calm = question.calm_at(place.number);
        if value != calm {
            let [answer, calm] = [value, calm].map(|value| question.unit.answer(value));
            self.kept.push(Kept {
                at,
                place,
                what: topic.what,
                answer,
                calm,
            });
        }
    }

    /// Counts a choice that takes its default, and returns that value.
    pub(crate) fn note_default(
        &mut self,
        subject: Subject,
        topic: Topic,
        question: Question,
    ) -> u64 {
        question.calm_at(self.counts.place(subject, topic).number)
    }

    pub fn choices(self, subjects: &Subjects) -> Vec<Decided> {
        let decided = |kept: Kept| Decided {
            at: kept.at,
            name: subjects.choice(kept.place, kept.what),
            answer: kept.answer,
            calm: kept.calm,
        };
        self.kept.into_iter().map(decided).collect()
    }
}

/// The source of the choices that a replayed schedule omits.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Unnamed {
    /// Their defaults.
    Calm,
    /// The seed.
    Seeded,
    /// The seed, except that choices with one of these topics take their defaults.
    SeededBut(&'static [&'static str]),
}

/// A choice of the replayed schedule.
#[derive(Debug)]
struct Given {
    what: String,
    answer: Answer,
    met: bool,
}

/// The state of a replay.
#[derive(Debug)]
pub(super) struct Following {
    unnamed: Unnamed,
    counts: Counts,
    given: BTreeMap<Place, Vec<Given>>,
    /// Indexed by subject: `true` if the schedule has a choice for it.
    subjects: Vec<bool>,
}

impl Following {
    pub fn new(schedule: &Schedule, unnamed: Unnamed, subjects: &mut Subjects) -> Following {
        let mut given: BTreeMap<Place, Vec<Given>> = BTreeMap::new();
        let mut with_any = Vec::new();
        for (name, answer) in &schedule.choices {
            let subject = subjects.number(&name.subject);
            let place = subject.0 as usize;
            with_any.resize(with_any.len().max(place + 1), false);
            with_any[place] = true;
            let place = Place {
                subject,
                part: name.part,
                number: name.number,
            };
            given.entry(place).or_default().push(Given {
                what: name.what.clone(),
                answer: *answer,
                met: false,
            });
        }
        Following {
            unnamed,
            counts: Counts::default(),
            given,
            subjects: with_any,
        }
    }

    /// Returns the value of a choice. `drawn` is the value that the seed gives.
    pub fn answer(
        &mut self,
        subject: Subject,
        topic: Topic,
        question: Question,
        drawn: u64,
    ) -> u64 {
        let has_any = self.subjects.get(subject.0 as usize) == Some(&true);
        let number = match (has_any, question.calm) {
            // Most subjects are not in the schedule, so their draws need no counting.
            (false, Calm::Always(calm)) => return self.unnamed(topic, drawn, calm),
            (true, _) | (false, Calm::InTurn) => {
                let place = self.counts.place(subject, topic);
                let given = self.given.get_mut(&place).into_iter().flatten();
                for given in given.filter(|given| given.what == topic.what) {
                    if let Some(value) = question.unit.value(given.answer) {
                        given.met = true;
                        return value.clamp(question.range.0, question.range.1);
                    }
                }
                place.number
            }
        };
        self.unnamed(topic, drawn, question.calm_at(number))
    }

    fn unnamed(&self, topic: Topic, drawn: u64, calm: u64) -> u64 {
        match self.unnamed {
            Unnamed::Calm => calm,
            Unnamed::SeededBut(topics) if topics.contains(&topic.what) => calm,
            Unnamed::Seeded | Unnamed::SeededBut(_) => drawn,
        }
    }

    /// Returns the choices that the run has not used, sorted.
    pub fn unmet(&self, subjects: &Subjects) -> Vec<ChoiceName> {
        let unmet = self.given.iter().flat_map(|(place, given)| {
            let given = given.iter().filter(|given| !given.met);
            given.map(|given| subjects.choice(*place, &given.what))
        });
        let mut unmet: Vec<_> = unmet.collect();
        unmet.sort();
        unmet
    }
}

impl Question {
    /// Describes a choice of a number in `0..=most`.
    pub fn number(most: u64, calm: Calm) -> Question {
        Question {
            unit: Unit::One,
            calm,
            range: (0, most),
        }
    }

    /// Describes a choice of a duration in `shortest..=longest`.
    pub fn duration((shortest, longest): (Duration, Duration), calm: Duration) -> Question {
        Question {
            unit: Unit::Nanoseconds,
            calm: Calm::Always(calm.0),
            range: (shortest.0, longest.0),
        }
    }

    /// Returns the value `offset` above the lower bound, capped at the upper bound.
    pub(crate) fn at_offset(&self, offset: u64) -> u64 {
        self.range.0.saturating_add(offset).min(self.range.1)
    }

    /// Returns the default for the draw with this `number`.
    fn calm_at(&self, number: u32) -> u64 {
        let (least, most) = self.range;
        match self.calm {
            Calm::Always(calm) => calm.clamp(least, most),
            Calm::InTurn => {
                let earlier = u64::from(number.saturating_sub(1));
                least + earlier % (most - least).saturating_add(1).max(1)
            }
        }
    }
}
