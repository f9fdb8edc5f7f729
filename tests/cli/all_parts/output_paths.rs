//! Each option that writes a file is given a descriptor, a link and a read-only file, and meets a
//! second writer. Nothing that existed before is lost.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::sampling::each_in_ci;
use crate::support::overwriting::lab;
use crate::support::program::Lab;

const SWEEP: &str = "sweep s.yaml --seeds 0..2 -j 1 --no-advice";
const RUN: &str = "run s.yaml --no-advice";

/// Each command line ends with an option that writes. The text is part of what it writes.
fn writers() -> Vec<(String, &'static str)> {
    let cases = [
        (SWEEP, "--summary", "## rebound sweep"),
        (SWEEP, "--junit", "<testsuites"),
        (SWEEP, "--sarif", "\"driver\""),
        (SWEEP, "--html", "<!doctype html>"),
        (SWEEP, "-o", "seeds 0..2"),
        (RUN, "--record", "rebound.choices/1"),
        (RUN, "--history", ":invoke"),
        (RUN, "--html", "<!doctype html>"),
        ("report s.yaml", "-o", "<!doctype html>"),
        ("shrink s.yaml -j 1", "-o", "\"nodes\""),
        ("scenarios canary", "-o", "\"nodes\""),
        ("completions bash", "-o", "_rebound()"),
        ("merge state.json", "-o", "rebound.sweep-state"),
    ];
    let cases = each_in_ci(4, cases);
    cases
        .map(|(command, option, text)| (format!("rebound {command} {option}"), text))
        .collect()
}

fn lab_with_checkpoint() -> Lab {
    let lab = lab();
    lab.shell(&format!("rebound {SWEEP} --resume state.json"));
    lab
}

/// Returns `line` for a user whom the modes of files restrict, even if the tests run as root.
pub fn without_privileges(line: &str) -> String {
    if rustix::process::geteuid().is_root() {
        format!("setpriv --bounding-set -dac_override {line}")
    } else {
        line.to_owned()
    }
}

#[test]
fn a_descriptor_keeps_the_earlier_and_the_later_lines_of_a_job() {
    let lab = lab_with_checkpoint();
    lab.shell("ln -s /dev/stdout link");
    let targets = [
        ("/dev/stdout", 1, ">>"),
        ("/dev/fd/7", 7, ">"),
        ("/dev/stderr", 2, ">"),
        ("link", 1, ">"),
        ("job.log", 1, ">>"),
    ];

    for ((line, text), (path, descriptor, mode)) in writers().iter().zip(targets.iter().cycle()) {
        let job = format!("echo earlier >&{descriptor}; {line} {path}; echo later >&{descriptor}");
        let ended = lab.shell(&format!(
            "rm -f job.log; {{ {job}; }} {descriptor}{mode} job.log"
        ));

        let log = lab.read("job.log");
        let is_whole = log.starts_with("earlier\n") && log.ends_with("later\n");
        assert!(
            is_whole && log.contains(text),
            "{job}: {}{log}",
            ended.stderr
        );
    }
}

#[test]
fn the_text_and_several_files_share_standard_output() {
    let lab = lab();
    let outputs = "--summary /dev/stdout --junit /dev/stdout";
    lab.shell(&format!("rebound {SWEEP} {outputs} > job.log"));

    let log = lab.read("job.log");
    for text in ["sentinel under", "<testsuites", "## rebound sweep"] {
        assert!(log.contains(text), "{log}");
    }
}

#[test]
fn a_descriptor_that_cannot_take_the_output_is_refused_before_the_work() {
    let lab = lab();
    lab.write("job.log", "earlier\n");
    for end in [
        "-o /dev/fd/9",
        "-o /dev/stdin < job.log",
        "--resume /dev/fd/7 7>> job.log",
    ] {
        let ended = lab.shell(&format!("rebound {SWEEP} {end}"));

        assert_eq!((ended.code, &*ended.stdout), (2, ""), "{end}");
        assert_eq!(lab.read("job.log"), "earlier\n", "{end}");
    }
}

