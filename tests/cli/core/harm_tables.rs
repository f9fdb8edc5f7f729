//! The table with which `rebound compare` opens, and its exact test of the findings.

use serde_json::{Value, json};

use crate::support::commands::assert_valid;
use crate::support::program::{Ended, Lab};

/// Five kinds of client in a stalled hand-over.
const KINDS: &str = include_str!("comparisons/kinds.yaml");

/// A planned failover on a lossy network, in which about half of the seeds bounce.
pub const LOSSY: &str = include_str!("comparisons/lossy.yaml");

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("kinds.yaml", KINDS);
    lab.write("lossy.yaml", LOSSY);
    lab
}

fn json_of(lab: &Lab, line: &str) -> Value {
    lab.json(&line.split(' ').collect::<Vec<_>>()).1
}

/// Returns the output with its wrapped lines joined.
pub fn unwrapped(ended: &Ended) -> String {
    let words: Vec<&str> = ended.stdout.split_whitespace().collect();
    words.join(" ")
}

fn named<'a>(list: &'a Value, field: &str, name: &str) -> &'a Value {
    let mut items = list.as_array().expect("a list").iter();
    let found = items.find(|item| item[field] == name);
    found.unwrap_or_else(|| panic!("no {name} in {list}"))
}

fn row<'a>(report: &'a Value, label: &str) -> &'a Value {
    named(&report["tables"][0]["rows"], "label", label)
}

fn group<'a>(report: &'a Value, label: &str, name: &str) -> &'a Value {
    named(&row(report, label)["groups"], "group", name)
}

#[test]
fn the_table_has_what_each_group_suffers_in_its_runs() {
    let lab = lab();
    let report = json_of(
        &lab,
        "compare kinds.yaml --seeds 3..4 --versions 8.0.0-rc1,state-check,9.1",
    );
    assert_valid(&lab, "compare", &report);

    for version in ["8.0.0-rc1", "state-check", "9.1.5"] {
        let run = json_of(
            &lab,
            &format!("run kinds.yaml --seed 3 --version {version} --no-advice"),
        );
        let bounced = run["bounced_clients"].as_array().expect("clients");
        for expected in run["groups"].as_array().expect("groups") {
            let name = expected["group"].as_str().expect("a name");
            let is_own = |it: &&Value| {
                let client = it["client"].as_str().expect("a client");
                client.split('/').next() == Some(name)
            };

            let found = group(&report, version, name);
            assert_eq!(
                found["bounced_clients"],
                bounced.iter().filter(is_own).count()
            );
            assert_eq!(found["errors"], expected["errors"]);
            assert_eq!(
                found["write_wait_ns"].as_u64().unwrap_or(0),
                expected["writes"]["longest_outage_ns"]
            );
        }
    }

    assert_eq!(group(&report, "8.0.0-rc1", "readers")["bounced_clients"], 5);
    assert_eq!(
        group(&report, "state-check", "blocked")["errors"]["UNBLOCKED"],
        5
    );
    assert_eq!(group(&report, "9.1.5", "blocked")["errors"], json!({}));
}

#[test]
fn the_terminal_and_the_page_open_with_the_conclusion_and_the_table_and_warn_of_stale_reads() {
    let lab = lab();
    let ended = lab.shell("rebound compare kinds.yaml --seeds 2 --html page.html --summary s.md");
    let (conclusion, table) = ended.stdout.split_once("\n\n").unwrap();
    assert!(conclusion.contains("Runs are flagged"), "{conclusion}");
    let columns: Vec<&str> = table.lines().nth(1).unwrap().split_whitespace().collect();
    assert_eq!(
        columns,
        ["runs", "readers", "writers", "late", "tx", "blocked"]
    );

    let page = lab.read("page.html");
    let note = "Stale reads are possible under state-check, combined:";
    for text in [&unwrapped(&ended), &page, &lab.read("s.md")] {
        assert!(
            text.contains("10 UNBLOCKED") && text.contains(note),
            "{text}"
        );
    }
    assert!(
        !ended.stdout.contains("requests in 10ms"),
        "{}",
        ended.stdout
    );

    let (_, first_table) = page.split_once("<table").expect("a table");
    let (first_table, _) = first_table.split_once("</table>").expect("its end");
    assert!(first_table.contains("EXECABORT"), "{first_table}");
}

#[test]
fn lost_writes_and_stale_reads_belong_to_the_groups_that_had_them() {
    let lab = Lab::empty();
    let stale = json_of(&lab, "compare stale-reads --seeds 2..3 --versions combined");
    let run = json_of(&lab, "run stale-reads --seed 2 --no-advice");
    assert_eq!(
        group(&stale, "combined", "readers")["stale_reads"],
        run["findings_total"]["stale-read"]
    );
    assert_eq!(group(&stale, "combined", "writers")["stale_reads"], 0);

    let lost = json_of(&lab, "compare transactions --seeds 2..3 --versions merged");
    let run = json_of(
        &lab,
        "run transactions --seed 2 --version merged --no-advice",
    );
    let lost = ["app", "arrivals"].map(|name| group(&lost, "merged", name)["lost_writes"].as_u64());
    let total: Option<u64> = lost.into_iter().sum();
    assert!(total > Some(0));
    assert_eq!(total, run["writes"]["lost"].as_u64());
}

