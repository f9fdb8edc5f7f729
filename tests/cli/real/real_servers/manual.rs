//! The sections of the manual whose examples need real servers. [`crate::manual`] has the rules.

use std::os::unix::fs::symlink;

use super::server;
use crate::all_parts::manual::Reader;
use crate::support::program::Lab;

/// Checks a section of a page in a folder like a checkout in which the reader has installed two releases.
fn check_section(page: &str, title: &str) {
    let lab = Lab::empty();
    for version in ["9.0.3", "9.1.0"] {
        // The folder also has `valkey-cli`.
        let binary = server(version).canonicalize().unwrap();
        let prefix = lab.path(&format!("valkey-{version}"));
        std::fs::create_dir(&prefix).unwrap();
        symlink(binary.parent().unwrap(), prefix.join("bin")).unwrap();
    }
    // Copies keep a page's commands from changing the repository.
    let copied = std::process::Command::new("cp")
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .args([
            "-r",
            "--parents",
            "docs/examples",
            "examples/kubernetes",
            "examples/operator",
        ])
        .arg(lab.path(""))
        .status();
    assert!(copied.unwrap().success());
    Reader::new(lab, Some("valkey-9.1.0/bin")).check_section(page, title);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn tutorial() {
    check_section("docs/tutorial.md", "Tutorial");
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn investigate_a_finding() {
    check_section("docs/scenarios.md", "Investigate a finding");
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn compare_a_scenario() {
    check_section("reports/fidelity.md", "Compare a scenario");
}

#[test]
#[ignore = "slow: installs valkey-py, and needs REBOUND_SERVERS"]
fn find_a_failover_bug() {
    check_section("docs/programs.md", "Find and fix a failover bug");
}

#[test]
#[ignore = "slow: installs valkey-py, and needs REBOUND_SERVERS"]
fn test_a_client_library() {
    check_section("docs/programs.md", "Test a client library");
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn run_programs_in_a_scenario() {
    check_section("docs/programs.md", "Run programs in a scenario");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn reproduce_a_flaky_test() {
    check_section("docs/programs.md", "Reproduce a flaky test");
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn find_the_risks() {
    check_section("docs/deployments.md", "Find and fix the risks");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn run_scripts() {
    check_section("docs/deployments.md", "Run start and pre-stop scripts");
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn benchmark_the_failovers() {
    check_section("docs/builds.md", "Benchmark the failovers");
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn search_for_regressions() {
    check_section("docs/builds.md", "Search for regressions");
}
