//! `rebound check --version` and `--retest`: kept seeds on another version.

use std::sync::LazyLock;

use serde_json::{Value, json};

use crate::harm_tables::{LOSSY, unwrapped};
use crate::support::commands::assert_valid;
use crate::support::program::Lab;

const FILE: &str = "scenarios/regressions.json";

fn lossy_lab() -> Lab {
    let lab = Lab::empty();
    lab.write("lossy.yaml", &LOSSY.replace("count: 100", "count: 20"));
    lab
}

/// Returns a folder in which the first flagged seed of the lossy failover is kept, by the command
/// that `sweep` prints. Also returns the output of that command.
fn lab_with_kept_seed() -> (Lab, String) {
    static SWEPT: LazyLock<String> = LazyLock::new(|| {
        let sweep = "rebound sweep lossy.yaml --seeds 0..20 --no-advice";
        lossy_lab().shell(sweep).stdout
    });

    let lab = lossy_lab();
    let keep = SWEPT.lines().find(|line| line.contains("--keep"));
    let kept = lab.shell(keep.expect(&SWEPT));
    assert_eq!(kept.code, 0, "{}", kept.stderr);
    (lab, kept.stdout)
}

fn retest(lab: &Lab, options: &str) -> (i32, Value) {
    let ended = lab.shell(&format!("rebound check {options} --format json"));
    let report = serde_json::from_str(&ended.stdout).expect(&ended.stderr);
    (ended.code, report)
}

fn edit_entry(lab: &Lab, edit: impl FnOnce(&mut Value)) {
    let mut file: Value = serde_json::from_str(&lab.read(FILE)).expect("JSON");
    edit(&mut file["regressions"][0]);
    lab.write(FILE, &file.to_string());
}

fn last_line(text: &str) -> &str {
    text.lines().last().expect("a line").trim()
}

#[test]
#[ignore = "large: follows the printed commands from a sweep through a retest to a wider sweep"]
fn printed_commands_lead_from_a_sweep_to_a_green_check_that_changes_no_file() {
    let (lab, kept) = lab_with_kept_seed();
    let before = lab.read(FILE);
    let plain = lab.run(&["check"]).stdout;
    assert!(!plain.contains("rebound check"), "{plain}");

    let ended = lab.shell(last_line(&kept));
    let text = unwrapped(&ended);
    assert_eq!(ended.code, 0, "{text}");
    assert!(text.contains("bounce is gone"), "{text}");
    assert!(text.contains("its schedule or 19 other seeds"), "{text}");

    let wider = lab.shell(&last_line(&ended.stdout).replace("0..100", "0..2"));
    assert_eq!((wider.code, &*wider.stderr), (0, ""));
    assert_eq!(lab.read(FILE), before);
}

#[test]
fn every_format_has_the_fate_of_the_findings() {
    let (lab, _) = lab_with_kept_seed();
    let files = "--junit j.xml --sarif s.sarif --summary s.md --html p.html";

    let (code, report) = retest(&lab, &format!("--version 8.0.1 {files}"));
    assert_valid(&lab, "check", &report);
    assert_eq!(
        (code, &report["retested"][0]["gone"]),
        (0, &json!(["bounce"]))
    );
    for file in ["s.md", "p.html"] {
        let text = lab.read(file);
        assert!(text.contains("1 gone, 0 remaining, 0 new"), "{text}");
        assert!(text.contains("shifts the timing"), "{text}");
    }
    assert!(lab.read("j.xml").contains("bounce is gone"));

    let (code, report) = retest(&lab, &format!("--version 8.0.0-rc1 {files}"));
    assert_eq!(
        (code, &report["retested"][0]["remaining"]),
        (1, &json!(["bounce"]))
    );
    for file in ["j.xml", "s.sarif", "s.md", "p.html"] {
        assert!(lab.read(file).contains("bounce remains"), "{file}");
    }
}

#[test]
fn a_version_that_trades_one_finding_for_another_fails() {
    let (lab, _) = lab_with_kept_seed();
    let (code, report) = retest(&lab, "--version state-check");
    let seed = &report["retested"][0];
    assert_eq!(code, 1);
    assert_eq!(seed["gone"], json!([]));
    assert_eq!(seed["replaced"], json!(["bounce"]));
    assert_eq!(seed["new"], json!(["error-surfaced"]));
}

/// Asserts that a retest fails for the reason `found`, and that its command replays a finding.
fn assert_remains(lab: &Lab, options: &str, found: &str) {
    let (code, report) = retest(lab, options);
    let item = &report["items"][0];
    assert_eq!(code, 1, "{report}");
    assert!(item["found"].to_string().contains(found), "{item}");

    let replayed = lab.shell(item["replay"].as_str().expect("a command"));
    assert_eq!(replayed.code, 1, "{}", replayed.stderr);
}