#[test]
fn what_a_scenario_cannot_show_is_unknown() {
    let lab = lab();
    let checks = "checks: {bounce: {enabled: false}, lost-write: {enabled: false}}\n";
    let readers = LOSSY.replace("    workload:\n", "    workload:\n      mix: {get: 1}\n");
    lab.write("blind.yaml", &format!("{readers}{checks}"));

    let line = "compare blind.yaml --seeds 1 --versions 8.0.0-rc1";
    let report = json_of(&lab, line);
    for figure in [
        "bounced_clients",
        "lost_writes",
        "stale_reads",
        "write_wait_ns",
    ] {
        assert_eq!(
            group(&report, "8.0.0-rc1", "web")[figure],
            Value::Null,
            "{figure}"
        );
    }
    let text = unwrapped(&lab.shell(&format!("rebound {line}")));
    assert!(
        text.contains("? means that the runs could not measure it"),
        "{text}"
    );
}

#[test]
fn merged_shards_have_the_table_of_one_comparison() {
    let lab = lab();
    let line = "compare kinds.yaml --seeds 0..2 --versions 8.0.0-rc1,merged";
    for shard in [1, 2] {
        json_of(
            &lab,
            &format!("{line} --shard {shard}/2 --resume {shard}.json"),
        );
    }
    let merged = json_of(&lab, "merge 1.json 2.json");
    assert_eq!(
        group(&merged, "8.0.0-rc1", "readers")["bounced_clients"],
        10
    );
    assert_eq!(merged["tables"], json_of(&lab, line)["tables"]);
}

#[test]
#[ignore = "large: a test of significance over 40 seeds, in four commands"]
fn the_fix_of_a_skewed_finding_is_significant() {
    let lab = lab();
    let options = "lossy.yaml --seeds 40 --set count=20";
    let sweep = json_of(&lab, &format!("sweep {options}"));
    let flagged = sweep["verdicts"]["flagged"].as_i64().expect("a count");
    assert!(flagged >= 6, "{flagged}");

    let vary = format!("compare {options} --vary version=8.0.0-rc1,8.0.1");
    let varied = json_of(&lab, &vary);
    assert_valid(&lab, "compare", &varied);
    let change = named(
        &row(&varied, "version=8.0.1")["against_first"],
        "check",
        "bounce",
    );
    assert_eq!(change["trend"], "gone");
    assert_eq!(change["gone"], flagged);
    // All of these seeds go the same way, in one of two directions.
    let p_value = change["p_value"].as_f64().expect("a number");
    assert!((p_value * 2_f64.powi(flagged as i32) - 2.0).abs() < 1e-9);
    assert_eq!(
        varied["variants"]["rows"][1]["figures"]["bounces"]["effect"],
        "lower"
    );

    let compared = json_of(
        &lab,
        &format!("compare {options} --versions 8.0.0-rc1,8.0.1"),
    );
    assert_eq!(
        named(&row(&compared, "8.0.1")["against_first"], "check", "bounce"),
        change
    );
    let text = unwrapped(&lab.shell(&format!("rebound {vary}")));
    assert!(
        text.contains("Gone: bounce") && !text.contains("noise"),
        "{text}"
    );
}

#[test]
fn a_finding_is_not_gone_if_the_failover_or_the_check_is() {
    let lab = lab();
    lab.write(
        "refused.yaml",
        &KINDS.replace("[FAILOVER]", "[FAILOVER ABORT]"),
    );
    lab.write(
        "off.yaml",
        &format!("{KINDS}checks: {{bounce: {{enabled: false}}}}\n"),
    );

    let report = json_of(
        &lab,
        "compare --side-by-side kinds.yaml refused.yaml off.yaml --seeds 6",
    );
    for label in ["refused.yaml", "off.yaml"] {
        let change = named(&row(&report, label)["against_first"], "check", "bounce");
        assert_eq!(change["trend"], "not-judged", "{label}");
        assert_eq!(change["gone"], 0, "{label}");
    }
}

/// The only primary crashes for good. A reader that keeps its command prolongs the run.
const DEAD_PRIMARY: &str = "
name: dead
nodes: [{name: a}]
clients: [{name: app, count: 1, library: lettuce, workload: {mix: {get: 1}, pace: {closed: {think: 200ms}}}}]
timeline: [{at: 1s, do: {crash: {node: a}}}]
";

#[test]
fn no_change_shortens_an_outage_that_never_ends() {
    let lab = Lab::empty();
    lab.write("dead.yaml", DEAD_PRIMARY);
    let text = unwrapped(&lab.shell("rebound compare dead.yaml --suggest --seeds 6 -j 1"));
    assert!(text.contains("None has a clear gain."), "{text}");
}

#[test]
fn a_comparison_gives_no_length_to_an_outage_that_never_ends() {
    let lab = Lab::empty();
    lab.write("dead.yaml", DEAD_PRIMARY);
    for rows in [
        "--versions 8.1,9.1",
        "--vary library=lettuce,lettuce-recipe",
    ] {
        let text = unwrapped(&lab.shell(&format!("rebound compare dead.yaml {rows} --seeds 6")));
        assert!(text.contains("without end"), "{text}");
        assert!(!text.contains("Lower: mean read outage"), "{text}");
    }
}
