//! The failovers of `docs/operators/procedures.md` have the steps that runbooks print.

use std::collections::BTreeSet;

use itertools::Itertools;
use rebound_advice::remedy::Remedy;
use rebound_advice::steps::{RunbookAction, RunbookStep, RunbookTarget};
use rebound_sim::scenario::parse;
use rebound_trial::fitness::KnownSetting;
use serde_json::json;

use crate::REPOSITORY;

const PREPARE: &str = "Prepare a planned failover";

#[derive(Copy, Clone, PartialEq, Eq)]
enum FailoverMode {
    Sentinel,
    Cluster,
}

/// A row of the page, or the row that a runbook's step would have.
#[derive(Debug, PartialEq, Eq)]
struct ProcedureRow {
    on: RunbookTarget,
    /// The columns "Do" and "Result".
    text: String,
    at_stop: String,
}

/// Returns the lines below a heading, up to the next one.
fn section(title: &str) -> Vec<String> {
    let page =
        std::fs::read_to_string(format!("{REPOSITORY}/docs/operators/procedures.md")).unwrap();
    let (_, rest) = page.split_once(&format!("### {title}\n")).expect(title);
    let lines = rest.lines().take_while(|line| !line.starts_with('#'));
    lines.map(str::to_owned).collect()
}

/// Splits a text at its first link: the text before it, its label, its target, and the rest.
fn split_link(text: &str) -> Option<[&str; 4]> {
    let (before, rest) = text.split_once('[')?;
    let (label, rest) = rest.split_once("](")?;
    let (target, rest) = rest.split_once(')')?;
    Some([before, label, target, rest])
}

/// Returns a text of the page in the words of a runbook for [`runbook_steps`].
fn as_printed(text: &str, mode: FailoverMode) -> String {
    let mut text = text.to_owned();
    while let Some([before, label, target, rest]) = split_link(&text) {
        text = if target.starts_with('#') {
            format!("{before}\"{label}\" in docs/operators/procedures.md{rest}")
        } else {
            format!("{before}{label}{rest}")
        };
    }

    if mode == FailoverMode::Sentinel {
        text = text.replace("<replicas>", "1");
    }
    text.replace("<sentinels>", "3")
        .replace("<name>", "shop")
        .replace("<host>:<port>", "<primary-ip>:<primary-port>")
}

/// Returns `None` if the deployment has no such process.
fn target_of(place: &str, mode: FailoverMode) -> Option<RunbookTarget> {
    let is_absent = match mode {
        FailoverMode::Sentinel => place.ends_with(", in a cluster"),
        FailoverMode::Cluster => place.ends_with("Sentinel"),
    };
    if is_absent {
        return None;
    }

    Some(match place.trim_end_matches(", in a cluster") {
        "Each server" => RunbookTarget::EachNode,
        "Each replica" => RunbookTarget::EachReplica,
        "The target" => RunbookTarget::OneReplica,
        "The primary" | "The primary's host" | "The new primary" => RunbookTarget::Primary,
        "The old primary" => RunbookTarget::OldPrimary,
        "Each Sentinel" => RunbookTarget::EachSentinel,
        "One Sentinel" => RunbookTarget::OneSentinel,
        other => panic!("no runbook has a step on \"{other}\""),
    })
}

/// Returns the rows of a procedure, with those of each procedure that it calls.
fn page_rows(title: &str, mode: FailoverMode) -> Vec<ProcedureRow> {
    let lines = section(title);
    let mut rows = Vec::new();
    for line in lines.iter().filter(|line| line.starts_with('|')).skip(2) {
        let cells = line.split('|').map(str::trim).collect_vec();
        let ["", _, place, action, result, at_stop, ""] = cells[..] else {
            panic!("{line}");
        };

        if let Some(["", called, ..]) = split_link(action) {
            rows.extend(page_rows(called, mode));
        } else if let Some(on) = target_of(place, mode) {
            rows.push(ProcedureRow {
                on,
                text: as_printed(format!("{action} {result}").trim(), mode),
                at_stop: as_printed(at_stop, mode),
            });
        }
    }
    rows
}

