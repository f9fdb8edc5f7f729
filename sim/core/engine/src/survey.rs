//! A survey of the random choices that a run makes around some instants.
//!
//! Unlike a recording, it includes the choices that took their default, and its size does not grow
//! with the length of the run.

use std::collections::VecDeque;

use crate::choice::{ChoiceTail, ChoiceValue, RandomChoiceName, RandomChoicePurpose};
use crate::replay::{
    ChoiceSubjectId, ChoiceSubjectTable, RandomChoiceKey, RandomChoiceSpec, RandomDrawCounts,
};
use crate::time::Time;

/// The choices of one subject and topic that are kept from the start of each period.
const FIRST_CHOICES: usize = 6;

/// The choices that are kept from its end.
const LAST_CHOICES: usize = 2;

/// A choice that a survey has seen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SurveyedChoice {
    /// The virtual time of the draw.
    pub at: Time,
    /// The name of the choice.
    pub name: RandomChoiceName,
    /// The value that it took.
    pub value: ChoiceValue,
    /// Its unlikely values, unless all are equally likely.
    pub tail: Option<ChoiceTail>,
}

/// The choices that a survey looks at.
pub struct SurveyScope {
    /// The instants, in order, that divide the run into periods.
    pub instants: Vec<Time>,
    /// The topics, such as `forward-losses`.
    pub topics: &'static [&'static str],
    /// Selects the subjects, such as `app/0>old`.
    pub has_subject: Box<dyn Fn(&str) -> bool + Send>,
}

#[derive(Copy, Clone)]
struct SurveyEntry {
    at: Time,
    key: RandomChoiceKey,
    what: &'static str,
    value: ChoiceValue,
    tail: Option<ChoiceTail>,
}

/// The choices of one subject and topic in the latest period in which it had any.
#[derive(Clone, Default)]
struct PeriodChoices {
    period: usize,
    count: usize,
    last: VecDeque<SurveyEntry>,
}

/// The state of a survey.
pub(crate) struct ChoiceSurvey {
    scope: SurveyScope,
    counts: RandomDrawCounts,
    /// Indexed by subject, once that has drawn, and then by topic. A subject that is out of scope has
    /// no topics.
    subjects: Vec<Option<Vec<PeriodChoices>>>,
    kept: Vec<SurveyEntry>,
}

impl ChoiceSurvey {
    pub fn new(scope: SurveyScope) -> ChoiceSurvey {
        ChoiceSurvey {
            scope,
            counts: RandomDrawCounts::default(),
            subjects: Vec::new(),
            kept: Vec::new(),
        }
    }

    /// Takes a draw that has given `value`.
    pub fn add(
        &mut self,
        (at, subject): (Time, ChoiceSubjectId),
        topic: RandomChoicePurpose,
        (spec, value): (RandomChoiceSpec, u64),
        names: &ChoiceSubjectTable,
    ) {
        let scope = &self.scope;
        let Some(index) = scope.topics.iter().position(|what| *what == topic.what) else {
            return;
        };

        if self.subjects.len() <= subject.index() {
            self.subjects.resize(subject.index() + 1, None);
        }
        let topics = self.subjects[subject.index()].get_or_insert_with(|| {
            if (scope.has_subject)(names.name(subject)) {
                vec![PeriodChoices::default(); scope.topics.len()]
            } else {
                Vec::new()
            }
        });
        let Some(choices) = topics.get_mut(index) else {
            return;
        };

        let period = scope.instants.partition_point(|instant| *instant <= at);
        if choices.period != period {
            self.kept.extend(choices.last.drain(..));
            choices.period = period;
            choices.count = 0;
        }

        let entry = SurveyEntry {
            at,
            key: self.counts.next_key(subject, topic),
            what: topic.what,
            value: spec.with_unit(value),
            tail: spec.tail,
        };
        choices.count += 1;
        if choices.count <= FIRST_CHOICES {
            return self.kept.push(entry);
        }
        if choices.last.len() == LAST_CHOICES {
            choices.last.pop_front();
        }
        choices.last.push_back(entry);
    }

    /// Returns the first and the last choices of each subject, topic and period, by time and name.
    pub fn finish(self, names: &ChoiceSubjectTable) -> Vec<SurveyedChoice> {
        let unfinished = self.subjects.into_iter().flatten().flatten();
        let last = unfinished.flat_map(|choices| choices.last);

        let with_name = |entry: SurveyEntry| SurveyedChoice {
            at: entry.at,
            name: names.choice_name(entry.key, entry.what),
            value: entry.value,
            tail: entry.tail,
        };
        let mut choices: Vec<_> = self.kept.into_iter().chain(last).map(with_name).collect();
        choices.sort_unstable_by(|one, other| (one.at, &one.name).cmp(&(other.at, &other.name)));
        choices
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Probability, RandomChooser};

    #[test]
    fn a_survey_keeps_the_first_and_last_choices_of_each_period() {
        let mut chooser = RandomChooser::default();
        let wanted = chooser.stream("wanted");
        let other = chooser.stream("other");
        chooser.reset(1);
        chooser.survey(SurveyScope {
            instants: vec![Time(21)],
            topics: &["losses"],
            has_subject: Box::new(|subject| subject == "wanted"),
        });

        let rate = Probability::per_million(1);
        for now in 1..=23 {
            chooser.now = Time(now);
            chooser.repeats(wanted, "losses", (rate, 9), |_| 0);
            chooser.repeats(other, "losses", (rate, 9), |_| 0);
            chooser.below(wanted, "key", 10);
        }

        let choices = chooser.take_survey();
        let numbers: Vec<u32> = choices.iter().map(|choice| choice.name.number).collect();
        assert_eq!(numbers, [1, 2, 3, 4, 5, 6, 19, 20, 21, 22, 23]);
        assert_eq!(choices[6].name.to_string(), "wanted losses 19");
        assert_eq!(choices[6].tail, Some(ChoiceTail::Repeats(rate)));
    }
}
