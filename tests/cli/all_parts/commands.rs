//! The schemas of the commands of every part.

use crate::sampling::each_in_ci;
use crate::support::program::Lab;

#[test]
fn every_schema_is_valid() {
    let lab = Lab::new();
    let cases = [
        "scenario",
        "run",
        "sweep",
        "compare",
        "replay",
        "check",
        "check-history",
        "versions",
        "libraries",
        "scenarios",
        "regressions",
        "schedule",
        "shrink",
        "cause",
        "explore",
        "mutate",
    ];
    for subject in each_in_ci(4, cases) {
        let ended = lab.run(&["schema", subject]);
        assert_eq!(ended.code, 0, "{subject}");
        let schema = serde_json::from_str(&ended.stdout).expect("JSON");
        assert!(jsonschema::validator_for(&schema).is_ok(), "{subject}");
    }
}
