//! End-to-end tests of the fix that `run` and `sweep` give for their main finding.

mod adverse;
mod bouncing;
mod holdout;
mod waits;

use serde_json::{Value, json};

use crate::sampling::each_in_ci;
use crate::support::commands::assert_valid;
use crate::support::program::Lab;

const UPGRADE: &str = "Upgrade to the latest 8.0 patch, or later. Since 8.0.0, Valkey holds commands \
     during the hand-over (PR 871).";

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write(
        "lossy.yaml",
        &include_str!("lossy.yaml").replace("count: 100", "count: 20"),
    );
    lab.write("far.yaml", include_str!("far.yaml"));
    lab.write("full.yaml", include_str!("full.yaml"));
    lab.write("transactions.yaml", include_str!("transactions.yaml"));
    lab
}

fn json_of(lab: &Lab, line: &str) -> Value {
    let arguments: Vec<&str> = line.split_whitespace().collect();
    let (_, report) = lab.json(&arguments);
    assert_valid(lab, arguments[0], &report);
    report
}

fn unwrapped(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the printed command that begins with `start`.
fn printed<'t>(text: &'t str, start: &str) -> &'t str {
    let mut lines = text.lines().map(str::trim);
    lines.find(|line| line.starts_with(start)).expect(text)
}

#[test]
fn a_sweep_leads_to_a_green_check_on_the_fixed_release_by_printed_commands() {
    let lab = lab();
    let swept = lab.shell("rebound sweep lossy.yaml --seeds 0..20").stdout;
    let first_screen = swept.lines().take(24).collect::<Vec<_>>().join("\n");
    assert!(
        unwrapped(&first_screen).contains(&format!("fix {UPGRADE} Bounces in")),
        "{swept}"
    );

    assert_eq!(lab.shell(printed(&swept, "rebound sweep")).code, 0);
    assert_eq!(
        lab.shell(printed(&swept, "rebound check lossy.yaml")).code,
        0
    );
    let retested = lab.shell(printed(&swept, "rebound check --version"));
    assert_eq!(retested.code, 0, "{}{}", retested.stdout, retested.stderr);
}

#[test]
fn the_counts_of_the_reruns_are_those_of_plain_sweeps() {
    let lab = lab();
    let fix = json_of(&lab, "sweep lossy.yaml --seeds 0..10")["fix"].take();
    assert_eq!(fix["status"], "confirmed");

    let seeds = &fix["reruns"]["seeds"];
    let plain = json_of(
        &lab,
        &format!("sweep lossy.yaml --seeds 0..{seeds} --no-advice"),
    );
    assert_eq!(
        fix["reruns"]["flagged_before"],
        plain["finding_seeds"]["bounce"]
    );
    assert_eq!(fix["reruns"]["flagged_after"], 0);
    assert_eq!(plain.get("fix"), None);
}

#[test]
fn the_pages_have_the_fix_even_if_they_are_made_from_json() {
    let lab = lab();
    let seed =
        json_of(&lab, "sweep lossy.yaml --seeds 0..10 --no-advice")["finding_first"]["bounce"]
            .take();

    let cases = [
        format!("run lossy.yaml --seed {seed}"),
        "sweep lossy.yaml --seeds 0..10".to_owned(),
    ];
    for command in each_in_ci(2, cases) {
        lab.shell(&format!(
            "rm -f r.json *.html; rebound {command} --html direct.html --format json > r.json; \
             rebound report r.json --out stored.html"
        ));
        for page in ["direct.html", "stored.html"] {
            assert!(lab.read(page).contains(UPGRADE), "{command}: {page}");
        }
    }
}

#[test]
fn a_clean_run_has_no_fix() {
    assert_eq!(
        json_of(&lab(), "run lossy.yaml --version 8.0.1").get("fix"),
        None
    );
}

#[test]
#[ignore = "large: the run must have too many events for the budget of a search"]
fn a_run_beyond_the_budget_gets_a_search_instead_of_a_guess() {
    let lab = Lab::empty();
    let line = "run handover-slow --set readers:count=75";
    let fix = json_of(&lab, line)["fix"].take();

    assert_eq!(fix["status"], "none-found");
    assert_eq!(fix.get("change"), None);
    assert!(fix["command"].to_string().contains("--suggest"), "{fix}");
}

