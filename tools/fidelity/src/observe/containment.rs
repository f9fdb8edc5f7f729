//! Checks a run of real standalone servers, a cluster or Sentinels against many simulated runs:
//! everything observed in the real run must occur in some simulated run, and everything common to
//! all simulated runs must occur in the real one.

use std::collections::BTreeMap;
use std::ops::Range;

use rebound_conform::agreement::{ComparedAspect, ModelVsRecordingMismatch, mismatch_at};

use super::statistics::Millis;
use crate::recording::error::RecordingError;

/// The initial number of model runs.
const INITIAL_RUNS: u64 = 20;

/// Calls `compare` with a number of model runs, which doubles up to the end of `runs` while a
/// difference remains. Real servers may show a behaviour that the model has in one run of a hundred.
pub(super) fn compare_with_growing_sample<E>(
    runs: Range<u64>,
    mut compare: impl FnMut(u64) -> Result<Vec<ComparedAspect>, E>,
) -> Result<Vec<ComparedAspect>, E> {
    let mut count = runs.start;
    loop {
        let observed = compare(count)?;
        if count >= runs.end || !observed.iter().any(ComparedAspect::differs) {
            return Ok(observed);
        }
        count = (2 * count).clamp(1, runs.end);
    }
}

/// Compares a recording with up to `max_runs` of the histories that `run` returns for its seeds.
pub(super) fn compare_with_more_runs<H>(
    max_runs: u64,
    run: impl Fn(Range<u64>) -> Result<Vec<H>, RecordingError>,
    compare: impl Fn(&[H]) -> Vec<ComparedAspect>,
) -> Result<Vec<ComparedAspect>, RecordingError> {
    let mut model = Vec::new();
    compare_with_growing_sample(INITIAL_RUNS..max_runs, |count| {
        model.extend(run(model.len() as u64..count)?);
        Ok(compare(&model))
    })
}

/// The facts of the model's runs. Each has one value, such as a time, for each run that has it.
pub(super) struct ModelValuesByFact<F, V = ()> {
    runs: usize,
    facts: BTreeMap<F, Vec<V>>,
}

impl<F: Ord> ModelValuesByFact<F> {
    /// Collects facts that have no value.
    pub(super) fn of(
        runs: impl IntoIterator<Item: IntoIterator<Item = F>>,
    ) -> ModelValuesByFact<F> {
        let runs = runs.into_iter();
        ModelValuesByFact::with_values(runs.map(|run| run.into_iter().map(|fact| (fact, ()))))
    }
}

impl<F: Ord, V> ModelValuesByFact<F, V> {
    /// Collects the facts of each run. If a run repeats a fact, its first value counts.
    pub(super) fn with_values(
        runs: impl IntoIterator<Item: IntoIterator<Item = (F, V)>>,
    ) -> ModelValuesByFact<F, V> {
        let mut model = ModelValuesByFact {
            runs: 0,
            facts: BTreeMap::<F, Vec<V>>::new(),
        };
        for run in runs {
            let mut distinct = BTreeMap::new();
            for (fact, value) in run {
                distinct.entry(fact).or_insert(value);
            }
            for (fact, value) in distinct {
                model.facts.entry(fact).or_default().push(value);
            }
            model.runs += 1;
        }
        model
    }

    /// Returns the number of runs that have `fact`.
    pub(super) fn runs_with(&self, fact: &F) -> usize {
        self.facts.get(fact).map_or(0, Vec::len)
    }

    /// Returns whether some run has `fact`.
    pub(super) fn some_run_has(&self, fact: &F) -> bool {
        self.facts.contains_key(fact)
    }

    /// Returns whether every run has `fact`.
    pub(super) fn every_run_has(&self, fact: &F) -> bool {
        self.runs_with(fact) == self.runs
    }

    /// Returns the facts that some run has.
    pub(super) fn facts_of_some_run(&self) -> impl Iterator<Item = &F> {
        self.facts.keys()
    }

    /// Returns the facts that every run has, with their values.
    pub(super) fn facts_of_every_run(&self) -> impl Iterator<Item = (&F, &[V])> {
        let facts = self
            .facts
            .iter()
            .filter(|(fact, _)| self.every_run_has(fact));
        facts.map(|(fact, values)| (fact, values.as_slice()))
    }
}

impl ModelValuesByFact<String> {
    /// Lists the first three facts and counts the rest.
    pub(super) fn describe_alternatives(&self) -> String {
        let mut listed: Vec<String> = self.facts_of_some_run().take(3).cloned().collect();
        if self.facts.len() > 3 {
            listed.push(format!("{} more", self.facts.len() - 3));
        }
        if listed.is_empty() {
            return "nothing".to_owned();
        }
        listed.join(" | ")
    }

    /// Returns a difference if no run has `real`, a fact of which each run has one.
    pub(super) fn value_difference(
        &self,
        at: Millis,
        real: String,
    ) -> Option<ModelVsRecordingMismatch> {
        (!self.some_run_has(&real)).then(|| mismatch_at(at, real, self.describe_alternatives()))
    }
}

impl ModelValuesByFact<String, Millis> {
    /// Reports recorded events that no model run has, and missing events that every model run has.
    /// `is_due` returns whether the recording lasts long enough to show an event at the given time.
    pub(super) fn event_differences(
        &self,
        recorded: &[(String, Millis)],
        is_due: impl Fn(Millis) -> bool,
    ) -> Vec<ModelVsRecordingMismatch> {
        let unknown = recorded.iter().filter(|(key, _)| !self.some_run_has(key));
        let mut differences: Vec<_> = unknown
            .map(|(key, at)| mismatch_at(*at, key, "never"))
            .collect();

        for (key, times) in self.facts_of_every_run() {
            let latest = times.iter().copied().fold(0.0, Millis::max);
            if is_due(latest) && recorded.iter().all(|(real, _)| real != key) {
                let real = format!("missing: {key}");
                differences.push(mismatch_at(latest, real, "in every run, by this time"));
            }
        }
        differences
    }
}

/// The time that a real run took to reach a milestone.
pub(super) struct TimeToMilestone {
    pub description: String,
    pub at: Millis,
    pub took: Millis,
    /// Measurement error of `took` on a machine without lag.
    pub slack: Millis,
}

impl TimeToMilestone {
    /// Returns a difference if the step lies outside the model's range, given the lag `late`.
    pub(super) fn mismatch_if_out_of_range(
        &self,
        (least, most): (Millis, Millis),
        late: Millis,
    ) -> Option<ModelVsRecordingMismatch> {
        let slack = self.slack + late;
        let is_outside = self.took < least - slack || self.took > most + slack;
        is_outside.then(|| self.differs_from(&format!("after {least:.0} to {most:.0} ms")))
    }

    pub(super) fn differs_from(&self, model: &str) -> ModelVsRecordingMismatch {
        let real = format!("{} after {:.0} ms", self.description, self.took);
        mismatch_at(self.at, real, model)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns whether a recording lacks an event that each model run has this many times.
    fn is_missing(times_in_runs: &[usize]) -> bool {
        let run = |times: &usize| vec![("+sdown".to_owned(), 1.0); *times];
        let model = ModelValuesByFact::with_values(times_in_runs.iter().map(run));
        !model.event_differences(&[], |_| true).is_empty()
    }

    /// Several Sentinels log the same event in one run.
    #[test]
    fn an_event_is_required_by_runs_and_not_by_occurrences() {
        assert!(is_missing(&[1, 1]));
        assert!(is_missing(&[2, 3]));
        assert!(!is_missing(&[2, 0]));
    }
}
