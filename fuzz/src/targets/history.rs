//! The `history` target: parses and checks Jepsen histories.

use rebound_history::{History, ObjectKind, ParseOptions};

use super::{MB, Target, assert_explained};

pub(super) const TARGET: Target = Target {
    name: "history",
    body,
    is_valid: |text| History::read(text, &ParseOptions::default()).is_ok(),
    files: &[("tests/cli/histories", "", "")],
    generate: Vec::new,
    cases: 1_000,
    memory: (200 * MB, 2_000),
};

fn body(text: &str) {
    let objects = ObjectKind::ALL.into_iter().map(Some);
    for object in objects.chain([None]) {
        let options = ParseOptions {
            object,
            initial: None,
        };
        match History::read(text, &options) {
            Err(error) => assert_explained(&error.to_string()),
            Ok(history) => {
                history.judge();
            }
        }
    }
}
