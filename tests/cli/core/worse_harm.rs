//! No command passes a harm that it has seen, or calls a worse result a fix.

use serde_json::Value;

use crate::harm_tables::unwrapped;
use crate::support::program::Lab;

const SCENARIOS: [(&str, &str); 6] = [
    ("failback.yaml", include_str!("worse_harm/failback.yaml")),
    ("frozen.yaml", include_str!("worse_harm/frozen.yaml")),
    ("loop.yaml", include_str!("worse_harm/loop.yaml")),
    ("split.yaml", include_str!("worse_harm/split.yaml")),
    ("upgrade.yaml", include_str!("worse_harm/upgrade.yaml")),
    (
        "write-loop.yaml",
        include_str!("worse_harm/write-loop.yaml"),
    ),
];

const REGRESSIONS: &str = "scenarios/regressions.json";

fn lab() -> Lab {
    let lab = Lab::empty();
    for (name, text) in SCENARIOS {
        lab.write(name, text);
    }
    lab
}

/// Runs a command that must exit with `code`, and returns its text on one line.
#[track_caller]
fn text(lab: &Lab, command: &str, code: i32) -> String {
    let ended = lab.shell(&format!("rebound {command}"));
    assert_eq!(
        ended.code, code,
        "{command}: {}{}",
        ended.stdout, ended.stderr
    );
    unwrapped(&ended)
}

#[track_caller]
fn json(lab: &Lab, command: &str, code: i32) -> Value {
    let ended = lab.shell(&format!("rebound {command} --json"));
    assert_eq!(ended.code, code, "{command}: {}", ended.stderr);
    serde_json::from_str(&ended.stdout).expect(&ended.stderr)
}

fn replace(lab: &Lab, file: &str, old: &str, new: &str) {
    let before = lab.read(file);
    assert!(before.contains(old), "{file} lacks {old}");
    lab.write(file, &before.replace(old, new));
}

