//! The GitHub action with `command: audit`.

use serde_json::Value;

use super::audit_suite::PAIR;
use super::server;
use crate::all_parts::action::act;
use crate::sampling::one_in;
use crate::support::program::Lab;

/// Returns what an audit of one seed has covered.
fn coverage(scenario: &str, suite: &str) -> Value {
    let (lab, server) = (Lab::empty(), server("9.1.0"));
    lab.write("pair.json", PAIR);
    lab.write("my suite.py", include_str!("audit_suite.py"));
    let inputs = [
        ("command", "audit"),
        ("server", server.to_str().unwrap()),
        ("scenario", scenario),
        ("suite", suite),
        ("seeds", "0..1"),
        ("annotations", "false"),
        ("options", "--quiet\n--json"),
    ];
    let (code, printed) = act(&lab, &inputs);
    assert_eq!(code, 0, "{printed}");
    serde_json::from_str::<Value>(&printed).expect(&printed)["coverage"].take()
}

#[test]
#[ignore = "needs real servers"]
fn the_action_audits_a_scenario_with_and_without_a_suite() {
    for (scenario, suite, tests) in one_in(
        2,
        [
            ("pair.json", "", None),
            ("pair", "", None),
            ("pair.json", "python3 -S 'my suite.py'", Some(4)),
        ],
    ) {
        let coverage = coverage(scenario, suite);
        // The generated setups of this seed have three runs.
        assert_eq!(coverage["runs"], 5, "{coverage}");
        assert_eq!(coverage["suite"]["tests"].as_u64(), tests, "{coverage}");
    }
}

#[test]
#[ignore = "slow: audits generated setups"]
fn the_action_audits_generated_setups_without_a_scenario() {
    let coverage = coverage("", "");
    assert!(coverage["runs"].as_u64() > Some(1), "{coverage}");
}
