//! The `history` target: parses and checks Jepsen histories.

use rebound_history::{History, HistoryDataType, HistoryParseOptions};

use super::{MB, Target, assert_explained};

pub(super) const TARGET: Target = Target {
    name: "history",
    body,
    is_valid: |text| History::read(text, &HistoryParseOptions::default()).is_ok(),
    files: &[("tests/cli/specialists/histories", "", "")],
    generate: Vec::new,
    cases: 1_000,
    memory: (200 * MB, 2_000),
};

fn body(text: &str) {
    let objects = HistoryDataType::ALL.into_iter().map(Some);
    for object in objects.chain([None]) {
        let options = HistoryParseOptions {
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
