//! An aim, and the unlikely events of which it consists.

use rebound_engine::{ChoiceValue, ChosenValue, Duration, RandomChoiceName, Time};
use rebound_sim::scenario::Plan;
use rebound_view::{describe_choice, short_span};

use super::milestones::{Milestone, ObservedCourse, WatchedRequest};
use super::requests::AimedRequest;
use super::timers::AimedTimer;

/// Coincidences of one kind, the most promising first. The search takes from all families in turn.
pub(super) type Family = Vec<Coincidence>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum UnlikelyEvent {
    Request(AimedRequest),
    Timer(AimedTimer),
    Packet(ChosenValue),
    /// The choices of a random fault. The last one says most.
    Fault(Vec<ChosenValue>),
}

/// An event that falls at or near a milestone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Coincidence {
    pub event: UnlikelyEvent,
    pub at: Time,
    pub milestone: Option<Milestone>,
    /// The estimated number of ordinary seeds for each one that has it.
    pub one_in: u64,
}

impl Coincidence {
    /// Returns the choices that bring it about, unless the scenario does not allow them.
    pub fn choices(&self) -> Option<Vec<ChosenValue>> {
        match &self.event {
            UnlikelyEvent::Request(request) => request.choices(self.at),
            UnlikelyEvent::Timer(timer) => Some(vec![timer.choice()]),
            UnlikelyEvent::Packet(chosen) => Some(vec![chosen.clone()]),
            UnlikelyEvent::Fault(choices) => Some(choices.clone()),
        }
    }

    /// Returns a better attempt, if the run with this `course` has missed it.
    fn corrected(&self, course: &ObservedCourse) -> Option<Coincidence> {
        let event = match &self.event {
            UnlikelyEvent::Request(request) => {
                UnlikelyEvent::Request(request.corrected(self.at, course.arrival)?)
            }
            UnlikelyEvent::Timer(timer) => {
                UnlikelyEvent::Timer(timer.corrected(&course.milestones)?)
            }
            UnlikelyEvent::Packet(_) | UnlikelyEvent::Fault(_) => return None,
        };
        Some(Coincidence { event, ..*self })
    }

    /// Describes it as it has happened in the run with this `course`.
    fn describe(&self, plan: &Plan, course: &ObservedCourse) -> String {
        let (clause, at) = match &self.event {
            UnlikelyEvent::Timer(timer) => return timer.describe(plan, &course.milestones),
            UnlikelyEvent::Request(request) => request.describe(plan, self.at, course.arrival),
            UnlikelyEvent::Packet(chosen) => (describe_choice(&chosen.name, chosen.value), self.at),
            UnlikelyEvent::Fault(choices) => {
                let main = choices.last().expect("a fault has a choice");
                (describe_choice(&main.name, main.value), self.at)
            }
        };

        let Some(aimed_at) = self.milestone else {
            return clause;
        };
        let alike = course.milestones.iter();
        let alike = alike.filter(|it| it.kind == aimed_at.kind && it.node == aimed_at.node);
        match alike.min_by_key(|it| it.at.0.abs_diff(aimed_at.at.0)) {
            Some(milestone) => {
                let distance = describe_distance(at, milestone.at);
                format!("{clause}, {distance} {}", milestone.describe(plan))
            }
            None => clause,
        }
    }
}

fn describe_distance(at: Time, milestone: Time) -> String {
    let distance = short_span(at.0.abs_diff(milestone.0));
    match at.cmp(&milestone) {
        std::cmp::Ordering::Less => format!("{distance} before"),
        std::cmp::Ordering::Equal => "as".to_owned(),
        std::cmp::Ordering::Greater => format!("{distance} after"),
    }
}

/// A seed with its coincidences, in the order in which they were added. An ordinary seed has none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Aim {
    pub seed: u64,
    pub coincidences: Vec<Coincidence>,
    /// The attempts that have missed the last coincidence.
    pub misses: u8,
}

impl Aim {
    /// The attempts at one coincidence.
    const MAX_ATTEMPTS: u8 = 3;

