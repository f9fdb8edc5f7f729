//! Special files in folders, and file names with control characters.

use std::time::Duration;

use crate::sampling::each_in_ci;
use crate::support::program::Lab;

const IDLE: &str =
    r#"{"name": "idle", "nodes": [{"name": "a"}], "expect": [{"verdict": "flagged"}]}"#;

#[test]
fn no_command_waits_for_a_pipe_that_it_finds() {
    let lab = Lab::empty();
    lab.write("scenarios/idle.json", IDLE);
    let made = lab.shell(
        "mkdir pages pinned &&
         mkfifo scenarios/a.json pages/a.html pages/a.json pinned/regressions.json idle.json &&
         rebound run scenarios/idle.json --format json > run.json",
    );
    assert_eq!(made.code, 0, "{}", made.stderr);
    for (line, code, part) in [
        ("report run.json --out pages/run.html", 0, "wrote"),
        ("report pages", 0, "wrote pages/index.html"),
        ("report scenarios --seeds 0..1", 0, "wrote"),
        ("check --seeds-per-scenario 1", 1, "1 failed"),
        ("check --scenarios pinned", 2, "expected a regular file"),
        ("merge pages", 2, "no *.json file"),
        ("merge idle.json", 2, "expected a regular file"),
    ] {
        let arguments: Vec<&str> = line.split(' ').collect();
        // The timeout only keeps a failure from blocking the suite.
        let mut command = lab.rebound(&arguments);
        let output = command.timeout(Duration::from_secs(60)).output().unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {said}");
        assert!(said.contains(part), "{line}: {said}");
    }
}

#[test]
fn no_file_name_forges_a_line_or_reaches_the_terminal() {
    for name in each_in_ci(2, ["a\n::stop::\x1b[2J\r::stop::", "::stop::"]) {
        let lab = Lab::empty();
        lab.write(&format!("{name}/{name}.json"), IDLE);
        lab.write(&format!("{name}.txt"), "0 :invoke :write 1\n0 :ok :write 1");
        for (line, code) in [
            ("check-history @.txt", 0),
            ("check-history --@", 2),
            ("run @/@.json --record @.choices", 0),
            ("sweep @/@.json --seeds 0..1 --resume @.state", 0),
            ("merge @.state --annotations", 0),
            (
                "check --scenarios @ --seeds-per-scenario 1 --annotations",
                1,
            ),
            ("report @/@.json --out @.html --quiet", 0),
        ] {
            let arguments: Vec<String> = line.split(' ').map(|it| it.replace('@', name)).collect();
            let ended = lab.run(&arguments.iter().map(String::as_str).collect::<Vec<_>>());
            let said = ended.stdout + &ended.stderr;
            assert_eq!(ended.code, code, "{line}: {said}");
            let is_forged = |line: &str| line.trim_start().starts_with("::stop");
            assert!(!said.lines().any(is_forged), "{line}: {said}");
            assert!(!said.contains(['\x1b', '\r']), "{line}: {said:?}");
        }
    }
}
