//! The benchmark of builds, on real servers.

use super::server;
use crate::benchmark::{check_action, check_cases};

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
