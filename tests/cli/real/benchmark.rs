//! The benchmark of builds, on the model. `rebound run` on its kept scenarios is the independent truth.

use itertools::Itertools;
use serde_json::Value;

use crate::all_parts::action::act;
use crate::sampling::{each_in_ci, few_or_more};
use crate::support::program::Lab;

/// The first has the redirect loop of Valkey issue 821.
const PAIR: &str = "--versions 8.0.0-rc1,8.0.1";

#[track_caller]
pub fn text(lab: &Lab, arguments: &str, code: i32) -> String {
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
        if !["cluster/failback", "cluster/stale-epoch"].contains(&name) {
            assert_eq!(case["builds"][0]["never_recovered"], 0, "{case}");
        }
        for run in case["runs"][0].as_array().unwrap() {
            let phases = run["measured"]["phases_ns"].as_object().unwrap();
            let sum: u64 = phases.values().filter_map(Value::as_u64).sum();
            assert_eq!(run["measured"]["outage_ns"], sum, "{name}");
        }

        let run = json(
            &lab,
            &format!("run kept/{}.json --seed 3 {second}", name.replace('/', "-")),
        );
        let groups = run["groups"].as_array().unwrap().iter();
        let outages = groups.filter_map(|group| group["writes"]["longest_outage_ns"].as_u64());
        assert_eq!(own["outage_ns"].as_u64(), outages.max(), "{name}");
        assert_eq!(own["lost_writes"], run["writes"]["lost"], "{name}");
        assert_eq!(
            own["lost_writes"] != 0,
            name.ends_with("split-brain"),
            "{name}"
        );
    }
}

#[test]
#[ignore = "large: runs every failover of the benchmark three times"]
fn every_case_fails_over_and_has_the_figures_of_its_scenario() {
    check_cases("--versions 7.2,9.1", "--version 9.1 --no-advice");
}

#[test]
fn the_headline_has_the_direction_of_the_difference_in_every_format() {
    let lab = Lab::empty();
    let seeds = few_or_more(10, 20);
    for (builds, word, result, code) in each_in_ci(
        2,
        [
            ("8.0.1,9.1", "sooner", "better", 0),
            ("9.1,8.0.1", "later", "WORSE", 1),
        ],
    ) {
        let options = format!(
            "--versions {builds} --failover frozen-primary --seeds {seeds} --label 'a|b,<i>' --summary s.md --html p.html"
        );
        let text = text(&lab, &options, code);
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
        assert_eq!(lab.read("p.html").matches("<circle").count(), 2 * 2 * seeds);
        assert!(!lab.read("p.html").contains("<i>"));
        let bars = lab
            .read("p.html")
            .matches("<rect class=\"in-phase in-timeout")
            .count();
        assert_eq!(bars, 2 * 2);
    }
}

#[test]
fn a_result_without_a_difference_says_what_it_could_have_seen() {
    let (lab, alike) = (
        Lab::empty(),
        "--versions 9.1,9.1 --failover standalone/planned",
    );
    let many = text(&lab, &format!("{alike} --seeds 12"), 0);
    assert!(
        many.starts_with("No difference was found") && many.contains("at most 50ms"),
        "{many}"
    );
    assert!(many.contains("unknown whether the runs executed"), "{many}");
    assert!(text(&lab, &format!("{alike} --max-time 0"), 3).starts_with("Too few seeds"));
}

#[test]
fn a_slowdown_in_too_few_seeds_is_inconclusive() {
    let options = "--versions 9.1,8.0.1 --failover frozen-primary --seeds 6";
    let text = text(&Lab::empty(), options, 3);
    assert!(text.contains("inconclusive in cluster/"), "{text}");
}

#[test]
fn a_failover_that_never_happens_is_inconclusive() {
    let options =
        format!("{PAIR} --failover frozen-primary --set cluster-replica-no-failover=yes --seeds 1");
    let text = text(&Lab::empty(), &options, 3);
    assert!(text.contains("? never inconclusive"), "{text}");
}

