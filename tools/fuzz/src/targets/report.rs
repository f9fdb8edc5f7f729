//! The `report` target: parses reports and regression seeds.

use rebound_batch::baseline::{FindingsOfReport, follow};
use rebound_batch::check::{CheckReport, RegressionFile};
use rebound_batch::compare::CompareReport;
use rebound_sim::results::{RunReport, SweepReport};
use rebound_sim::scenario::reword_serde_error;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{MB, Target, assert_explained};

pub(super) const TARGET: Target = Target {
    name: "report",
    body,
    is_valid: is_report,
    files: &[("scenarios", "regressions", ".json")],
    generate: Vec::new,
    cases: 1_500,
    memory: (4 * MB, 200),
};

fn body(text: &str) {
    if let Some(run) = read::<RunReport>(text) {
        let seen = FindingsOfReport::from(&run);
        follow(std::slice::from_ref(&seen), &seen);
    }
    if let Some(sweep) = read::<SweepReport>(text) {
        let seen = FindingsOfReport::from(&sweep);
        follow(&[seen.clone(), FindingsOfReport::default()], &seen);
    }
    read::<CompareReport>(text);
    read::<CheckReport>(text);
    read::<RegressionFile>(text);
}

fn is_report(text: &str) -> bool {
    fn is<T: DeserializeOwned>(text: &str) -> bool {
        serde_json::from_str::<T>(text).is_ok()
    }
    is::<RunReport>(text) || is::<SweepReport>(text) || is::<CompareReport>(text)
}

/// Parses a report, and checks that it survives a round trip through JSON.
fn read<T: DeserializeOwned + Serialize>(text: &str) -> Option<T> {
    match serde_json::from_str::<T>(text) {
        Err(error) => {
            assert_explained(&reword_serde_error(&error.to_string()));
            None
        }
        Ok(report) => {
            let written = serde_json::to_string(&report).expect("a report is JSON");
            let again: T = serde_json::from_str(&written).unwrap_or_else(|error| {
                panic!("what was written cannot be read: {error}: {written}")
            });
            assert_eq!(
                serde_json::to_string(&again).expect("a report is JSON"),
                written
            );
            Some(report)
        }
    }
}
