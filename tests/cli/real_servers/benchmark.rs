//! The benchmark of builds, on real servers.

use super::server;
use crate::benchmark::{check_action, check_cases, check_timeouts, text};
use crate::program::Lab;

fn paths() -> [String; 2] {
    ["7.0.15", "9.1.0"].map(|it| server(it).display().to_string())
}

#[test]
#[ignore = "slow: runs every case four times"]
fn every_case_of_the_benchmark_fails_over_on_redis_and_valkey() {
    let [old, new] = paths().map(|it| format!("--server {it}"));
    check_cases(&format!("{old} {new}"), &new);
}

#[test]
#[ignore = "needs real servers"]
fn the_action_runs_the_benchmark() {
    let [old, new] = paths();
    check_action(&old, &new);
}

#[test]
#[ignore = "needs real servers"]
fn a_real_timeout_is_blamed_only_for_its_own_length() {
    let [old, new] = paths().map(|path| format!("--server {path}"));
    check_timeouts(&format!("{old} {new}"), &new);
}

#[test]
#[ignore = "slow: runs 32 clusters"]
fn valkey_9_0_detects_a_crash_later_than_8_1() {
    let [old, new] = ["8.1.1", "9.0.3"].map(|version| server(version).display().to_string());
    let options = format!(
        "--server {old} --server {new} --case cluster/crash --seeds 16 --max-regression 1s"
    );
    let text = text(&Lab::empty(), &options, 1);
    assert!(
        text.contains("most is detection (first unanswered PING)"),
        "{text}"
    );
}
