//! `rebound conform` with fake servers.

use std::path::Path;

use crate::sampling::each_in_ci;
use crate::support::program::{CLEAN, Lab};

/// The `--version` output of a real server.
const VERSION: &str = "Valkey server v=8.0.1 sha=00000000:0 malloc=libc bits=64";

/// Writes a script that answers `--version` with `version`, and otherwise runs `instead`.
fn fake(lab: &Lab, name: &str, version: &str, instead: &str) -> String {
    let text = format!(
        "#!/bin/sh\nif [ \"$1\" = --version ]; then echo '{version}'; exit 0; fi\n{instead}\n"
    );
    lab.write(name, &text);
    executable(&lab.path(name));
    format!("./{name}")
}

fn executable(path: &Path) {
    use std::os::unix::fs::PermissionsExt;
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755)).expect("a mode");
}

/// Runs `conform` with a server that must fail, and returns its standard error.
fn fails(lab: &Lab, server: &str, more: &[&str]) -> String {
    let ended = lab.run(&[&["conform", "--server", server, CLEAN], more].concat());
    assert_eq!(ended.code, 2, "{}", ended.stderr);
    ended.stderr
}

#[test]
fn a_program_that_is_not_a_server_is_reported() {
    let lab = Lab::new();
    let said = fails(&lab, "./missing", &[]);
    assert!(
        said.contains("./missing") && said.contains("No such file"),
        "{said}"
    );
    lab.write("text", "no program");
    let said = fails(&lab, "./text", &[]);
    assert!(
        said.contains("cannot be run") && said.contains("ermission denied"),
        "{said}"
    );
    let said = fails(&lab, "./scenarios", &[]);
    assert!(said.contains("is not a file"), "{said}");
    let other = fake(&lab, "other", "GNU bash, version 5.2", "");
    let said = fails(&lab, &other, &[]);
    assert!(
        said.contains("GNU bash") && said.contains("expected the version line of a Valkey"),
        "{said}"
    );
}

#[test]
fn an_unknown_version_names_those_that_are_known() {
    let lab = Lab::new();
    let old = fake(
        &lab,
        "old",
        "Redis server v=6.0.16 sha=0",
        "echo too old; exit 1",
    );
    let said = fails(&lab, &old, &[]);
    for part in ["6.0.16", "8.0.1", "9.1", "--version"] {
        assert!(said.contains(part), "{part}: {said}");
    }
}

#[test]
fn a_server_that_cannot_run_in_virtual_time_is_refused() {
    let lab = Lab::new();
    let script = fake(&lab, "script", VERSION, "exit 1");
    let said = fails(&lab, &script, &[]);
    assert!(said.contains("cannot load Rebound's library"), "{said}");
}

#[test]
fn conflicting_options_are_refused() {
    let lab = Lab::new();
    let cases = [
        &["conform"][..],
        &["conform", CLEAN],
        &["conform", "--random", "0..3"],
        &["conform", "--server", "x", "--random", "3..3"],
        &["conform", "--server", "x", "--random", "0..3", CLEAN],
        &["conform", "--server", "x", "--out", "y"],
        &["conform", "--server", "x", "--random", "0..3", "--defects"],
        &["conform", "--server", "x", "--all", CLEAN],
    ];
    for arguments in each_in_ci(3, cases) {
        let ended = lab.run(arguments);
        assert_eq!(ended.code, 2, "{arguments:?}: {}", ended.stdout);
        assert!(!ended.stderr.contains("--server x:"), "{}", ended.stderr);
    }
}
