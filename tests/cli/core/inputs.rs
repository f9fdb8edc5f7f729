//! Invalid scenario files and outputs: each gives one message, exit code 2 and no partial result.

use serde_json::{Value, json};

use crate::sampling::each_in_ci;
use crate::support::inputs::assert_refused;
use crate::support::program::{CLEAN, Lab, SLOW};

/// Each error in a scenario is reported with its location and the valid alternatives.
#[test]
fn scenario_errors_are_reported_with_their_location() {
    let lab = Lab::new();
    let mut right: Value = serde_json::from_str(&lab.read(SLOW)).expect("JSON");
    right["live"] = json!(false);
    right["phases"] = json!({"faults_until": "5s"});
    let clog = |lasts: Value| json!({"at": "1s", "do": {"clog": {"from": "old", "to": "new", "lasts": lasts}}});
    for (pointer, value, parts) in [
        ("/surprise", json!(1), &["surprise", "unknown field"][..]),
        ("/steps", json!([]), &["nearest: \"timeline\""]),
        ("/versoin", json!(9), &["nearest: \"version\""]),
        ("/network/loss", json!(0.02), &["network.loss:", "as 2%"]),
        ("/nodes/0/nmae", json!("x"), &["nodes[0]", "nmae"]),
        (
            "/timeline/0",
            clog(json!("2 lightyears")),
            &["timeline[0]", "lasts", "2 lightyears"],
        ),
        ("/timeline/0", clog(json!("5")), &["timeline[0]", "no unit"]),
        (
            "/timeline/0",
            clog(json!("-2s")),
            &["timeline[0]", "lasts", "-2s"],
        ),
        ("/timeline/0", clog(json!(2)), &["timeline[0]", "lasts"]),
        (
            "/nodes/1/replica_of",
            json!("odl"),
            &["nodes[1].replica_of", "odl", "\"old\""],
        ),
        (
            "/clients/0/library",
            json!("warn"),
            &["clients[0].library", "warn", "\"warm\""],
        ),
        (
            "/version",
            json!("8.0.1b"),
            &["version", "8.0.1b", "\"8.0.1\""],
        ),
        (
            "/checks",
            json!({"bonuce": {"enabled": false}}),
            &["checks", "bonuce", "bounce"],
        ),
        (
            "/expect/0/findings",
            json!(["bonuce"]),
            &["expect[0].findings", "bonuce"],
        ),
        (
            "/timeline/0",
            json!({"at": "1s", "when": {"node": "old", "becomes": "replica"},
                   "do": {"reset": {"from": "old", "to": "new"}}}),
            &["timeline[0]", "at", "when"],
        ),
        (
            "/timeline/0",
            json!({"at": "6s", "do": {"clog": {"from": "old", "to": "new", "lasts": "1s"}}}),
            &["timeline[0]", "faults_until"],
        ),
        (
            "/phases",
            json!({"faults_until": "9s", "load_until": "3s"}),
            &["phases", "load_until"],
        ),
    ] {
        let mut wrong = right.clone();
        let (parent, field) = pointer.rsplit_once('/').expect("a pointer");
        let parent = wrong.pointer_mut(parent).expect("a parent");
        match field.parse::<usize>() {
            Ok(index) => parent[index] = value,
            Err(_) => parent[field] = value,
        }
        lab.write("wrong.json", &wrong.to_string());
        let ended = lab.run(&["run", "wrong.json"]);
        assert_refused(&ended, parts);
        assert!(ended.stderr.contains("wrong.json"), "{}", ended.stderr);
    }
}

#[test]
fn files_that_are_not_scenarios_are_refused() {
    let lab = Lab::new();
    let whole = lab.read(SLOW);
    lab.write("truncated.json", &whole[..whole.len() / 2]);
    lab.write("empty.json", "");
    std::fs::write(lab.path("bytes.json"), [0xff, 0xfe, 0x00]).expect("a new file");
    // A sparse file is large but takes no disk space.
    let huge = std::fs::File::create(lab.path("huge.json")).expect("a new file");
    huge.set_len(100 << 20).expect("a long file");
    let cases = [
        (
            &["run", "truncated.json"][..],
            &["truncated.json:", "ends too early"][..],
        ),
        (&["run", "empty.json"], &["empty.json", "is empty"]),
        (&["run", "bytes.json"], &["bytes.json", "save it as UTF-8"]),
        (&["run", "huge.json"], &["huge.json", "larger than 16 MiB"]),
        (&["run", "missing.json"], &["missing.json"]),
        (&["run", "."], &["directory"]),
        (
            &["sweep", "huge.json", "--seeds", "0..5"],
            &["larger than 16 MiB"],
        ),
        (
            &["replay", "truncated.json", "--seed", "1"],
            &["truncated.json"],
        ),
        (
            &["run", CLEAN, "--schedule", "huge.json"],
            &["huge.json has a zero byte"],
        ),
        (
            &["run", CLEAN, "--schedule", "truncated.json"],
            &["is not a schedule"],
        ),
        (
            &["sweep", CLEAN, "--seeds", "0..5", "--resume", "huge.json"],
            &["huge.json has a zero byte"],
        ),
        (
            &["check", "--scenarios", "scenarios/canary.json"],
            &["canary.json"],
        ),
    ];
    for (arguments, parts) in each_in_ci(4, cases) {
        assert_refused(&lab.run(arguments), parts);
    }
    lab.write("folder/truncated.json", "{");
    assert_refused(
        &lab.run(&["check", "--scenarios", "folder"]),
        &["truncated.json"],
    );
}