fn exit_code_of_run(lab: &Lab, seed: u64, options: &str) -> i32 {
    let line = format!("rebound run lossy.yaml --seed {seed} --no-advice {options}");
    lab.shell(&line).code
}

#[test]
fn a_finding_remains_if_only_the_schedule_has_it() {
    let (lab, _) = lab_with_kept_seed();

    // A clean seed stands for one whose timing misses the bug on the other version.
    let options = "--version pause-first";
    let clean = (0..20).find(|seed| exit_code_of_run(&lab, *seed, options) == 0);
    let clean = clean.expect("a clean seed").to_string();
    edit_entry(&lab, |entry| entry["seed"] = json!(clean));

    assert_remains(&lab, options, "its schedule has it");
}

#[test]
#[ignore = "large: searches up to 40 seeds for one that fewer losses make clean, then retests it"]
fn a_finding_remains_if_only_another_seed_has_it() {
    let lab = lossy_lab();

    // Fewer losses hide the bug from some seeds, and fix nothing.
    let is_lucky = |seed: &u64| {
        exit_code_of_run(&lab, *seed, "") == 1
            && exit_code_of_run(&lab, *seed, "--set loss=1%") == 0
    };
    let seed = (0..40).find(is_lucky).expect("such a seed");
    lab.shell(&format!("rebound check lossy.yaml --keep --seed {seed}"));
    edit_entry(&lab, |entry| {
        let entry = entry.as_object_mut().expect("an entry");
        entry.retain(|field, _| !field.starts_with("schedule"));
    });

    assert_remains(&lab, "--retest --set loss=1%", "but seed ");
}

#[test]
#[ignore = "large: three retests, each over 20 seeds under two versions"]
fn a_harm_that_only_other_seeds_have_is_new_unless_the_kept_version_has_it_too() {
    let (lab, _) = lab_with_kept_seed();
    let timeout = "--set web:command_timeout=1s";
    let options = format!("--version 8.0.1 {timeout}");

    assert_remains(&lab, &options, "error-surfaced is new; bounce is gone");
    assert_remains(&lab, &options, "the kept seed misses it, but seed ");

    // Seed 5 has no error under either version, so only its bounce is kept.
    let lab = lossy_lab();
    lab.shell(&format!(
        "rebound check lossy.yaml --keep --seed 5 {timeout}"
    ));
    assert_eq!(exit_code_of_run(&lab, 4, &options), 1);
    let (code, report) = retest(&lab, "--version 8.0.1");
    assert_eq!(code, 0, "{report}");
    assert_eq!(report["retested"][0]["gone"], json!(["bounce"]));
}

#[test]
fn a_seed_that_shows_nothing_is_not_gone() {
    let (lab, _) = lab_with_kept_seed();
    let scenario = lab.read("lossy.yaml");
    let assert_untested = |doubt: &str| {
        let (code, report) = retest(&lab, "--version 9.1");
        let seed = &report["retested"][0];
        assert_eq!(code, 3, "{report}");
        assert_eq!(
            (&seed["gone"], &seed["not_judged"]),
            (&json!([]), &json!(["bounce"]))
        );
        assert!(seed["doubt"].to_string().contains(doubt), "{seed}");
    };

    for (edited, doubt) in [
        (
            scenario.replace("[FAILOVER]", "[FAILOVER ABORT]"),
            "did not take effect",
        ),
        (
            format!("{scenario}checks: {{bounce: {{enabled: false}}}}\n"),
            "is off",
        ),
        (format!("{scenario}budget: {{max_events: 100}}\n"), ""),
        (
            scenario.replace("[FAILOVER]", "[PING]"),
            "under 8.0.0-rc1 either",
        ),
    ] {
        lab.write("lossy.yaml", &edited);
        assert_untested(doubt);
    }

    lab.write("lossy.yaml", &scenario);
    edit_entry(&lab, |entry| entry["behaviour"] = json!("server"));
    assert_untested("needs --server PATH");
}

/// A swap of roles that demotes the primary first, so that every seed bounces.
const SWAP: &str = r#"
name: swap
version: "9.1"
nodes: [{name: a}, {name: b, replica_of: a}]
clients: [{name: web, count: 2, library: valkey-go-redirect, workload: {mix: {get: 1}}}]
checks: {two-primaries: {allowed_for: 1s}}
timeline:
  - {at: 1s, do: {command: {node: a, run: [REPLICAOF b 6379]}}}
  - {at: 1020ms, do: {command: {node: b, run: [REPLICAOF NO ONE]}}}
