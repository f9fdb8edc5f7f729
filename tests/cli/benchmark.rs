//! The benchmark of builds, on the model. `rebound run` on its kept scenarios is the independent truth.

use serde_json::Value;

use crate::action::act;
use crate::program::Lab;

/// The first has the redirect loop of Valkey issue 821.
const PAIR: &str = "--behaviours 8.0.0-rc1,8.0.1";

#[track_caller]
fn text(lab: &Lab, arguments: &str, code: i32) -> String {
    let ended = lab.shell(&format!("rebound compare {arguments}"));
    let text = ended.stdout + &ended.stderr;
    assert_eq!(ended.code, code, "{arguments}: {text}");
    Vec::from_iter(text.split_whitespace()).join(" ")
}

fn json(lab: &Lab, arguments: &str) -> Value {
    let ended = lab.shell(&format!("rebound {arguments} --format json"));
    serde_json::from_str(&ended.stdout).expect(&ended.stderr)
}

/// Checks that each case completes its failover, with the figures that `run` gives on `second`.
pub fn check_cases(options: &str, second: &str) {
    let lab = Lab::empty();
    let report = json(&lab, &format!("compare {options} --seeds 3..4 --keep kept"));
    for case in report["comparisons"][0]["cases"].as_array().unwrap() {
        let (name, own) = (
            case["case"].as_str().unwrap(),
            &case["runs"][0][1]["measured"],
        );
        assert_eq!(own["recovered"], true, "{case}");
        assert_eq!(case["builds"][0]["never_recovered"], 0, "{case}");
        let run = json(
            &lab,
            &format!("run kept/{}.json --seed 3 {second}", name.replace('/', "-")),
        );
        assert_eq!(
            own["outage_ns"], run["groups"][0]["writes"]["longest_outage_ns"],
            "{name}"
        );
        assert_eq!(own["lost_writes"], run["writes"]["lost"], "{name}");
        assert_eq!(
            own["lost_writes"] != 0,
            name.ends_with("split-brain"),
            "{name}"
        );
    }
}

#[test]
fn every_case_fails_over_and_has_the_figures_of_its_scenario() {
    check_cases("--behaviours 7.2,9.1", "--behaviour 9.1");
}

#[test]
fn the_headline_has_the_direction_of_the_difference_in_every_format() {
    let lab = Lab::empty();
    for (builds, word, result) in [
        ("8.0.1,9.1", "sooner", "better"),
        ("9.1,8.0.1", "later", "WORSE"),
    ] {
        let options = format!(
            "--behaviours {builds} --case frozen-primary --seeds 20 --label 'a|b,<i>' --summary s.md --html p.html"
        );
        let text = text(&lab, &options, 0);
        assert!(
            text.starts_with("A frozen primary is replaced") && text.contains("<i> against a|b"),
            "{text}"
        );
        for report in [text, lab.read("s.md"), lab.read("p.html")] {
            assert!(
                report.contains(word) && report.contains(&format!("{result}: ")),
                "{report}"
            );
        }
        assert!(lab.read("s.md").contains("&lt;i&gt; against a&#124;b"));
        // Each of two widths has a dot for each run.
        assert_eq!(lab.read("p.html").matches("<circle").count(), 2 * 2 * 20);
        assert!(!lab.read("p.html").contains("<i>"));
    }
}

#[test]
fn a_result_without_a_difference_says_what_it_could_have_seen() {
    let (lab, alike) = (
        Lab::empty(),
        "--behaviours 9.1,9.1 --case standalone/planned",
    );
    let many = text(&lab, &format!("{alike} --seeds 12"), 0);
    assert!(
        many.starts_with("No difference was found") && many.contains("at most 5ms"),
        "{many}"
    );
    assert!(text(&lab, &format!("{alike} --max-time 0"), 0).starts_with("Too few seeds"));
}

#[test]
fn a_failover_that_never_happens_is_inconclusive() {
    let options =
        format!("{PAIR} --case frozen-primary --set cluster-replica-no-failover=yes --seeds 1");
    let text = text(&Lab::empty(), &options, 3);
    assert!(text.contains("never never inconclusive"), "{text}");
}

#[test]
fn a_dead_shard_is_no_recovery_and_a_late_recovery_is_one() {
    for (options, stuck) in [
        (
            "several-primaries --set cluster-require-full-coverage=no --set replica-1:cluster-replica-no-failover=yes",
            4,
        ),
        ("restart --set min-replicas-to-write=1", 0),
    ] {
        let report = json(
            &Lab::empty(),
            &format!("compare {PAIR} --seeds 4 --case {options}"),
        );
        let case = &report["comparisons"][0]["cases"][0];
        assert_eq!(case["builds"][1]["never_recovered"], stuck, "{case}");
    }
}

#[test]
fn the_number_of_threads_changes_no_result() {
    let [one, three] = [1, 3].map(|jobs| {
        json(
            &Lab::empty(),
            &format!("compare {PAIR} --case planned --seeds 6 -j {jobs}"),
        )
    });
    assert_eq!(one, three);
}

#[test]
fn a_mistake_names_its_option_and_the_fix() {
    for (arguments, expected) in [
        ("--behaviours 9.1", "--server OLD --server NEW"),
        ("--suggest", "--suggest needs a scenario"),
        (&format!("{PAIR} --label one"), "expected 2 different names"),
        (&format!("{PAIR} --case cluster/crush"), "cluster/crash"),
        ("clean-failover --case cluster", "cannot be used with"),
    ] {
        let text = text(&Lab::empty(), arguments, 2);
        assert!(text.contains(expected), "{text}");
    }
}

/// Checks that the action benchmarks `server` against `baseline`.
pub fn check_action(baseline: &str, server: &str) {
    let inputs = [
        ("command", "compare"),
        ("baseline", baseline),
        ("server", server),
        ("seeds", "0..1"),
        ("options", "--case=standalone/planned"),
    ];
    let lab = Lab::empty();
    let (code, printed) = act(&lab, &inputs);
    assert_eq!(code, 0, "{printed}");
    assert!(
        lab.read("rebound.html")
            .contains(&format!("{server} against {baseline}"))
    );
    let (code, printed) = act(
        &lab,
        &[&inputs[..4], &[("scenario", "election.json")]].concat(),
    );
    assert!(code == 2 && printed.contains("has its own"), "{printed}");
}