#[test]
fn a_dead_shard_is_no_recovery_and_a_late_recovery_is_one() {
    let seeds = few_or_more(2, 4);
    for (options, stuck) in [
        (
            "several-primaries --set cluster-require-full-coverage=no --set replica-1:cluster-replica-no-failover=yes",
            seeds,
        ),
        ("restart --set min-replicas-to-write=1", 0),
    ] {
        let report = json(
            &Lab::empty(),
            &format!("compare {PAIR} --seeds {seeds} --failover {options}"),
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
            &format!("compare {PAIR} --failover planned --seeds 6 -j {jobs}"),
        )
    });
    assert_eq!(one, three);
}

#[test]
fn a_row_with_lost_writes_has_a_command_that_shows_them() {
    let lab = Lab::empty();
    let pair = "--versions 8.0.1+checked-promotion,8.0.1";
    lab.write(
        "s.json",
        include_str!("../../../scenarios/target-restarts-old-snapshot.json"),
    );
    let report = lab
        .shell(&format!(
            "rebound compare {pair} --failover s.json --seeds 2"
        ))
        .stdout;

    let start = report.find("rebound run ").expect(&report);
    let shown = lab.shell(report[start..].lines().next().unwrap()).stdout;
    assert!(shown.contains("lost-write"), "{shown}");
}