fn runbook_steps(mode: FailoverMode) -> Vec<RunbookStep> {
    let mut scenario = json!({
        "name": "pair",
        "version": "9.1",
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
    });
    let procedure = match mode {
        FailoverMode::Sentinel => {
            scenario["sentinel"] = json!({"service": "shop"});
            "coordinated"
        }
        FailoverMode::Cluster => {
            scenario["cluster"] = json!({});
            "cluster-before-stop"
        }
    };

    let plan = parse(&scenario.to_string(), "pair.json").unwrap();
    Remedy::named(procedure).runbook(&plan).steps
}

fn describe_action(action: &RunbookAction, is_first: bool) -> Option<String> {
    Some(match action {
        RunbookAction::Run { command } => format!("`{command}`"),
        RunbookAction::Await { command, shows } if is_first => {
            format!("`{command}` Wait until it has `{}`.", shows.join("`, `"))
        }
        RunbookAction::Await { command, shows } => {
            format!("Wait until `{command}` has `{}`.", shows.join("`, `"))
        }
        RunbookAction::AwaitNewPrimary { command } => {
            format!("`{command}` Wait until it names a new primary.")
        }
        RunbookAction::AwaitCatchUp => {
            let result = action.to_string().replace(" in `INFO replication`", "");
            let command = if is_first { "`INFO replication` " } else { "" };
            format!("{command}{result}")
        }
        RunbookAction::Inspect { commands, result } => {
            format!("`{}` {result}", commands.join("`, `"))
        }
        RunbookAction::Manual { text } if is_first => text.clone(),
        // The page lists the rules below its table, and does not stop the old primary.
        RunbookAction::Manual { .. } | RunbookAction::Restart { .. } => return None,
        RunbookAction::Confirm { .. }
        | RunbookAction::SkipIfPrimary { .. }
        | RunbookAction::SkipIfReplica { .. }
        | RunbookAction::Sleep { .. } => panic!("the page has no row for: {action}"),
    })
}

fn row_of(step: &RunbookStep) -> ProcedureRow {
    let actions = step.actions.iter().enumerate();
    let mut sentences = actions.map_while(|(index, action)| describe_action(action, index == 0));
    ProcedureRow {
        on: step.on,
        text: sentences.join(" "),
        at_stop: step.at_stop.clone().unwrap_or_default(),
    }
}

#[test]
fn each_failover_of_the_manual_has_the_steps_of_its_runbook() {
    for (title, mode) in [
        ("Fail over with Sentinel", FailoverMode::Sentinel),
        ("Fail over in a cluster", FailoverMode::Cluster),
    ] {
        let of_page = page_rows(title, mode);
        let of_runbook = runbook_steps(mode).iter().map(row_of).collect_vec();
        for (page, runbook) in of_page.iter().zip(&of_runbook) {
            assert_eq!(page, runbook, "{title}");
        }
        assert_eq!(of_page.len(), of_runbook.len(), "{title}");
    }
}

#[test]
fn the_manual_and_the_runbooks_have_a_rule_for_each_setting_of_a_successor() {
    let lines = section(PREPARE);
    let items = lines.iter().filter_map(|line| line.strip_prefix("- "));
    let of_page = items
        .map(|item| as_printed(item, FailoverMode::Cluster))
        .collect_vec();

    let steps = [FailoverMode::Sentinel, FailoverMode::Cluster].map(runbook_steps);
    let of_runbooks = steps
        .iter()
        .flatten()
        .filter(|step| matches!(step.actions[0], RunbookAction::Inspect { .. }))
        .flat_map(|step| &step.actions[1..])
        .map(ToString::to_string)
        .collect::<BTreeSet<_>>();
    assert_eq!(
        of_page.iter().cloned().collect::<BTreeSet<_>>(),
        of_runbooks
    );

    let is_listed = |setting: &&KnownSetting| setting.unfit().is_some() && setting.query.is_some();
    for setting in KnownSetting::all().iter().filter(is_listed) {
        let name = format!("`{}` ", setting.name);
        let rule = of_page.iter().find(|rule| rule.contains(&name));
        assert!(rule.expect(&name).ends_with(setting.harm), "{name}");
    }
}
