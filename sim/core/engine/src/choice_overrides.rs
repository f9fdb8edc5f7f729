//! Exceptions to the seed or the schedule of a run. They test what a finding depends on, or aim the
//! run at a coincidence.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use crate::choice::{ChoiceValue, RandomChoiceName, RandomChoicePurpose};
use crate::replay::{
    ChoiceSubjectId, ChoiceSubjectTable, RandomChoiceKey, RandomChoiceSpec, RandomDrawCounts,
};
use crate::time::Duration;

/// A value for one random choice, written as in `app/0 think 2=40ms`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChosenValue {
    /// The choice.
    pub name: RandomChoiceName,
    /// Its value.
    pub value: ChoiceValue,
}

impl fmt::Display for ChosenValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.value {
            ChoiceValue::Time(time) => write!(f, "{}={}", self.name, time.format_exact()),
            ChoiceValue::Number(number) => write!(f, "{}={number}", self.name),
        }
    }
}

impl FromStr for ChosenValue {
    type Err = String;

    fn from_str(text: &str) -> Result<ChosenValue, String> {
        let Some((name, value)) = text.rsplit_once('=') else {
            return Err("expected a choice and its value, such as \"app/0 think 2=40ms\"".into());
        };
        let value = match value.parse() {
            Ok(number) => ChoiceValue::Number(number),
            Err(_) => ChoiceValue::Time(Duration::parse(value)?),
        };
        Ok(ChosenValue {
            name: name.parse()?,
            value,
        })
    }
}

/// An exception to the seed or the schedule of a run. Of two for the same choice, the later wins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChoiceOverride {
    /// This choice takes its default.
    Reset(RandomChoiceName),
    /// This choice takes this value.
    Choose(ChosenValue),
    /// Every choice with this topic, such as `forward-losses`, takes this value.
    Fix(&'static str, u64),
}

/// An override of a single choice. Without a value, the choice takes its default.
#[derive(Debug)]
struct PendingOverride {
    name: RandomChoiceName,
    value: Option<ChoiceValue>,
}

/// The overrides of one run.
#[derive(Debug, Default)]
pub(super) struct ChoiceOverrideState {
    fixed: Vec<(&'static str, u64)>,
    /// The overrides of single choices that the run has not reached yet.
    pending: BTreeMap<RandomChoiceKey, Vec<PendingOverride>>,
    /// The subjects of all those. Only their draws need counting.
    subjects: BTreeSet<ChoiceSubjectId>,
    counts: RandomDrawCounts,
}

impl ChoiceOverrideState {
    pub fn new(overrides: Vec<ChoiceOverride>, subjects: &mut ChoiceSubjectTable) -> Self {
        let mut state = ChoiceOverrideState::default();
        for entry in overrides {
            match entry {
                ChoiceOverride::Fix(topic, value) => state.fix(topic, value),
                ChoiceOverride::Reset(name) => state.add_pending(name, None, subjects),
                ChoiceOverride::Choose(ChosenValue { name, value }) => {
                    state.add_pending(name, Some(value), subjects);
                }
            }
        }
        state
    }

    fn fix(&mut self, topic: &'static str, value: u64) {
        self.fixed.push((topic, value));
        for pending in self.pending.values_mut() {
            pending.retain(|earlier| earlier.value.is_none() || earlier.name.what != topic);
        }
    }

    fn add_pending(
        &mut self,
        name: RandomChoiceName,
        value: Option<ChoiceValue>,
        subjects: &mut ChoiceSubjectTable,
    ) {
        let key = RandomChoiceKey {
            subject: subjects.number(&name.subject),
            part: name.part,
            number: name.number,
        };
        self.subjects.insert(key.subject);

        let pending = self.pending.entry(key).or_default();
        pending.retain(|earlier| earlier.name != name);
        pending.push(PendingOverride { name, value });
    }

    /// Counts a draw, and returns its value if that is overridden.
    pub fn answer(
        &mut self,
        subject: ChoiceSubjectId,
        topic: RandomChoicePurpose,
        spec: RandomChoiceSpec,
    ) -> Option<u64> {
        if self.subjects.contains(&subject)
            && let Some(value) = self.take_pending(subject, topic, spec)
        {
            return Some(value);
        }

        let fixed = self.fixed.iter().find(|(what, _)| *what == topic.what);
        fixed.map(|(_, value)| *value)
    }

    /// Counts a draw, and uses up its own override. One with a value of another unit stays unmet.
    fn take_pending(
        &mut self,
        subject: ChoiceSubjectId,
        topic: RandomChoicePurpose,
        spec: RandomChoiceSpec,
    ) -> Option<u64> {
        let key = self.counts.next_key(subject, topic);
        let pending = self.pending.get_mut(&key)?;
        let index = pending
            .iter()
            .position(|entry| entry.name.what == topic.what)?;

        let value = match pending[index].value {
            Some(value) => spec.accept(value)?,
            None => spec.default_at(key.number),
        };
        pending.remove(index);
        Some(value)
    }

    /// Returns the overridden choices that the run has never made.
    pub(crate) fn unmet(&self) -> impl Iterator<Item = &RandomChoiceName> {
        self.pending.values().flatten().map(|pending| &pending.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{RandomChooser, ReplayFallback, Schedule};

    fn reset(name: &str) -> ChoiceOverride {
        ChoiceOverride::Reset(name.parse().unwrap())
    }

    /// Draws three keys of `app`, after `prepare` has chosen their source.
    fn draw(prepare: impl FnOnce(&mut RandomChooser)) -> ([u64; 3], RandomChooser) {
        let mut chooser = RandomChooser::default();
        let stream = chooser.stream("app");
        chooser.reset(1);
        prepare(&mut chooser);
        let keys = [(); 3].map(|()| chooser.below(stream, "key", 1 << 40));
        (keys, chooser)
    }

    #[test]
    fn a_reset_changes_one_choice_of_a_seed_a_recording_and_a_schedule() {
        let ([first, _, third], mut recorded) = draw(RandomChooser::record);
        let schedule: Schedule = recorded.take_recording().into_iter().collect();
        let second = || vec![reset("app key 2")];

        let (seeded, _) = draw(|chooser| chooser.override_choices(second()));
        let (followed, _) = draw(|chooser| {
            chooser.follow(&schedule, ReplayFallback::Calm);
            chooser.override_choices(second());
        });
        let (while_recording, mut chooser) = draw(|chooser| {
            chooser.record();
            chooser.override_choices(second());
        });

        assert_eq!([seeded, followed, while_recording], [[first, 0, third]; 3]);
        assert_eq!(chooser.take_recording().len(), 2);
    }

    #[test]
    fn a_fixed_topic_has_one_value_until_the_next_run() {
        let fix = || vec![ChoiceOverride::Fix("key", 7)];
        assert_eq!(draw(|chooser| chooser.override_choices(fix())).0, [7; 3]);

        let (next_run, _) = draw(|chooser| {
            chooser.override_choices(fix());
            chooser.reset(1);
            chooser.record();
        });
        assert_eq!(next_run, draw(|_| ()).0);
    }

    #[test]
    fn a_reset_of_a_choice_that_is_never_made_is_unmet() {
        let overrides = vec![reset("app key 3"), reset("app key 4")];
        let (_, chooser) = draw(|chooser| chooser.override_choices(overrides));
        assert_eq!(chooser.unmet(), ["app key 4".parse().unwrap()]);
    }
}
