//! The privacy and the lifetime of a program's files.

use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

use super::{assert_in_order, lab_with, output};
use crate::support::program::{Lab, wait_until};

#[test]
fn the_private_directory_is_closed_to_others_and_removed_after_a_signal() {
    const WRITES_FOREVER: &str =
        "app=mkdir -m 700 $TMPDIR/d; while :; do : > $TMPDIR/d/token; done";
    for (command, signals) in [
        ("run", &[Signal::INT][..]),
        ("run", &[Signal::TERM]),
        ("sweep --seeds 1", &[Signal::INT, Signal::TERM]),
    ] {
        let (lab, parent) = (lab_with(json!([])), tempfile::tempdir().unwrap());
        let directories = || -> Vec<PathBuf> {
            let entries = parent.path().read_dir().unwrap();
            entries.map(|entry| entry.unwrap().path()).collect()
        };
        let mut rebound = Command::new(crate::support::program::binary());
        rebound
            .current_dir(lab.path("."))
            .args(command.split(' '))
            .args(["s.json", "--program", WRITES_FOREVER]);
        rebound.env("TMPDIR", parent.path()).stderr(Stdio::null());
        let mut child = rebound.spawn().unwrap();
        wait_until("the program writes", || {
            directories()
                .iter()
                .any(|path| path.join("root/_tmp/d/token").exists())
        });
        let modes = [".", "root/_tmp/d"].map(|name| {
            directories()[0]
                .join(name)
                .metadata()
                .unwrap()
                .permissions()
                .mode()
                & 0o777
        });
        for signal in signals {
            kill_process(Pid::from_child(&child), *signal).unwrap();
        }
        assert!(matches!(child.wait().unwrap().code(), None | Some(130)));
        assert_eq!(
            (modes, directories()),
            ([0o700; 2], Vec::new()),
            "{command}"
        );
    }
}

#[test]
fn the_files_of_each_start_are_kept_on_request() {
    let lab = lab_with(
        json!([{"at": "500ms", "do": {"crash": {"node": "app", "restart_after": "100ms"}}}]),
    );
    lab.write("old.txt", "old\n");
    output(
        &lab,
        "run s.json --keep-files out -- sh -c 'echo stale > gone; exit 1'",
        1,
    );
    let program = "echo new >> old.txt; ln -s s.json link; sleep 1; echo late > $TMPDIR/t; exit 1";
    output(
        &lab,
        &format!("run s.json --keep-files out -- sh -c '{program}'"),
        1,
    );
    let kept = lab.shell("cd out/s-seed-1/programs && grep -R . | LC_ALL=C sort");
    assert_eq!(
        Vec::from_iter(kept.stdout.lines()),
        [
            "app-1/work/old.txt:new",
            "app-1/work/old.txt:old",
            "app-2/tmp/t:late",
            "app-2/work/old.txt:new",
            "app-2/work/old.txt:old"
        ]
    );
    assert_eq!(lab.read("old.txt"), "old\n");

    for (arguments, error) in [
        ("out", "add -- PROGRAM"),
        ("old.txt -- true", "cannot create old.txt"),
    ] {
        let text = output(&lab, &format!("run s.json --keep-files {arguments}"), 2);
        assert!(text.contains(error), "{text}");
    }
}

/// Returns a lab in which a run has kept its files in `out`.
fn lab_with_kept_files() -> Lab {
    let lab = Lab::empty();
    output(&lab, "run --keep-files out -- echo earlier", 0);
    lab
}

/// Returns the name and the contents of each file in the folder of a kept run.
fn kept_files(lab: &Lab) -> String {
    lab.shell("cd out/* && grep -R '' *").stdout
}

const EARLIER_FILES: &str = "programs/program-1/output.log:earlier\n";

#[test]
fn an_interrupted_run_leaves_the_kept_files_of_the_earlier_one() {
    let lab = lab_with_kept_files();
    std::fs::create_dir(lab.path("tmp")).unwrap();

    let endless = "touch started; while :; do /bin/true; done";
    let mut child = Command::new(crate::support::program::binary())
        .current_dir(lab.path("."))
        .args(["run", "--keep-files", "out", "--", "sh", "-c", endless])
        .env("TMPDIR", lab.path("tmp"))
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    wait_until("the program has started", || {
        !lab.shell("find tmp -name started").stdout.is_empty()
    });
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();

    assert_eq!(child.wait().unwrap().code(), Some(130));
    assert_eq!(kept_files(&lab), EARLIER_FILES);
}

#[test]
fn files_that_the_disk_refuses_are_an_error_and_replace_nothing() {
    let lab = lab_with_kept_files();

    // The limit on a file's size stands for a full disk. Only the output exceeds it.
    let ended = lab.shell(
        "trap '' XFSZ; ulimit -f 4096; \
         rebound run --keep-files out -- sh -c 'yes $(printf %0999d 0) | head -n 5000'",
    );
    assert_eq!(ended.code, 2, "{}", ended.stderr);
    let path = "/programs/program-1/output.log";
    assert_in_order(&ended.stderr, &["--keep-files: cannot write out/", path]);
    assert_eq!(kept_files(&lab), EARLIER_FILES);
}

#[test]
fn a_complete_run_replaces_the_kept_files_and_the_remains_of_a_killed_run() {
    let lab = lab_with_kept_files();
    lab.shell(
        "cd out/* && cp -r programs programs.unfinished && echo half > programs.unfinished/x",
    );

    output(&lab, "run --keep-files out -- echo later", 0);
    assert_eq!(kept_files(&lab), "programs/program-1/output.log:later\n");
}

#[test]
fn a_run_leaves_the_files_that_the_user_has_added() {
    let lab = lab_with_kept_files();
    lab.shell("cd out/*/programs && mkdir mine && echo a > mine/notes && echo b > program-1/notes");

    for _ in 0..2 {
        output(&lab, "run --keep-files out -- echo later", 0);
        let kept = kept_files(&lab);
        let mut kept = Vec::from_iter(kept.lines());
        kept.sort();
        assert_eq!(
            kept,
            [
                "programs/mine/notes:a",
                "programs/program-1/notes:b",
                "programs/program-1/output.log:later"
            ]
        );
    }
}