#[test]
fn a_link_stays_and_its_target_gets_the_output() {
    let lab = lab_with_checkpoint();
    let checkpoint = (format!("rebound {SWEEP} --resume"), "rebound.sweep-state");
    for (line, text) in writers().into_iter().chain([checkpoint]) {
        lab.shell("rm -rf results link; mkdir results; ln -s results/target link");

        // The target is missing at first.
        for _ in 0..2 {
            let ended = lab.shell(&format!("{line} link"));
            assert!(ended.code <= 1, "{line}: {}", ended.stderr);
            assert!(lab.path("link").is_symlink(), "{line}");
            assert!(lab.read("results/target").contains(text), "{line}");
        }
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_read_only_file_stays_as_it_is() {
    let lab = lab_with_checkpoint();
    lab.write("base.txt", "keep\n");
    fs::set_permissions(lab.path("base.txt"), PermissionsExt::from_mode(0o444)).unwrap();

    let checkpoint = (format!("rebound {SWEEP} --resume"), "");
    for (line, _) in writers().into_iter().chain([checkpoint]) {
        let ended = lab.shell(&without_privileges(&format!("{line} base.txt")));

        assert_eq!(ended.code, 2, "{line}");
        assert!(
            ended.stderr.contains("Permission denied"),
            "{}",
            ended.stderr
        );
        assert_eq!(lab.read("base.txt"), "keep\n", "{line}");
    }
}

#[test]
fn two_writers_of_a_result_leave_a_whole_one() {
    let lab = lab_with_checkpoint();
    for (line, text) in writers() {
        lab.shell(&format!("rm -f both; {line} both & {line} both; wait"));

        let written = lab.read("both");
        lab.shell(&format!("rm both; {line} both"));
        assert_eq!(
            written.matches(text).count(),
            lab.read("both").matches(text).count()
        );
        assert!(written.contains(text), "{line}");
    }
}

#[test]
fn a_checkpoint_has_one_writer_until_that_one_ends() {
    let lab = lab_with_checkpoint();
    let endless = "rebound sweep s.yaml --seeds 0..8000000 -j 1 -q --resume part.json";
    let ended = lab.shell(&format!(
        "ln -s part.json link; {endless} --shard 1/2 & \
         until [ -e .rebound-writer-part.json.lock ] || ! kill -0 $!; do sleep 0.01; done; \
         {endless} --shard 2/2; echo $? > codes; \
         rebound merge state.json -o link; echo $? >> codes; \
         rebound run s.yaml -o part.json; echo $? >> codes; \
         kill -KILL $!; wait; rm -f part.json; \
         rebound {SWEEP} --resume part.json; echo $? >> codes"
    ));

    assert_eq!(lab.read("codes"), "2\n2\n2\n1\n", "{}", ended.stderr);
    let refusals = ended.stderr.matches("another command is writing it");
    assert_eq!(refusals.count(), 3, "{}", ended.stderr);
    assert!(!lab.path(".rebound-writer-part.json.lock").exists());
}

#[test]
fn a_link_to_a_missing_file_is_a_second_name_of_that_file() {
    let lab = lab_with_checkpoint();
    let ended = lab.shell(&format!(
        "ln -s new.x link; rebound {SWEEP} --junit link --sarif new.x"
    ));

    assert_eq!(ended.code, 2);
    assert!(ended.stderr.contains("both name"), "{}", ended.stderr);
}

#[test]
fn a_scenario_for_standard_output_needs_no_force() {
    let lab = lab_with_checkpoint();
    lab.shell("echo before > log; rebound init --no-variations -o /dev/stdout >> log");

    let log = lab.read("log");
    assert!(
        log.starts_with("before\n") && log.contains("\"nodes\""),
        "{log}"
    );
}
