//! The files of releases that only real servers can open.

use super::{Workspace, findings, server};
use crate::archives::unpack;

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn released_seeds_of_servers_and_programs_pass() {
    let directory = unpack("03f6ffe");
    let release = directory.path().display();
    for program in ["", " --program app=false"] {
        let arguments = format!("check --scenarios {release}/real-seeds{program}");
        let entry = &Workspace::new().json(&arguments, &server("9.1.0"))["items"][0];
        assert_eq!(
            [&entry["kind"], &entry["outcome"]],
            ["regression", "passed"]
        );
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_released_folder_of_scripts_runs() {
    let directory = unpack("03f6ffe");
    let release = directory.path().display();
    let arguments = format!("run {release}/exported/drill.json --scripts {release}/exported/pods");
    let report = Workspace::new().json(&arguments, &server("9.1.0"));
    assert!(findings(&report).contains(&"two-primaries"), "{report}");
}

#[test]
#[ignore = "slow: audits a run of the corpus"]
fn a_released_corpus_opens_without_a_warning() {
    let workspace = Workspace::new();
    let copy = std::process::Command::new("cp")
        .arg("-r")
        .arg(unpack("4180439").path().join("corpus"))
        .arg(workspace.path())
        .status();
    assert!(copy.unwrap().success());
    workspace.write("corpus/damaged.json", "{");
    let output = workspace.run("audit --seeds 1 --corpus corpus", &server("9.1.0"));
    let warnings = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{output:?}");
    assert!(
        warnings.contains("damaged.json") && !warnings.contains("corpus/run-"),
        "{warnings}"
    );
}
