//! Each command that takes a scenario accepts a built-in name.

use crate::sampling::{each_in_ci, one_in};
use crate::support::program::Lab;

#[test]
fn commands_that_take_a_scenario_accept_a_built_in_name() {
    let lab = Lab::empty();
    let lines = one_in(
        3,
        [
            "sweep clean-failover --seeds 0..1 --sarif out.sarif --html out.html",
            "compare clean-failover --seeds 0..1 --versions 8.0.1,merged",
            "replay clean-failover --state",
            "report clean-failover --out run.html",
            "bisect clean-failover --seeds 0..1",
            "mutate clean-failover --seeds 0..1 --broken pause-lifted-early",
        ],
    );
    for line in each_in_ci(3, lines) {
        let ended = lab.shell(&format!("rebound {line}"));
        assert_ne!(ended.code, 2, "{line}: {}", ended.stderr);
        assert!(ended.code <= 4, "{line}: {}", ended.stderr);
    }
    let line = "rebound run clean-failover --format json | rebound report - --out piped.html";
    assert_eq!(lab.shell(line).stdout, "wrote piped.html\n");
}