fn imitate_older_model(lab: &Lab, file: &str) {
    let current = format!(r#""model": "{}""#, rebound_sim::results::MODEL);
    replace(lab, file, &current, r#""model": "20""#);
}

#[test]
fn a_long_outage_flags_a_run_unless_its_scenario_allows_one() {
    let lab = lab();
    replace(&lab, "frozen.yaml", "10m", "6s");
    let report = json(&lab, "run frozen.yaml --no-advice", 1);
    assert_eq!(report["findings"][0]["check"], "long-outage");
    assert_eq!(report["findings"][0]["owner"], "scenario");

    let tolerant = lab.read("frozen.yaml") + "checks: {no-primary: {allowed_for: 7s}}\n";
    lab.write("tolerant.yaml", &tolerant);
    text(&lab, "run tolerant.yaml", 0);

    replace(&lab, "frozen.yaml", "6s", "4s");
    text(&lab, "run frozen.yaml", 0);
}

#[test]
fn the_error_that_ends_a_loop_belongs_to_the_servers_however_early_the_library_gives_up() {
    let lab = lab();
    for library in ["valkey-java-redirect", "cap-1"] {
        let run = format!("run write-loop.yaml --no-advice --set readers:library={library}");
        let report = json(&lab, &format!("{run} --fail-on servers,client"), 1);

        let findings = report["findings"].as_array().unwrap();
        assert!(findings.iter().any(|it| it["check"] == "error-surfaced"));
        assert!(
            findings.iter().all(|it| it["owner"] == "servers"),
            "{library}"
        );
    }
}

#[test]
fn a_retest_fails_a_patch_that_sleeps_instead_of_bouncing() {
    let lab = lab();
    text(&lab, "check loop.yaml --keep --seed 1", 0);

    for delay in ["3s", "8s"] {
        let patch = format!("--set redirect_delay.low={delay} --set redirect_delay.high={delay}");
        let printed = text(&lab, &format!("check --retest {patch}"), 1);
        assert!(printed.contains("replaced by a worse harm"), "{printed}");
        assert!(
            printed.contains("The longest outage rose from 8"),
            "{printed}"
        );
    }

    let fixed = text(&lab, "check --version 9.1", 0);
    assert!(fixed.contains("Repeated redirects fell from"), "{fixed}");
}

#[test]
fn bisect_calls_no_change_a_fix_that_does_more_harm() {
    let printed = text(&lab(), "bisect write-loop.yaml --seed 1", 1);
    let cure = printed.find("and 8.0.0 (not affected)").expect(&printed);
    let worse = printed
        .find("and 7.2.17 (with a worse harm")
        .expect(&printed);

    assert!(cure < worse, "{printed}");
    assert!(printed[cure..worse].contains("this change fixes 8.0.0-rc1"));
    assert!(!printed[worse..].contains("this change fixes"), "{printed}");
    assert!(printed.contains("Failed commands rose from 9 to 1,089."));
}

#[test]
fn a_comparison_calls_no_finding_gone_that_a_worse_harm_has_replaced() {
    let compare = "compare write-loop.yaml --seeds 8 --versions 8.0.0-rc1,7.2.7,8.0.1";
    let report = json(&lab(), compare, 0);

    let bounce = |row: usize| &report["tables"][0]["rows"][row]["against_first"][0];
    assert_eq!(bounce(1)["check"], "bounce");
    assert_eq!(bounce(1)["trend"], "replaced");
    assert_eq!(bounce(2)["trend"], "gone");
}

#[test]
fn a_run_whose_failover_never_happened_clears_no_version_and_blames_no_step() {
    let lab = lab();
    let bisected = text(&lab, "bisect upgrade.yaml --seed 1", 1);
    assert!(bisected.contains("9.1.5 not judged"), "{bisected}");
    assert!(!bisected.contains("9.0.9 (not affected)"), "{bisected}");

    let compared = text(&lab, "compare upgrade.yaml --seeds 6 --versions 8.0,9.1", 0);
    assert!(!compared.contains("shorter"), "{compared}");

    let cause = json(&lab, "cause upgrade.yaml --seed 1", 0);
    let [step] = &cause["needed_steps"].as_array().unwrap()[..] else {
        panic!("{cause}");
    };
    assert!(step["words"].as_str().unwrap().contains("FAILOVER"));
}

#[test]
fn a_kept_seed_fails_if_its_finding_has_become_more_frequent() {
    let lab = lab();
    text(&lab, "check failback.yaml --keep --seed 4", 0);
    replace(&lab, "failback.yaml", "35ms", "100ms");

    let printed = text(&lab, "check", 1);
    assert!(printed.contains("further runs"), "{printed}");
}

#[test]
fn a_grown_loss_fails_a_kept_seed_and_a_sweep_of_any_model_version() {
    let lab = lab();
    let sweep = "sweep split.yaml --seeds 5 --no-advice";
    let since = format!("{sweep} --since sweep.json --exit-zero-on-findings");
    text(&lab, "check split.yaml --keep --seed 1", 0);
    text(&lab, &format!("{sweep} --json -o sweep.json"), 1);
    text(&lab, &since, 0);

    replace(&lab, "split.yaml", "15s", "90s");
    imitate_older_model(&lab, REGRESSIONS);
    imitate_older_model(&lab, "sweep.json");
    for command in ["check", &since] {
        let printed = text(&lab, command, 1);
        assert!(
            printed.contains("Writes lost or at risk rose from 1,"),
            "{printed}"
        );
        assert!(
            printed.contains("The model version has changed too"),
            "{printed}"
        );
    }
}

#[test]
fn a_sweep_fails_if_a_known_finding_has_become_more_frequent() {
    let lab = lab();
    let sweep = "sweep failback.yaml --seeds 100 --no-advice";
    text(&lab, &format!("{sweep} --json -o sweep.json"), 1);
    replace(&lab, "failback.yaml", "35ms", "100ms");

    let since = format!("{sweep} --since sweep.json");
    let printed = text(&lab, &since, 1);
    assert!(printed.contains("up from"), "{printed}");
}

#[test]
fn no_choice_of_owners_excuses_a_growth_without_a_finding() {
    let lab = Lab::empty();
    lab.write(
        "scenarios/s.yaml",
        "name: s\nnodes: [{name: a}]\nclients: [{name: app}]\nphases: {load_until: 6s}\n\
         timeline: [{at: 1s, do: {pause: {node: a, lasts: 300ms}}}]",
    );
    let sweep = "sweep scenarios/s.yaml --seeds 8";
    text(&lab, "check s --keep --seed 1", 0);
    text(&lab, &format!("{sweep} --json --out before.json"), 0);

    replace(&lab, "scenarios/s.yaml", "300ms", "3s");
    for command in ["check".to_owned(), format!("{sweep} --since before.json")] {
        let report = text(&lab, &format!("{command} --fail-on servers"), 1);
        assert!(report.contains("The longest outage rose"), "{report}");
    }
}

#[test]
fn a_sweep_that_was_stopped_is_no_baseline() {
    let lab = lab();
    let sweep = "sweep loop.yaml --seeds 2 --no-advice";
    text(&lab, &format!("{sweep} --json -o sweep.json"), 1);
    replace(&lab, "sweep.json", r#""to": "2""#, r#""to": "200""#);

    text(
        &lab,
        &format!("{sweep} --since sweep.json --exit-zero-on-findings"),
        2,
    );
}

#[test]
fn a_check_that_skips_a_kept_seed_says_so_and_does_not_pass() {
    let lab = lab();
    text(&lab, "check loop.yaml --keep --seed 1 --seed 2", 0);
    text(&lab, "check", 0);

    let mut file: Value = serde_json::from_str(&lab.read(REGRESSIONS)).unwrap();
    file["regressions"][1]["programs"] = ["app"].into();
    lab.write(REGRESSIONS, &file.to_string());

    let printed = text(&lab, "check --quiet", 3);
    assert!(printed.contains("--program app=COMMAND"), "{printed}");
}