"#;

/// Returns [`SWAP`] with `command` on the primary as its only step.
fn swap_by(command: &str) -> String {
    let (setup, _) = SWAP.split_once("timeline:").expect("a timeline");
    format!("{setup}timeline: [{{at: 1s, do: {{command: {{node: a, run: [{command}]}}}}}}]\n")
}

/// Returns [`SWAP`] with the promotion first, so that no seed bounces.
fn swap_in_safe_order() -> String {
    SWAP.replace("at: 1s", "at: 1040ms")
}

/// Keeps seed 1 of `scenario` under this `name`.
fn keep(lab: &Lab, name: &str, scenario: &str) {
    lab.write(&format!("scenarios/{name}.yaml"), scenario);
    let kept = lab.shell(&format!("rebound check {name} --keep --seed 1"));
    assert_eq!(kept.code, 0, "{}", kept.stderr);
}

/// Returns the command that follows `sentence` in `text`.
fn command_after<'t>(text: &'t str, sentence: &str) -> &'t str {
    let (_, rest) = text
        .split_once(&format!("{sentence} Record that with `"))
        .expect(text);
    rest.split_once('`').expect(text).0
}

#[test]
fn the_printed_command_records_that_an_edit_has_ended_a_finding() {
    for (line, code, sentence, command) in [
        ("check", 1, "gone.", "rebound check --keep"),
        (
            "check swap",
            1,
            "gone.",
            "rebound check scenarios/swap.yaml --scenarios scenarios --keep",
        ),
        (
            "check --retest",
            3,
            "The scenario has changed, and no longer has bounce.",
            "rebound check --keep",
        ),
    ] {
        let lab = Lab::empty();
        keep(&lab, "swap", SWAP);
        lab.write("scenarios/swap.yaml", &swap_in_safe_order());

        let ended = lab.shell(&format!("rebound {line}"));
        assert_eq!(ended.code, code, "{}", ended.stdout);
        assert_eq!(command_after(&ended.stdout, sentence), command);

        assert_eq!(lab.shell(command).code, 0);
        assert_eq!(lab.shell(&format!("rebound {line}")).code, 0);
    }
}

#[test]
fn a_drifted_seed_has_the_command_that_records_it() {
    let lab = Lab::empty();
    keep(&lab, "swap", SWAP);
    lab.write("scenarios/swap.yaml", &SWAP.replace("1020ms", "1021ms"));

    let drifted = lab.run(&["check"]);
    assert_eq!(drifted.code, 6, "{}", drifted.stdout);
    lab.shell(command_after(
        &drifted.stdout,
        "Only the trace has changed.",
    ));
    assert_eq!(lab.run(&["check"]).code, 0);
}

#[test]
fn a_run_that_could_not_show_a_finding_gets_no_advice_to_keep_it() {
    let lab = Lab::empty();
    keep(&lab, "swap", SWAP);
    lab.write("scenarios/swap.yaml", &swap_by("FAILOVER ABORT"));

    let text = lab.run(&["check"]).stdout;
    assert!(text.contains("bounce is missing, but"), "{text}");
    assert!(!text.contains("--keep"), "{text}");
}

#[test]
fn the_printed_command_does_not_record_the_new_finding_of_another_seed() {
    let lab = Lab::empty();
    let fixed = swap_in_safe_order();
    keep(&lab, "better", SWAP);
    keep(&lab, "worse", &fixed);
    lab.write("scenarios/better.yaml", &fixed);
    lab.write("scenarios/worse.yaml", SWAP);

    let text = lab.run(&["check"]).stdout;
    assert!(text.contains("bounce is new."), "{text}");
    assert_eq!(lab.shell(command_after(&text, "bounce is gone.")).code, 0);

    let (_, report) = lab.json(&["check"]);
    assert_eq!(
        report["totals"],
        json!({"passed": 1, "drifted": 0, "failed": 1})
    );
}

#[test]
fn a_retest_needs_a_kept_seed_and_never_keeps() {
    let lab = Lab::new();
    let nothing = lab.run(&["check", "--version", "9.1"]);
    assert_eq!(nothing.code, 4);
    assert!(
        nothing.stderr.contains("has no kept seed"),
        "{}",
        nothing.stderr
    );

    assert_eq!(lab.run(&["check", "--version", "9.1", "--keep"]).code, 2);
    assert_eq!(lab.run(&["check", "--retest", "--keep"]).code, 2);
    assert!(!lab.path(FILE).exists());
}
