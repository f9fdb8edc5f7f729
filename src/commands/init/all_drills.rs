//! `--drill all`: runs each drill once, and tabulates the results.

use std::sync::Arc;

use itertools::Itertools;
use rebound_batch::explain::WorstOutages;
use rebound_batch::verify::RunSpec;
use rebound_import::drill::START;
use rebound_import::options::FailoverDrill;
use rebound_sim::results::Verdict;
use rebound_sim::scenario::Plan;
use schemars::JsonSchema;
use serde::Serialize;

use crate::arguments::{RealServerArguments, RunArguments, check_model_can_run};
use crate::exit::{Exit, Failure};
use crate::output::Output;
use crate::render::text::format::{grouped, labelled, short_span, verdict, wrap};
use crate::render::text::summary::SummaryOpening;
use crate::render::text::table::{AlignedTable, TextAlign};

/// The result of one drill.
#[derive(Clone, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DrillOutcome {
    /// The value of `--drill` that writes its scenario.
    drill: String,
    /// Null if the drill does not fit the deployment.
    verdict: Option<Verdict>,
    /// The reason why it did not run, or did not finish.
    reason: Option<String>,
    /// Null if it did not run.
    figures: Option<DrillFigures>,
}

/// The effect of a drill on the application.
#[derive(Clone, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DrillFigures {
    /// The longest time for which a client was not served, in nanoseconds.
    outage_ns: u64,
    /// The nanoseconds from the drill's start until that outage ended. Null if it never did.
    recovery_ns: Option<u64>,
    /// The acknowledged writes that were lost.
    lost_writes: u64,
    /// The checks that have findings.
    findings: Vec<String>,
}

impl DrillOutcome {
    /// Runs the scenario of `drill`. If `plan` is an error, reports it as the reason for skipping.
    pub fn measure(
        drill: FailoverDrill,
        plan: Result<Plan, String>,
        servers: &RealServerArguments,
    ) -> Result<DrillOutcome, Failure> {
        let not_run = |verdict, reason: &str| {
            Ok(DrillOutcome {
                drill: drill.to_string(),
                verdict,
                reason: Some(reason.to_owned()),
                figures: None,
            })
        };
        let plan = match plan {
            Ok(plan) => plan,
            Err(reason) => {
                return not_run(
                    None,
                    reason
                        .trim_start_matches(&format!("{drill} "))
                        .trim_end_matches(": choose another --drill"),
                );
            }
        };
        let behaviour = servers.together()?.unwrap_or(plan.behaviour);
        if let Some(problems) = plan.describe_known_problems() {
            return not_run(Some(Verdict::Inconclusive), &problems);
        }
        if let Some((true, skipped_hooks)) = plan.describe_unknowns(behaviour) {
            return not_run(Some(Verdict::Inconclusive), &skipped_hooks);
        }
        match (behaviour.binaries(), why_real_servers(&plan)) {
            (Some(binaries), _) if plan.changes_versions() && binaries.builds().len() < 2 => {
                return not_run(None, "needs --server once for each version");
            }
            (Some(_), _) => {}
            (None, Some(setting)) => {
                return not_run(
                    Some(Verdict::Inconclusive),
                    &format!("needs --server, because {setting}"),
                );
            }
            (None, None) => check_model_can_run(&plan, behaviour, None)?,
        }
        let case = RunSpec::new(Arc::new(plan), behaviour, RunArguments::DEFAULT_SEED);
        let mut worst = WorstOutages::new(&case.plan, None);
        let report = case.run(&mut worst)?;
        let outages = worst.explain(&case, &report)?;
        let outage = outages.first();
        Ok(DrillOutcome {
            drill: drill.to_string(),
            verdict: Some(report.verdict),
            reason: SummaryOpening::of_run(&report).caveats.into_iter().next(),
            figures: Some(DrillFigures {
                outage_ns: outage.map_or(0, |it| it.length_ns()),
                recovery_ns: outage.map_or(Some(0), |it| {
                    it.ended
                        .then(|| it.until_ns.saturating_sub(START * 1_000_000_000))
                }),
                lost_writes: report.writes.lost,
                findings: report.found().map(str::to_owned).collect(),
            }),
        })
    }

    fn cells(&self, out: &Output) -> [String; 5] {
        let verdict = self
            .verdict
            .map_or("does not fit".to_owned(), |it| verdict(out, it));
        let Some(figures) = &self.figures else {
            return [&self.drill, "-", "-", "-", &verdict].map(str::to_owned);
        };
        let span = |nanos| {
            if nanos == 0 {
                "0".to_owned()
            } else {
                short_span(nanos)
            }
        };
        let findings = (!figures.findings.is_empty()).then(|| figures.findings.join(", "));
        [
            self.drill.clone(),
            span(figures.outage_ns),
            figures.recovery_ns.map_or("never".to_owned(), span),
            grouped(figures.lost_writes),
            [verdict].into_iter().chain(findings).join(": "),
        ]
    }
}

/// Returns the reason why the model cannot run `plan`, as a clause.
pub fn why_real_servers(plan: &Plan) -> Option<String> {
    plan.unsimulated_setting()
        .or_else(|| Some(plan.unsimulated_step()?.1))
}

/// Returns the exit code of the worst verdict.
pub fn exit_code(drills: &[DrillOutcome]) -> Exit {
    let occurs = |verdict: &Verdict| drills.iter().any(|it| it.verdict == Some(*verdict));
    [Verdict::Flagged, Verdict::Inconclusive]
        .into_iter()
        .find(occurs)
        .map_or(Exit::Clean, Exit::from)
}

/// Returns the table, and the reasons why drills have no result.
pub fn table(drills: &[DrillOutcome], out: &Output) -> String {
    use TextAlign::{Left, Right};
    let mut table = AlignedTable::new(0, [Left, Right, Right, Right, Left]);
    table.push(["drill", "outage", "recovery", "lost writes", "verdict"]);
    drills.iter().for_each(|it| table.push(it.cells(out)));
    let mut text = table.render() + "\n";
    if !out.quiet() {
        let caption = "The outage is the longest of any client, and recovery is the time from \
            the drill's start until it ended. To examine a drill, write it with --drill NAME \
            --out FILE.";
        text += &wrap(caption, "");
    }
    for reason in drills.iter().flat_map(|it| &it.reason).unique() {
        let names = drills
            .iter()
            .filter(|it| it.reason.as_ref() == Some(reason))
            .map(|it| &it.drill)
            .join(", ");
        text += &labelled("  -", 4, &format!("{names}: {reason}"));
    }
    text + "\n"
}
