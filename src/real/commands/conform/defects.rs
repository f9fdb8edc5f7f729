//! `rebound conform --defects`: injects known bugs into the model, one at a time, and tests whether
//! the comparison with real servers detects each.

use rebound_cli::exit::{Exit, Failure};
use rebound_conform::report::InjectedDefectResult;
use rebound_conform::virtual_time::{
    DistributionComparison, GroupSequentialTest, MetricComparisonRow, RunMetricsSource,
};
use rebound_sim::valkey::InjectedDefect;

use super::runs::{CachedRealServerRuns, LazySeedRuns};

/// A defect that changes no metric in this many seeds is left to other scenarios.
const SCREENED_SEEDS: usize = 8;
/// A row detects a defect only if its p-value under the sound model is above this. Otherwise any
/// fault of the model would detect all defects.
const SOUND_P_VALUE: f64 = 0.05;

/// Tries each defect that no earlier scenario has detected, and updates `detections`. `baseline` is
/// the comparison with the `sound` model.
pub(super) fn detect_defects(
    trial: &mut CachedRealServerRuns<'_>,
    sound: &mut LazySeedRuns,
    baseline: &DistributionComparison,
    test: GroupSequentialTest,
    detections: &mut Vec<InjectedDefectResult>,
) -> Result<(), Failure> {
    for defect in InjectedDefect::ALL {
        // There is no broken model if the defect would not change this version.
        let Some(broken) = sound.version.broken_by(defect) else {
            continue;
        };

        let index = find_or_add_result(detections, &trial.binary.label, sound.version.name, defect);
        if detections[index].row.is_some() {
            continue;
        }

        let mut model = trial.model(broken);
        let mut compare = || {
            // A defect that changes none of the first runs is not worth a comparison.
            if model.first(SCREENED_SEEDS)? == sound.first(SCREENED_SEEDS)? {
                return Ok(None);
            }
            let compared = test.run(&mut trial.real, &mut model)?;
            // A metric that may also differ without the defect does not detect it.
            let row = compared
                .differences()
                .find(|row| agrees_in_baseline(baseline, row));
            Ok::<_, Failure>(row.cloned())
        };
        let row = match compare() {
            // A defect may break an assertion of the model, which is no comparison with a server.
            Err(failure) if failure.exit == Exit::Internal => None,
            outcome => outcome?,
        };

        if row.is_some() {
            detections[index].scenario = Some(trial.real.plan.plan().name.clone());
            detections[index].row = row;
        }
    }
    Ok(())
}

/// Returns the index of the result for this server, behaviour and defect. A new result counts as
/// not detected.
fn find_or_add_result(
    detections: &mut Vec<InjectedDefectResult>,
    label: &str,
    version: &'static str,
    defect: InjectedDefect,
) -> usize {
    let defect = defect.name();
    let existing = detections.iter().position(|result| {
        result.label == label && result.version == version && result.defect == defect
    });
    if let Some(index) = existing {
        return index;
    }

    detections.push(InjectedDefectResult {
        label: label.to_owned(),
        version,
        defect,
        scenario: None,
        row: None,
    });
    detections.len() - 1
}

/// Returns whether `row`'s metric agrees in `baseline`, or occurs on neither of its sides.
fn agrees_in_baseline(baseline: &DistributionComparison, row: &MetricComparisonRow) -> bool {
    let mut rows = baseline.rows.iter();
    let same = rows.find(|other| (&other.subject, &other.kind) == (&row.subject, &row.kind));
    same.is_none_or(|same| same.p_value > SOUND_P_VALUE)
}