#[cfg(unix)]
#[test]
fn unreadable_and_unwritable_files_are_refused() {
    use std::os::unix::fs::PermissionsExt;
    let lab = Lab::new();
    for (arguments, parts) in [
        (
            &["run", CLEAN, "--record", "no/s.json"][..],
            &["cannot write no/s.json: "][..],
        ),
        (&["run", CLEAN, "--record", "."], &["it is a folder"]),
        (
            &["run", CLEAN, "--record", "/proc/rebound.json"],
            &["cannot write /proc/rebound.json"],
        ),
        (
            &["run", CLEAN, "--schedule", "/dev/zero"],
            &["cannot read /dev/zero: it is larger than 256 MiB"],
        ),
        (
            &["sweep", CLEAN, "--seeds", "0..3", "--resume", "no/s.json"],
            &["cannot write no/s.json"],
        ),
    ] {
        assert_refused(&lab.run(arguments), parts);
    }
    // Permissions do not apply to the superuser.
    lab.write("locked/secret.json", "{}");
    let lock = |name: &str, mode| {
        let rights = std::fs::Permissions::from_mode(mode);
        std::fs::set_permissions(lab.path(name), rights).expect("rights");
    };
    lock("locked/secret.json", 0o000);
    lock("locked", 0o555);
    if std::fs::read(lab.path("locked/secret.json")).is_err() {
        assert_refused(
            &lab.run(&["run", "locked/secret.json"]),
            &["cannot be read"],
        );
        let record = ["run", CLEAN, "--record", "locked/s.json"];
        assert_refused(&lab.run(&record), &["cannot write locked/s.json"]);
    }
    lock("locked", 0o755);
    let left = std::fs::read_dir(lab.path("locked")).expect("a folder");
    assert_eq!(left.count(), 1, "nothing half-written is left");
}

/// `--record` replaces a file atomically, also through a symbolic link, and never replaces a
/// device.
#[cfg(unix)]
#[test]
fn a_recorded_schedule_is_written_atomically() {
    let lab = Lab::new();
    lab.write("real.json", "old");
    std::os::unix::fs::symlink(lab.path("real.json"), lab.path("link.json")).expect("a link");
    assert_eq!(lab.run(&["run", CLEAN, "--record", "link.json"]).code, 0);
    assert!(lab.path("link.json").is_symlink());
    assert!(serde_json::from_str::<Value>(&lab.read("real.json")).is_ok());
    let device = lab.run(&["run", CLEAN, "--quiet", "--record", "/dev/null"]);
    assert_eq!(device.code, 0);
    assert!(!std::path::Path::new("/dev/null").is_file());
    lab.write("kept.json", "old");
    let full = format!("trap '' XFSZ; ulimit -f 0; rebound run {CLEAN} --record kept.json");
    let ended = lab.shell(&full);
    assert_eq!(
        (ended.code, ended.stdout.as_str()),
        (2, ""),
        "{}",
        ended.stderr
    );
    assert!(
        ended
            .stderr
            .starts_with("rebound: cannot write kept.json: "),
        "{}",
        ended.stderr
    );
    assert_eq!(lab.read("kept.json"), "old");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs `ulimit -v`")]
#[cfg_attr(
    target_os = "linux",
    ignore = "large: parses files of up to 13 MB, with millions of values"
)]
fn a_scenario_that_would_exhaust_memory_is_refused_at_its_limit() {
    let lab = Lab::empty();
    let yaml = |nodes: &str| format!("name: s\nnodes:\n{nodes}");
    let json = |nodes: &str| format!(r#"{{"name": "s", "nodes": [{nodes}0]}}"#);

    for (file, text, limit) in [
        ("long.yaml", yaml(&"- name: a\n".repeat(1_300_000)), "2 MiB"),
        (
            "dense.yaml",
            yaml(&"- a:\n".repeat(110_000)),
            "100000 objects",
        ),
        (
            "dense.json",
            json(&r#"{"a":1},"#.repeat(1_600_000)),
            "100000 objects",
        ),
        ("flat.json", json(&"1,".repeat(6_500_000)), "1000000 values"),
    ] {
        lab.write(file, &text);
        let ended = lab.shell(&format!("ulimit -v 1000000; rebound run {file}"));
        assert_refused(&ended, &[file, limit]);
    }
}
