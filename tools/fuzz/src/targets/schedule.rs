//! The `schedule` target: parses recorded random choices and follows them in unrelated scenarios.

use rebound_sim::results::RecordedRandomChoices;
use rebound_sim::scenario::reword_serde_error;

use super::run::{follow, foreign_plans};
use super::{MB, Target, assert_explained};

pub(super) const TARGET: Target = Target {
    name: "schedule",
    body,
    is_valid: |text| serde_json::from_str::<RecordedRandomChoices>(text).is_ok(),
    files: &[],
    generate: Vec::new,
    cases: 60,
    memory: (150 * MB, 200),
};

fn body(text: &str) {
    match serde_json::from_str::<RecordedRandomChoices>(text) {
        Err(error) => assert_explained(&reword_serde_error(&error.to_string())),
        Ok(recorded) => {
            let written = serde_json::to_string(&recorded).expect("choices are JSON");
            let again = serde_json::from_str(&written).expect("what was written");
            assert_eq!(recorded, again);
            for plan in foreign_plans() {
                follow(&recorded.choices, plan);
            }
        }
    }
}
