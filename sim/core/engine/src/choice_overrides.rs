//! Exceptions to the seed or the schedule of a run, which test what a finding depends on.

use std::collections::{BTreeMap, BTreeSet};

use crate::choice::{RandomChoiceName, RandomChoicePurpose};
use crate::replay::{
    ChoiceSubjectId, ChoiceSubjectTable, RandomChoiceKey, RandomChoiceSpec, RandomDrawCounts,
};

/// An exception to the seed or the schedule of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChoiceOverride {
    /// This choice takes its default.
    Reset(RandomChoiceName),
    /// Every choice with this topic, such as `forward-losses`, takes this value.
    Fix(&'static str, u64),
}

/// The overrides of one run.
#[derive(Debug, Default)]
pub(super) struct ChoiceOverrideState {
    fixed: Vec<(&'static str, u64)>,
    /// The choices to reset that the run has not reached yet.
    pending: BTreeMap<RandomChoiceKey, Vec<RandomChoiceName>>,
    /// The subjects of all choices to reset. Only their draws need counting.
    subjects: BTreeSet<ChoiceSubjectId>,
    counts: RandomDrawCounts,
}

impl ChoiceOverrideState {
    pub fn new(overrides: Vec<ChoiceOverride>, subjects: &mut ChoiceSubjectTable) -> Self {
        let mut state = ChoiceOverrideState::default();
        for entry in overrides {
            match entry {
                ChoiceOverride::Fix(topic, value) => state.fixed.push((topic, value)),
                ChoiceOverride::Reset(name) => {
                    let key = RandomChoiceKey {
                        subject: subjects.number(&name.subject),
                        part: name.part,
                        number: name.number,
                    };
                    state.subjects.insert(key.subject);
                    state.pending.entry(key).or_default().push(name);
                }
            }
        }
        state
    }

    /// Counts a draw, and returns its value if that is overridden.
    pub fn answer(
        &mut self,
        subject: ChoiceSubjectId,
        topic: RandomChoicePurpose,
        spec: RandomChoiceSpec,
    ) -> Option<u64> {
        if self.subjects.contains(&subject) {
            let key = self.counts.next_key(subject, topic);
            if let Some(names) = self.pending.get_mut(&key)
                && names.iter().any(|name| name.what == topic.what)
            {
                names.retain(|name| name.what != topic.what);
                return Some(spec.default_at(key.number));
            }
        }

        let fixed = self.fixed.iter().find(|(what, _)| *what == topic.what);
        fixed.map(|(_, value)| *value)
    }

    /// Returns the choices to reset that the run has never made.
    pub(crate) fn unmet(&self) -> impl Iterator<Item = &RandomChoiceName> {
        self.pending.values().flatten()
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