#[test]
fn a_shrunk_run_gets_the_same_fix() {
    let lab = lab();
    let seed =
        json_of(&lab, "sweep lossy.yaml --seeds 0..10 --no-advice")["finding_first"]["bounce"]
            .take();
    lab.shell(&format!(
        "rebound shrink lossy.yaml --seed {seed} --out small.json"
    ));

    let fix = json_of(&lab, "run small.json")["fix"].take();
    assert_eq!(fix["change"]["description"], UPGRADE);
    assert_eq!(lab.shell(fix["command"].as_str().unwrap()).code, 0);
}

#[test]
fn suggest_names_the_release_with_the_fix() {
    let lab = lab();
    let text = lab.shell("rebound compare lossy.yaml --suggest").stdout;
    assert!(
        unwrapped(&text).contains(&format!("The best: {UPGRADE}")),
        "{text}"
    );
    assert!(
        printed(&text, "rebound run").ends_with("--version 8.0"),
        "{text}"
    );
}

#[test]
fn suggest_prefers_direct_replicas_to_requiring_none() {
    let lab = lab();
    let text = lab
        .shell("rebound compare min-replicas-after-failover --suggest --seeds 0..5")
        .stdout;

    assert!(text.contains("1. repoint the other replicas"), "{text}");
    assert!(text.contains("2. min-replicas-to-write=0"), "{text}");
}

#[test]
fn a_defect_that_no_release_fixes_gets_a_proposal_that_is_marked_as_unreleased() {
    let fix = json_of(&Lab::empty(), "run psync-reply-lost")["fix"].take();

    assert_eq!(fix["change"]["behaviour"], "8.0.1+idempotent-promotion");
    let description = fix["change"]["description"].as_str().unwrap();
    assert!(description.starts_with("An unreleased proposal"), "{fix}");
}

#[test]
fn a_stalled_failover_gets_a_timeout() {
    let lab = lab();
    let fix = json_of(&lab, "sweep far.yaml --seeds 0..100")["fix"].take();

    assert_eq!(fix["status"], "confirmed", "{fix}");
    let step = &fix["change"]["timeline"][0]["steps"][0];
    assert_eq!(
        step["do"]["command"]["run"],
        json!(["FAILOVER TIMEOUT 5000"])
    );
}

#[test]
fn a_full_server_gets_a_higher_limit() {
    let fix = json_of(&lab(), "run full.yaml")["fix"].take();
    let description = fix["change"]["description"].to_string();
    assert!(description.contains("maxclients 100"), "{fix}");
    assert_eq!(fix["status"], "confirmed", "{fix}");
}

#[test]
fn a_lost_transaction_gets_the_release_that_aborts_it_unless_its_client_then_never_recovers() {
    let lab = lab();
    let fix = json_of(&lab, "run transactions.yaml --set library=warm")["fix"].take();
    let description = fix["change"]["description"].to_string();
    assert!(description.contains("(PR 895)"), "{fix}");
    assert_eq!(fix["status"], "confirmed", "{fix}");

    // This library never follows the redirect of a transaction.
    let fix = json_of(&lab, "run transactions.yaml")["fix"].take();
    let veto = "upgrade to 8.0, because it adds an outage that never ends";
    assert!(fix["rejected"].to_string().contains(veto), "{fix}");
}

#[test]
fn a_change_that_gives_up_a_safeguard_is_no_fix() {
    let lab = Lab::empty();
    let scenario = json!({
        "name": "s",
        "version": "9.1",
        "config": {"min-replicas-to-write": 1},
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "clients": [{"name": "app", "workload": {"pace": {"closed": {"workers": 1, "think": "100ms"}}}}],
        "timeline": [{"at": "2s", "do": {"crash": {"node": "b"}}}],
    });
    lab.write("s.json", &scenario.to_string());

    let fix = json_of(&lab, "run s.json")["fix"].take();
    assert_eq!(fix["status"], "none-found", "{fix}");
    let text = lab.shell("rebound run s.json").stdout;
    assert!(!text.contains("\nfix "), "{text}");

    let ranked = json_of(&lab, "compare s.json --suggest --seeds 0..5");
    assert_eq!(
        ranked["variants"]["rows"][1]["label"],
        "min-replicas-to-write=0"
    );
}
