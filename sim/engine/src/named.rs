//! Questions by name: which choice is the one that is asked for now.
//!
//! Only runs that record or follow choices come here.

use std::collections::BTreeMap;

use super::choice::{Answer, ChoiceName, Decided, Schedule, Topic};
use super::time::{Duration, Time};

/// Whose choices a stream's are, by number.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Subject(u32);

/// The answer that a question has if nothing speaks against it.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Calm {
    /// This one.
    Always(u64),
    /// Each in its turn, so that everybody is drawn now and then.
    InTurn,
}

/// A question as choices answer it.
#[derive(Copy, Clone, Debug)]
pub(super) struct Question {
    unit: Unit,
    calm: Calm,
    /// The lowest answer and the highest: what a schedule says may come from another version of the
    /// scenario.
    range: (u64, u64),
}

/// What the answer's number counts.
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

/// Which question it is, of those about one thing.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    subject: Subject,
    part: Option<u32>,
    number: u32,
}

/// How often what was asked, by subject.
#[derive(Debug, Default)]
struct Counts(Vec<Count>);

/// What was asked about one subject.
#[derive(Clone, Debug, Default)]
struct Count {
    /// Its parts, such as connections, by who identifies them.
    parts: BTreeMap<u64, u32>,
    asked: BTreeMap<(Option<u32>, &'static str), u32>,
}

impl Counts {
    /// Counts a question.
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

/// The subjects that streams have, by name.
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

    /// What the choice at a place is called.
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

/// Keeps the answers that are not the calmest, in the order in which they were given.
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

    /// Counts a question that gets its default answer, and returns that answer.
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

/// Who answers what a schedule does not name.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Unnamed {
    /// Its calmest answer.
    Calm,
    /// The seed.
    Seeded,
    /// The seed, but for questions about one of these: they have their calmest answer.
    SeededBut(&'static [&'static str]),
}

/// A choice of a schedule, for who looks for it by its place.
#[derive(Debug)]
struct Given {
    what: String,
    answer: Answer,
    met: bool,
}

/// Answers by a schedule.
#[derive(Debug)]
pub(super) struct Following {
    unnamed: Unnamed,
    counts: Counts,
    given: BTreeMap<Place, Vec<Given>>,
    /// Whether a subject has any, by its number.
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

    /// The answer, where `drawn` is the seed's.
    pub fn answer(
        &mut self,
        subject: Subject,
        topic: Topic,
        question: Question,
        drawn: u64,
    ) -> u64 {
        let has_any = self.subjects.get(subject.0 as usize) == Some(&true);
        let number = match (has_any, question.calm) {
            // Most questions are about subjects that the schedule does not name.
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

    /// The choices that nothing has asked for.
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
    /// Which number, up to this one?
    pub fn number(most: u64, calm: Calm) -> Question {
        Question {
            unit: Unit::One,
            calm,
            range: (0, most),
        }
    }

    /// How long, from one duration to another?
    pub fn duration((shortest, longest): (Duration, Duration), calm: Duration) -> Question {
        Question {
            unit: Unit::Nanoseconds,
            calm: Calm::Always(calm.0),
            range: (shortest.0, longest.0),
        }
    }

    /// Returns the answer `offset` above the lowest one, or the highest one if that is lower.
    pub(crate) fn at_offset(&self, offset: u64) -> u64 {
        self.range.0.saturating_add(offset).min(self.range.1)
    }

    /// The calmest answer to the question of this number.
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
