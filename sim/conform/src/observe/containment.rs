//! The checks that cluster and Sentinel histories share: a real history must lie within the range
//! of the model's.

use std::collections::BTreeMap;
use std::ops::Range;

use super::statistics::Millis;
use crate::agreement::{ComparedAspect, ModelDifference, difference};
use crate::recording::error::RecordingError;

/// The initial number of model runs.
const INITIAL_RUNS: u64 = 20;

/// Compares a recording with the histories that `run` returns for a range of seeds. The number of
/// runs doubles up to `max_runs` while a difference remains, because real servers may show a
/// behaviour that the model has in one run of a hundred.
pub(super) fn compare_with_more_runs<H>(
    max_runs: u64,
    run: impl Fn(Range<u64>) -> Result<Vec<H>, RecordingError>,
    compare: impl Fn(&[H]) -> Vec<ComparedAspect>,
) -> Result<Vec<ComparedAspect>, RecordingError> {
    let mut model = Vec::new();
    loop {
        let known = model.len() as u64;
        model.extend(run(known..INITIAL_RUNS.max(2 * known))?);
        let observed = compare(&model);
        if model.len() as u64 >= max_runs || !observed.iter().any(ComparedAspect::differs) {
            return Ok(observed);
        }
    }
}

/// Reports recorded events that no model run has, and missing events that every model run has.
///
/// `model` holds the events of all `runs` runs. `is_due` returns whether the recording lasts long
/// enough to show an event at the given time.
pub(super) fn event_differences(
    recorded: &[(String, Millis)],
    model: impl Iterator<Item = (String, Millis)>,
    runs: usize,
    is_due: impl Fn(Millis) -> bool,
) -> Vec<ModelDifference> {
    let mut in_model: BTreeMap<String, (usize, Millis)> = BTreeMap::new();
    for (key, at) in model {
        let (times, latest) = in_model.entry(key).or_default();
        *times += 1;
        *latest = latest.max(at);
    }
    let unknown = recorded
        .iter()
        .filter(|(key, _)| !in_model.contains_key(key));
    let mut differences = Vec::from_iter(unknown.map(|(key, at)| difference(*at, key, "never")));
    for (key, (times, latest)) in in_model {
        if times == runs && is_due(latest) && recorded.iter().all(|(real, _)| *real != key) {
            let real = format!("missing: {key}");
            differences.push(difference(latest, real, "in every run, by this time"));
        }
    }
    differences
}

/// The time that a real run took to reach a milestone.
pub(super) struct MilestoneDuration {
    pub what: String,
    pub at: Millis,
    pub took: Millis,
    /// Measurement error of `took` on a machine without lag.
    pub slack: Millis,
}

impl MilestoneDuration {
    /// Returns a difference if the step lies outside the model's range, given the lag `late`.
    pub(super) fn outside(
        &self,
        (least, most): (Millis, Millis),
        late: Millis,
    ) -> Option<ModelDifference> {
        let slack = self.slack + late;
        let is_outside = self.took < least - slack || self.took > most + slack;
        is_outside.then(|| self.differs_from(&format!("after {least:.0} to {most:.0} ms")))
    }

    pub(super) fn differs_from(&self, model: &str) -> ModelDifference {
        let real = format!("{} after {:.0} ms", self.what, self.took);
        difference(self.at, real, model)
    }
}
