//! The line that says what a run or a sample has tested, and the sentences for what it has not.

use itertools::Itertools;
use rebound_sim::results::{FailoverPhase, RuleLineCoverage, RunCoverage};

use crate::render::text::format::{count, grouped};

/// Returns the line for a result. That of a flagged one is only about its stated rule, if it has one.
pub fn tested_line(coverage: &RunCoverage, is_flagged: bool) -> Option<String> {
    let rule = describe_rule(coverage);
    if is_flagged {
        return rule;
    }

    let tested = format!("Tested: {}.", describe_failovers(coverage));
    let sentences = [
        Some(tested),
        unmet_hand_overs(coverage),
        rule,
        checks_turned_off(coverage),
    ];
    Some(sentences.into_iter().flatten().join(" "))
}

/// Returns the sentences for the parts that a result has not tested.
pub fn untested_parts(coverage: &RunCoverage, is_flagged: bool) -> Vec<String> {
    let mut sentences: Vec<String> = coverage.describe_untested_rule().into_iter().collect();
    if !is_flagged {
        sentences.extend(unmet_hand_overs(coverage));
    }
    sentences
}

/// Describes the failovers of the records of different scenarios, and their requests.
pub fn describe_all<'a>(records: impl Iterator<Item = &'a RunCoverage>) -> Option<String> {
    let mut all = RunCoverage::default();
    for record in records {
        all.runs += record.runs;
        all.failovers += record.failovers;
        all.groups.extend_from_slice(&record.groups);
    }

    let runs = count(all.runs, "run");
    (all.runs > 0).then(|| format!("Tested in {runs}: {}.", describe_failovers(&all)))
}

fn describe_failovers(coverage: &RunCoverage) -> String {
    let during = coverage.requests(FailoverPhase::During);
    let in_hand_over = match coverage.requests(FailoverPhase::HandOver) {
        0 => String::new(),
        requests => format!(" ({} in the hand-over)", grouped(requests)),
    };

    if coverage.failovers == 0 {
        let all = count(coverage.all_requests(), "request");
        return match coverage.migration_redirects {
            Some(redirects @ 1..) => format!(
                "a slot migration, with {all} and {}",
                count(redirects, "redirect")
            ),
            Some(0) => format!("{all}, of which a slot migration redirected none"),
            None => format!("{all}{in_hand_over} and no completed failover"),
        };
    }
    format!(
        "{}, with {} during {}{in_hand_over} and {} after",
        count(coverage.failovers, "failover"),
        count(during, "request"),
        if coverage.failovers == 1 {
            "it"
        } else {
            "them"
        },
        grouped(coverage.requests(FailoverPhase::After))
    )
}

/// Without such a request, a clean result says nothing about the hand-over.
fn unmet_hand_overs(coverage: &RunCoverage) -> Option<String> {
    let hand_overs = match coverage.hand_overs {
        0 => return None,
        1 => "the hand-over".to_owned(),
        number => format!("the {} hand-overs", grouped(number)),
    };
    let is_unmet = coverage.requests(FailoverPhase::HandOver) == 0;
    is_unmet.then(|| format!("No request met {hand_overs}, in which the servers swap roles."))
}

fn checks_turned_off(coverage: &RunCoverage) -> Option<String> {
    let names = coverage
        .checks
        .off
        .iter()
        .map(|check| check.name())
        .join(", ");
    (!names.is_empty()).then(|| format!("Checks turned off: {names}."))
}

/// Counts the requests of each line that has run.
fn describe_rule(coverage: &RunCoverage) -> Option<String> {
    let describe = |line: &RuleLineCoverage| {
        let mut text = format!(
            "{} applied to {}",
            line.name(),
            count(line.requests, "request")
        );
        if let Some(requests) = line.then {
            text += &format!(" ({} reached the limit)", grouped(requests));
        }
        text
    };
    let used = coverage.rule.iter().filter(|line| line.requests > 0);
    let lines = used.map(describe).join(", ");
    (!lines.is_empty()).then(|| format!("In the stated rule, {lines}."))
}