#[test]
fn a_mistake_names_its_option_and_the_fix() {
    for (arguments, expected) in [
        ("--versions 9.1", "--server OLD --server NEW"),
        ("--suggest", "--suggest needs a scenario"),
        (&format!("{PAIR} --label one"), "expected 2 different names"),
        (&format!("{PAIR} --failover cluster/crush"), "cluster/crash"),
        (&format!("{PAIR} --failover absent.yaml"), "absent.yaml"),
        ("clean-failover --max-regression 1s", "need two builds"),
        ("clean-failover --label a,b --suggest", "remove either"),
        (&format!("{PAIR} --diff absent.diff"), "absent.diff"),
        (
            "clean-failover --diff a.diff --seeds 2 --resume r.json",
            "remove either",
        ),
        ("cluster/crash", "write --failover cluster/crash"),
        ("--server old=a --server new=b", "--label OLD,NEW"),
        ("clean-failover --failover cluster", "cannot be used with"),
    ] {
        let text = text(&Lab::empty(), arguments, 2);
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
#[ignore = "large: compares the tails of a large cluster over 20 and 40 seeds"]
fn a_small_gain_with_failed_elections_is_not_better_and_the_headline_names_the_tail() {
    for seeds in [20, 40] {
        let text = text(
            &Lab::empty(),
            &format!("--versions 8.1,8.0.1 --failover large --seeds {seeds}"),
            3,
        );
        let (headline, _) = text.split_once("(8.0.1 against 8.1)").unwrap();
        assert!(
            headline.contains("tail of cluster/large is longer") && !text.contains("better"),
            "{text}"
        );
    }
}

#[test]
fn new_bounces_fail_a_job_with_few_seeds_and_with_many() {
    let lab = Lab::empty();
    for seeds in each_in_ci(2, [2, 16]) {
        let options =
            format!("--versions 8.0.1,8.0.0-rc1 --failover slow-hand-over --seeds {seeds}");
        text(&lab, &options, 1);
        text(&lab, &format!("{options} --max-regression 1m"), 1);
    }
}

#[test]
#[ignore = "large: bounds a regression over 40 seeds for each of three limits"]
fn the_regression_of_9_0_has_its_phase_and_its_rule_and_passes_only_a_wide_limit() {
    for (limit, code) in [
        ("", 1),
        ("--max-regression 1s", 1),
        ("--max-regression 5s", 0),
    ] {
        let text = text(
            &Lab::empty(),
            &format!("--versions 8.1,9.0 --failover cluster/crash --seeds 40 {limit}"),
            code,
        );
        assert!(
            text.contains("most is detection (first unanswered PING)")
                && text.contains("dials_are_rationed"),
            "{text}"
        );
    }
}

/// Each older model lacks one of Valkey's pull requests 1295, 2178 and 2329.
#[test]
fn a_case_and_a_scenario_file_both_show_the_lack_of_a_patch() {
    let lab = Lab::empty();
    let patches = [
        (
            "failback",
            include_str!("benchmark/failback.yaml"),
            "8.0.1",
            "more runs that never recover",
        ),
        (
            "stale-epoch",
            include_str!("benchmark/stale-epoch.yaml"),
            "8.1.1",
            "more runs that never recover",
        ),
        (
            "blocked-reader",
            include_str!("benchmark/blocked-reader.yaml"),
            "8.1",
            "100ms later",
        ),
    ];
    let forms = ["--failover NAME", "--failover own.yaml", "own.yaml"];

    // The sample has each patch and each form once.
    let cases = patches.into_iter().cartesian_product(forms);
    for ((name, scenario, old, harm), form) in each_in_ci(4, cases) {
        lab.write("own.yaml", scenario);
        let case = form.replace("NAME", name);
        let options = format!(
            "{case} --versions 9.1,{old} --label base,patch --seeds 16 --max-regression 50ms"
        );

        let text = text(&lab, &options, 1);
        assert!(
            text.contains(harm) && text.contains("patch against base"),
            "{text}"
        );
    }
}

#[test]
fn two_builds_that_both_lack_a_fix_pass_only_beside_a_failover_that_was_compared() {
    let lab = Lab::empty();
    let options = format!("{PAIR} --failover stale-epoch --seeds 9");

    let alone = text(&lab, &options, 3);
    assert!(
        alone.starts_with("No failover could be compared."),
        "{alone}"
    );
    let beside = text(&lab, &format!("{options} --failover cluster/planned"), 0);
    assert!(beside.contains("neither recovers"), "{beside}");
}

#[test]
fn the_headline_names_the_cases_that_could_not_be_measured() {
    let lab = Lab::empty();
    let scenario = "{name: s, nodes: [{name: a}], clients: [{name: app}], \
        timeline: [{at: 1s, do: {command: {node: a, run: [FAILOVER]}}}]}";
    lab.write("s.yaml", scenario);

    let text = text(
        &lab,
        &format!("{PAIR} --failover s.yaml,cluster/planned --seeds 1"),
        3,
    );
    let opening = "A run could not be measured in 1 of 2 failovers, such as s.yaml on 8.0.0-rc1: ";
    assert!(text.starts_with(opening), "{text}");
}

#[test]
fn a_pause_is_measured_although_no_client_meets_it() {
    let lab = Lab::empty();
    let scenario = "{name: s, cluster: {shards: 3}, network: {latency: 20ms}, \
        clients: [{name: app, workload: {mix: {get: 1}, pace: {closed: {think: 200ms}}}}], \
        timeline: [{at: 1s, do: {command: {node: shard-0-1, run: [CLUSTER FAILOVER]}}}]}";
    lab.write("s.yaml", scenario);

    let report = json(&lab, &format!("compare {PAIR} --failover s.yaml --seeds 1"));
    let run = &report["comparisons"][0]["cases"][0]["runs"][0][1]["measured"];

    let story = lab
        .shell("rebound replay s.yaml --seed 0 --version 8.0.1")
        .stdout;
    let micros_of = |event: &str| -> u64 {
        let mut lines = story.lines();
        let line = lines.find(|line| line.contains("shard-0-0  ") && line.contains(event));
        let (seconds, _) = line.unwrap().trim().split_once('s').unwrap();
        seconds.replace('.', "").parse().unwrap()
    };
    let pause = micros_of("ends the manual failover") - micros_of("pauses writes");
    assert_eq!(run["pause_ns"], pause * 1_000, "{run}");
}

#[test]
#[ignore = "large: runs a scenario with many clients at full speed on two builds"]
fn a_scenario_with_many_clients_has_its_phases_too() {
    let report = json(
        &Lab::empty(),
        &format!("compare handover-slow {PAIR} --label a,b --seeds 1"),
    );
    let run = &report["comparisons"][0]["cases"][0]["runs"][0][1]["measured"];
    assert!(
        run["phases_ns"]["hand-over"].as_u64().unwrap() > run["outage_ns"].as_u64().unwrap() / 2,
        "{run}"
    );
}

#[test]
fn a_settled_case_stops_early_and_its_faults_meet_every_phase_of_the_timers() {
    let report = json(
        &Lab::empty(),
        "compare --versions 9.1,9.1 --failover standalone/planned --max-time 1h",
    );
    let runs = report["comparisons"][0]["cases"][0]["runs"]
        .as_array()
        .unwrap();
    assert_eq!(runs.len(), 60);

    // `FAILOVER` waits for the next ACK, which comes once a second.
    let fifth_of = |pair: &Value| pair[0]["measured"]["outage_ns"].as_u64().unwrap() / 200_000_000;
    assert!((0..5).all(|fifth| runs.iter().any(|pair| fifth_of(pair) == fifth)));
}

/// Checks that `run` charges each timeout with its configured length, and that the benchmark agrees.
pub fn check_timeouts(builds: &str, second: &str) {
    let lab = Lab::empty();
    for (case, setting, millis) in [
        ("cluster/crash", "cluster-node-timeout", 15_000),
        ("sentinel/silent-host", "down-after-milliseconds", 2_000),
    ] {
        let report = json(
            &lab,
            &format!("compare {builds} --failover {case} --seeds 1..2 --keep kept"),
        );
        let phases = &report["comparisons"][0]["cases"][0]["runs"][0][1]["measured"]["phases_ns"];
        assert_eq!(phases["timeout"], millis * 1_000_000_u64, "{phases}");
        assert!(
            phases["first-ping"].is_u64() && phases["other"].is_null(),
            "{phases}"
        );

        let run = json(
            &lab,
            &format!("run kept/{}.json --seed 1 {second}", case.replace('/', "-")),
        );
        let explained = run["outages"][0]["phases"].as_array().unwrap().iter();
        let governed = explained.filter(|phase| phase["setting"] == setting);
        let nanos: u64 = governed
            .filter_map(|phase| phase["length_ns"].as_u64())
            .sum();
        assert_eq!(phases["timeout"], nanos);
    }
}

#[test]
fn a_timeout_is_blamed_only_for_its_own_length() {
    check_timeouts("--versions 8.1,9.0", "--version 9.0 --no-advice");
}

/// Checks that the action benchmarks `server` against `baseline`.
pub fn check_action(baseline: &str, server: &str) {
    let inputs = [
        ("command", "compare"),
        ("baseline", baseline),
        ("server", server),
        ("seeds", "0..8"),
        ("options", "--failover=standalone/planned"),
    ];
    let lab = Lab::empty();
    let (code, printed) = act(&lab, &inputs);
    assert_eq!(code, 0, "{printed}");
    assert!(
        lab.read("rebound.html")
            .contains(&format!("{server} against {baseline}"))
    );

    // One seed cannot show that a limit holds.
    let limited = [("seeds", "0..1"), inputs[4], ("max-regression", "1s")];
    let (code, printed) = act(&lab, &[&inputs[..3], &limited].concat());
    assert!(code == 3 && printed.contains("undecided"), "{printed}");

    let (code, printed) = act(
        &lab,
        &[&inputs[..4], &[("scenario", "election.json")]].concat(),
    );
    assert!(code == 2 && printed.contains("has its own"), "{printed}");
}