    pub fn ordinary(seed: u64) -> Aim {
        Aim {
            seed,
            coincidences: Vec::new(),
            misses: 0,
        }
    }

    /// Adds a coincidence, unless that would disturb an earlier one.
    pub fn with(&self, next: Coincidence) -> Option<Aim> {
        // A packet is named by its number, which any earlier change can shift.
        let is_packet = |it: &&Coincidence| matches!(it.event, UnlikelyEvent::Packet(_));
        let is_early = (self.coincidences.iter().filter(is_packet)).any(|it| next.at < it.at);
        let taken = self.choices()?;
        let contradicts = |chosen: &ChosenValue| {
            let mut taken = taken.iter();
            taken.any(|it| it.name == chosen.name && it.value != chosen.value)
        };
        if is_early || next.choices()?.iter().any(contradicts) {
            return None;
        }

        let mut aim = Aim::ordinary(self.seed);
        aim.coincidences = self.coincidences.iter().cloned().chain([next]).collect();
        Some(aim)
    }

    /// Returns the estimated number of ordinary seeds for each one that has all its coincidences.
    pub fn one_in(&self) -> u64 {
        let each = self.coincidences.iter().map(|it| it.one_in.max(1));
        each.fold(1, u64::saturating_mul)
    }

    /// Returns the choices of all its coincidences, unless the scenario does not allow one.
    pub fn choices(&self) -> Option<Vec<ChosenValue>> {
        let mut all: Vec<ChosenValue> = Vec::new();
        for coincidence in &self.coincidences {
            let mut more = coincidence.choices()?;
            more.retain(|chosen| !all.contains(chosen));
            all.extend(more);
        }
        Some(all)
    }

    /// Returns whether it only adds a random fault that its seed lacks. However common that is, the
    /// fault's milestones need a run that has it.
    pub fn only_adds_fault(&self) -> bool {
        matches!(&self.coincidences[..], [only] if only.milestone.is_none())
    }

    /// Returns its request. No coincidence follows that.
    pub fn request(&self) -> Option<&AimedRequest> {
        let UnlikelyEvent::Request(request) = &self.coincidences.last()?.event else {
            return None;
        };
        Some(request)
    }

    pub fn watched_request(&self) -> Option<WatchedRequest> {
        self.request().map(|request| request.watched)
    }

    /// Returns a better attempt, if the run with this `course` has missed the last coincidence.
    pub fn corrected(&self, course: &ObservedCourse) -> Option<Aim> {
        if self.misses + 1 == Aim::MAX_ATTEMPTS {
            return None;
        }
        let mut aim = self.clone();
        let last = aim.coincidences.last_mut()?;
        *last = last.corrected(course)?;
        aim.misses += 1;
        Some(aim)
    }

    /// Takes over the travel time that `other` has measured, if both move the same request.
    pub fn learn_from(&mut self, other: &Aim) {
        let Some((last, earlier)) = self.coincidences.split_last_mut() else {
            return;
        };
        let has_same_start = self.seed == other.seed
            && other.coincidences.split_last().map(|(_, it)| it) == Some(earlier);
        if has_same_start
            && let UnlikelyEvent::Request(request) = &mut last.event
            && let Some(measured) = other.request()
        {
            request.learn_from(measured);
        }
    }

    pub fn describe(&self, plan: &Plan, course: &ObservedCourse) -> Vec<String> {
        let each = self.coincidences.iter();
        each.map(|it| it.describe(plan, course)).collect()
    }
}

/// Returns the value for a choice that belongs to no connection.
pub(super) fn choose(subject: &str, what: &str, number: u32, value: ChoiceValue) -> ChosenValue {
    let name = RandomChoiceName {
        subject: subject.into(),
        what: what.into(),
        part: None,
        number,
    };
    ChosenValue { name, value }
}

/// Returns how many spans of `width` fit into `range`, and at least one.
pub(super) fn one_in(width: Duration, range: Duration) -> u64 {
    (range.0 / width.0.max(1)).max(1)
}
