//! The pages of the manual whose examples need real servers. [`crate::manual`] has the rules.

use std::os::unix::fs::symlink;

use super::server;
use crate::manual::Reader;
use crate::program::Lab;

/// Checks a page in a folder like a checkout in which the reader has installed two releases.
fn check_page(page: &str) {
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
    Reader::new(lab, Some("valkey-9.1.0/bin")).check_page(page);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn page_tutorial() {
    check_page("docs/tutorial.md");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn page_scripts() {
    check_page("docs/reference/scripts.md");
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn page_rehearse_a_failover() {
    check_page("docs/how-to/rehearse-a-failover.md");
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn page_check_against_real_servers() {
    check_page("docs/explanation/fidelity.md");
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn page_test_your_own_build() {
    check_page("docs/how-to/test-your-own-build.md");
}

#[test]
#[ignore = "slow: installs valkey-py, and needs REBOUND_SERVERS"]
fn page_test_your_application() {
    check_page("docs/how-to/test-your-application.md");
}

#[test]
#[ignore = "slow: installs valkey-py, and needs REBOUND_SERVERS"]
fn page_test_a_client() {
    check_page("docs/how-to/test-a-client.md");
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn page_investigate_a_finding() {
    check_page("docs/how-to/investigate-a-finding.md");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn page_reproduce_a_flaky_test() {
    check_page("docs/how-to/reproduce-a-flaky-test.md");
}
