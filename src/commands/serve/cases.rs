//! A session, as the formats of build servers want it: a case for each check, one for the verdict.

use std::sync::Arc;

use rebound_batch::verify;
use rebound_sim::results::{CheckId, RunReport};

use crate::render::ci::{Case, Checked, Ending, Place, Shown, Subject};
use crate::render::text::format::judged_checks;
use crate::render::text::format::{bounced_clients, commands, count, counts, redirects, writes};

/// Adds the session.
pub fn add(checked: &mut Checked, run: &verify::Case, report: &RunReport) {
    let verdict = report.verdict.name();
    checked.heading = format!(
        "{} under {}, with real clients: {verdict}",
        report.scenario, report.behaviour
    );
    checked.figures = vec![
        ("clients", bounced_clients(&report.clients)),
        ("commands", commands(&report.commands)),
        ("writes", writes(&report.writes)),
        ("redirects", redirects(&report.hops, &report.bounces)),
        ("errors", counts(&report.errors)),
    ];
    let case = |subject, ending, expected: &str, found, checks: &[CheckId]| Case {
        behaviour: Some(report.behaviour.clone()),
        seeds: Some(format!("seed {}", run.seed)),
        ending,
        expected: expected.to_owned(),
        shown_by: (ending != Ending::Passed).then(|| Shown {
            seed: run.seed,
            plan: Arc::clone(&run.plan),
            behaviour: run.behaviour,
            checks: checks.to_vec(),
        }),
        ..Case::broken(subject, Place::of(&run.plan.path), found)
    };
    let checks =
        judged_checks(report.real_servers.as_ref()).filter(|check| run.plan.checks.enabled(*check));
    checked.cases.extend(checks.map(|check| {
        let findings = report.findings_total.get(check.name());
        let ending = match findings {
            None => Ending::Passed,
            Some(_) if check == CheckId::BudgetExceeded => Ending::Inconclusive,
            Some(_) => Ending::Failed,
        };
        let found = findings.map_or("none".to_owned(), |n| count(*n, "finding"));
        case(Subject::Check(check), ending, "no finding", found, &[check])
    }));
    let (ending, found) = (report.verdict.into(), verdict.to_owned());
    checked.cases.push(case(
        Subject::Verdict,
        ending,
        "clean",
        found,
        &CheckId::ALL,
    ));
}
