//! The privacy and the lifetime of a program's files.

use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

use super::{lab_with, output};
use crate::program::wait_until;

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
        let mut rebound = Command::new(crate::program::binary());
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
    lab.write("out/s-seed-1/programs/app-3/output.log", "stale");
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
