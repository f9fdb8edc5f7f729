//! Unwritable outputs give one clear line and exit code 2. A closed pipe is not an error.

use crate::sampling::{each_in_ci, one_in};
use crate::support::program::{CANARY, CLEAN, Lab};

/// Returns every command that prints, in every format, with its exit code.
fn printing() -> Vec<(String, i32)> {
    let mut lines = vec![
        (format!("run {CANARY}"), 1),
        (format!("run {CANARY} --quiet"), 1),
        (format!("sweep {CANARY} --seeds 0..2"), 1),
        (
            format!("compare {CANARY} --seeds 0..2 --versions 8.0.1,merged"),
            0,
        ),
        (format!("replay {CANARY} --seed 1"), 1),
        (format!("replay {CANARY} --seed 1 --all"), 1),
        (format!("replay {CANARY} --seed 1 --state"), 1),
        (format!("report {CANARY} --out page.html"), 0),
        ("check --seeds-per-scenario 1".to_owned(), 0),
        ("versions".to_owned(), 0),
        ("check-history x.edn".to_owned(), 0),
    ];
    let json: Vec<_> = (lines.iter())
        .map(|(line, code)| (format!("{line} --format json"), *code))
        .collect();
    lines.extend(json);
    for more in ["--diagram", "--format mermaid", "--format svg"] {
        lines.push((format!("replay {CANARY} --seed 1 {more}"), 1));
    }
    for table in ["markdown", "csv"] {
        let pair = "--versions 8.0.1,merged";
        lines.push((
            format!("compare {CLEAN} --seeds 0..2 {pair} --table {table}"),
            0,
        ));
    }
    for line in [
        "schema run",
        "completions bash",
        "--help",
        "run --help",
        "--version",
    ] {
        lines.push((line.to_owned(), 0));
    }
    lines
}

fn lab() -> Lab {
    let lab = Lab::new();
    lab.write(
        "x.edn",
        "{:process 0, :type :invoke, :f :read, :value nil}\n\
 {:process 0, :type :ok, :f :read, :value nil}",
    );
    lab
}

#[cfg(target_os = "linux")]
#[test]
fn a_full_standard_output_is_one_line_and_code_2() {
    let lab = lab();
    for (line, _) in each_in_ci(6, one_in(4, printing())) {
        let ended = lab.shell(&format!("rebound {line} > /dev/full"));
        assert_eq!(ended.code, 2, "{line}: {}", ended.stderr);
        let said = "rebound: cannot write standard output: No space left on device";
        assert!(ended.stderr.starts_with(said), "{line}: {}", ended.stderr);
        assert_eq!(ended.stderr.lines().count(), 1, "{line}: {}", ended.stderr);
    }
}

#[cfg(unix)]
#[test]
fn a_closed_pipe_is_not_an_error() {
    let lab = lab();
    for (line, code) in each_in_ci(6, one_in(4, printing())) {
        // Standard output is closed from the start, or the reader exits before the first write.
        for (before, after) in [("", ">&-"), ("sleep 0.05;", "| true")] {
            let status = "status=${PIPESTATUS[0]}; exit $status";
            let gone = lab.shell(&format!("({before} rebound {line}) {after}; {status}"));
            assert_eq!((gone.code, &*gone.stderr), (code, ""), "{line} {after}");
        }
        let cut = lab.shell(&format!(
            "rebound {line} | head -c 1; exit ${{PIPESTATUS[0]}}"
        ));
        assert_eq!((cut.code, &*cut.stderr), (code, ""), "{line}");
        assert_eq!(cut.stdout.len(), 1, "{line}");
    }
}

/// Covers every option that names an output file.
#[cfg(target_os = "linux")]
#[test]
fn a_file_that_cannot_be_written_is_one_line_and_code_2() {
    let lab = lab();
    lab.write("own/regressions.json", &regression(&lab));
    let before = lab.read("own/regressions.json");
    let mut written = vec![
        format!("run {CLEAN} --record FILE"),
        format!("run {CLEAN} --history FILE"),
        format!("report {CLEAN} --out FILE"),
        format!("compare {CLEAN} --seeds 0..2 --versions 8.0.1,merged --summary FILE"),
    ];
    for option in ["junit", "sarif", "html", "summary"] {
        written.push(format!("sweep {CLEAN} --seeds 0..2 --{option} FILE"));
        written.push(format!("check --seeds-per-scenario 1 --{option} FILE"));
    }
    // Three cases: files can be created but not grow, the device is full, the path is not writable.
    let full = "trap '' XFSZ; ulimit -f 0;";
    for (prefix, file) in each_in_ci(
        3,
        [(full, "out.txt"), ("", "/dev/full"), ("", "/proc/out.txt")],
    ) {
        for line in each_in_ci(2, one_in(5, &written)) {
            let line = line.replace("FILE", file);
            let ended = lab.shell(&format!(
                "{prefix} rebound {line} | cat; exit ${{PIPESTATUS[0]}}"
            ));
            assert_eq!(ended.code, 2, "{line}: {}", ended.stderr);
            let said = format!("rebound: cannot write {file}: ");
            assert!(ended.stderr.starts_with(&said), "{line}: {}", ended.stderr);
            assert_eq!(ended.stderr.lines().count(), 1, "{line}: {}", ended.stderr);
        }
    }
    let keep =
        format!("{full} rebound check --scenarios own --keep | cat; exit ${{PIPESTATUS[0]}}");
    let ended = lab.shell(&keep);
    assert_eq!(ended.code, 2, "{}", ended.stderr);
    assert!(
        ended
            .stderr
            .starts_with("rebound: cannot write own/regressions.json: ")
    );
    assert_eq!(lab.read("own/regressions.json"), before);
    let names = std::fs::read_dir(lab.path("")).expect("a folder");
    assert_eq!(names.count(), 3, "nothing half-written is left");
}

/// Writes a regression seed whose trace hash is not known yet.
fn regression(lab: &Lab) -> String {
    let (_, run) = lab.json(&["run", CANARY, "--no-advice"]);
    let findings: Vec<_> = run["findings_total"]
        .as_object()
        .expect("counts")
        .keys()
        .collect();
    serde_json::json!({"schema": "rebound.regressions/1", "regressions": [{
        "scenario": format!("../{CANARY}"), "behaviour": run["behaviour"], "seed": "1",
        "verdict": run["verdict"], "findings": findings, "trace_hash": "", "note": "a test"
    }]})
    .to_string()
}
