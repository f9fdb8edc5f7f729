//! The result of each drill that `init` runs: a row of its table, and a part of its exit code.

use std::collections::BTreeMap;

use clap::Args;
use itertools::Itertools;
use rebound_engine::Duration;
use rebound_import::drill::{DrillError, START};
use rebound_import::options::FailoverDrill;
use rebound_sim::check::observed::REACTION_TIME;
use rebound_sim::results::{CheckId, JudgedExtent, Owner, Verdict};
use schemars::JsonSchema;
use serde::Serialize;

use super::harm::{DrillHarm, DrillRun, SECOND, is_complete, why_real_servers};
use crate::arguments::check_model_can_run;
use crate::exit::{Exit, Failure};
use crate::render::text::format::{grouped, short_span};
use crate::render::text::summary::SummaryOpening;

pub const COLUMNS: [&str; 5] = [
    "drill",
    "write outage",
    "read outage",
    "lost writes",
    "result",
];

/// The options that set the exit code.
#[derive(Args, Copy, Clone)]
pub struct DrillLimits {
    /// Exit with 1 only if a drill has a longer outage, or exceeds another limit
    #[arg(long, value_name = "DURATION", value_parser = Duration::parse)]
    max_outage: Option<Duration>,
    /// Exit with 1 only if a drill loses more writes, or exceeds another limit
    #[arg(long, value_name = "N")]
    max_lost_writes: Option<u64>,
}

impl DrillLimits {
    pub fn is_given(self) -> bool {
        self.max_outage.is_some() || self.max_lost_writes.is_some()
    }

    fn exceeded_by(self, harm: DrillHarm) -> Vec<String> {
        let outage = self
            .max_outage
            .filter(|limit| {
                harm.outage()
                    .known_ns()
                    .is_none_or(|nanos| nanos > limit.as_nanos())
            })
            .map(|limit| format!("--max-outage {limit}"));
        let loss = self
            .max_lost_writes
            .filter(|limit| harm.lost_writes > *limit)
            .map(|limit| format!("--max-lost-writes {limit}"));
        outage.into_iter().chain(loss).collect()
    }

    /// Returns the exit code of the worst drill: by these limits if there are any, or else by its verdict.
    pub fn exit_code(self, drills: &[DrillOutcome]) -> Exit {
        let judge = |drill: &DrillOutcome| match drill.figures.as_ref().filter(|_| self.is_given())
        {
            Some(figures) if !figures.exceeds.is_empty() => Some(Verdict::Flagged),
            Some(figures) if figures.is_conclusive => Some(Verdict::Clean),
            Some(_) => Some(Verdict::Inconclusive),
            None if self.is_given() => drill.verdict.and(Some(Verdict::Inconclusive)),
            None => drill.verdict,
        };
        [Verdict::Flagged, Verdict::Inconclusive]
            .into_iter()
            .find(|verdict| drills.iter().filter_map(judge).contains(verdict))
            .map_or(Exit::Clean, Exit::from)
    }
}

/// The result of one drill.
#[derive(Clone, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DrillOutcome {
    /// The value of `--drill` that writes its scenario.
    pub drill: String,
    /// Null if the drill does not fit the deployment.
    verdict: Option<Verdict>,
    /// The reason why it did not run, or did not finish.
    pub reason: Option<String>,
    /// Null if it did not run.
    pub figures: Option<DrillFigures>,
}

/// The effect of a drill on the application.
#[derive(Clone, Serialize, JsonSchema)]
pub struct DrillFigures {
    /// The longest time for which a client was not served, in nanoseconds.
    outage_ns: u64,
    /// The nanoseconds from the drill's start until that outage ended. Null if it never did.
    recovery_ns: Option<u64>,
    #[serde(flatten)]
    pub harm: DrillHarm,
    /// The checks that have findings.
    findings: Vec<String>,
    /// The same by the findings' owners.
    owners: BTreeMap<String, Vec<String>>,
    /// False if the run stopped early or missed a step. The figures are then lower bounds.
    is_complete: bool,
    /// False if a count of zero lost writes would only mean that they were not judged.
    #[serde(skip)]
    knows_lost_writes: bool,
    /// False if the drill has unknowns, or did not finish.
    is_conclusive: bool,
    /// The limits that it exceeds, as options.
    pub exceeds: Vec<String>,
}

impl DrillOutcome {
    /// Runs `drill`. If `run` is an error, reports it as the reason for skipping.
    pub fn measure(
        drill: FailoverDrill,
        run: Result<DrillRun, DrillError>,
        limits: DrillLimits,
    ) -> Result<DrillOutcome, Failure> {
        let not_run = |verdict, reason: &str| {
            Ok(DrillOutcome {
                drill: drill.to_string(),
                verdict,
                reason: Some(reason.to_owned()),
                figures: None,
            })
        };
        let run = match run {
            Ok(run) => run,
            Err(DrillError::DoesNotFit(_, reason)) => return not_run(None, reason),
            Err(DrillError::Input(reason)) => return not_run(None, &reason),
        };
        let (plan, behaviour) = (&run.plan, run.behaviour);
        if let Some(problems) = plan.describe_known_problems() {
            return not_run(Some(Verdict::Inconclusive), &problems);
        }
        if let Some((true, skipped_hooks)) = plan.describe_unknowns(behaviour) {
            return not_run(Some(Verdict::Inconclusive), &skipped_hooks);
        }
        match (behaviour.binaries(), why_real_servers(plan)) {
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
            (None, None) => check_model_can_run(plan, behaviour, None)?,
        }
        let (harm, report, outages) = run.measure(0)?;
        let reason = SummaryOpening::of_run(&report).caveats.into_iter().next().or_else(|| harm.has_lower_bound().then(|| "The outage lasted until the drill's own repair, and no longer run could confirm its end.".to_owned()));
        if report.stopped.is_some() && report.virtual_ns < START * SECOND {
            return not_run(
                Some(report.verdict),
                &format!("The drill never began. {}", reason.unwrap_or_default()),
            );
        }
        let mut owners = BTreeMap::<String, Vec<String>>::new();
        for (owner, check) in report
            .findings
            .iter()
            .filter(|finding| !finding.check.is_inconclusive())
            .map(|finding| (finding.owner().name(), finding.check.name()))
            .unique()
        {
            owners
                .entry(owner.to_owned())
                .or_default()
                .push(check.to_owned());
        }
        Ok(DrillOutcome {
            drill: drill.to_string(),
            verdict: Some(report.verdict),
            reason,
            figures: Some(DrillFigures {
                outage_ns: outages.first().map_or(0, |outage| outage.length_ns()),
                recovery_ns: outages.first().map_or(Some(0), |outage| {
                    outage
                        .ended
                        .then(|| outage.until_ns.saturating_sub(START * SECOND))
                }),
                harm,
                findings: report.found().map(str::to_owned).collect(),
                owners,
                is_complete: is_complete(&report),
                knows_lost_writes: JudgedExtent::of_run(CheckId::LostWrite, &report)
                    .known(harm.lost_writes)
                    .is_some(),
                is_conclusive: is_complete(&report)
                    && !harm.has_lower_bound()
                    && !report
                        .found()
                        .filter_map(CheckId::named)
                        .any(CheckId::is_inconclusive),
                exceeds: limits.exceeded_by(harm),
            }),
        })
    }

    /// Returns the harm of a drill that ran to its end. A part of the harm is no basis for advice.
    pub fn whole_harm(&self) -> Option<DrillHarm> {
        self.figures
            .as_ref()
            .filter(|figures| figures.is_complete)
            .map(|figures| figures.harm)
    }

    /// Returns whether the drill fits, but has no conclusive answer.
    pub fn is_open(&self) -> bool {
        self.verdict.is_some()
            && !self
                .figures
                .as_ref()
                .is_some_and(|figures| figures.is_conclusive)
    }

    /// Returns a cell for each of the [`COLUMNS`].
    pub fn cells(&self) -> [String; 5] {
        let Some(figures) = &self.figures else {
            return [
                self.drill.as_str(),
                "-",
                "-",
                "-",
                self.verdict.map_or("does not fit", Verdict::name),
            ]
            .map(str::to_owned);
        };
        let harm = figures.harm;
        let blamed = figures
            .owners
            .iter()
            .filter(|(owner, _)| *owner != Owner::Scenario.name())
            .map(|(owner, checks)| format!("{owner}: {}", checks.join(", ")))
            .join("; ");
        let remarks = [
            (!figures.is_conclusive, "inconclusive"),
            (harm.loses_old_data, "loses old data"),
            (!blamed.is_empty(), &blamed),
            (
                blamed.is_empty() && harm.outage().needs_repair(),
                "needs a repair",
            ),
        ];
        let result = remarks
            .into_iter()
            .filter_map(|(applies, text)| applies.then_some(text))
            .pad_using(1, |_| "as designed")
            .join("; ");

        let delay = (harm.client_outage_ns > REACTION_TIME.as_nanos() && harm.outage().ends())
            .then(|| format!("the client adds {}", short_span(harm.client_outage_ns)));
        let result = [result].into_iter().chain(delay).join("; ");
        let reads = if harm.read_outage == harm.write_outage && harm.read_outage.needs_repair() {
            "the same".to_owned()
        } else {
            harm.read_outage.cell()
        };
        [
            self.drill.clone(),
            harm.write_outage.cell(),
            reads,
            match harm.lost_writes {
                lost if figures.is_complete && figures.knows_lost_writes => grouped(lost),
                0 => "unknown".to_owned(),
                lost => format!("at least {}", grouped(lost)),
            },
            result,
        ]
    }
}

#[cfg(test)]
mod tests {
    use rebound_sim::scenario::parse;
    use serde_json::{Value, json};

    use super::*;

    /// Crashes a lone server for 10 s.
    fn crash(load_until: &str, budget: Value) -> (DrillOutcome, Exit) {
        let scenario = json!({
            "name": "drill", "nodes": [{"name": "a"}], "config": {"persistence": "everything"}, "budget": budget,
            "clients": [{"name": "app-writer", "policy": "ioredis", "workload": {"mix": {"set": 1}, "pace": {"closed": {"workers": 1, "think": "1s"}}}}],
            "timeline": [{"at": "20s", "do": {"crash": {"node": "a", "restart_after": "10s"}}}],
            "phases": {"faults_until": "31s", "load_until": load_until, "settle_within": "5s"},
        });
        let plan = parse(&scenario.to_string(), "drill").unwrap();
        let run = DrillRun {
            behaviour: plan.behaviour,
            plan: plan.into(),
            repairs_at: Some(30),
        };
        let limits = DrillLimits {
            max_outage: Some(Duration::secs(60)),
            max_lost_writes: None,
        };
        let outcome = DrillOutcome::measure(FailoverDrill::PrimaryCrash, Ok(run), limits).unwrap();
        (outcome.clone(), limits.exit_code(&[outcome]))
    }

    #[test]
    fn only_a_longer_run_shows_that_an_outage_needs_the_restart() {
        let (outcome, exit) = crash("40s", json!({}));
        assert_eq!(
            (&*outcome.cells()[1], exit),
            ("down until restarted", Exit::Flagged)
        );
        // No scenario may last over an hour.
        let (outcome, exit) = crash("3590s", json!({}));
        assert!(
            outcome.cells()[1].starts_with("at least"),
            "{:?}",
            outcome.cells()
        );
        assert_eq!(exit, Exit::Inconclusive);
    }

    #[test]
    fn a_drill_that_stops_early_has_no_zero_and_gets_no_advice() {
        let (outcome, exit) = crash("3000s", json!({"max_events": 2000}));
        assert_eq!(outcome.cells()[2..], ["unknown", "unknown", "inconclusive"]);
        assert!(outcome.whole_harm().is_none());
        assert_eq!(exit, Exit::Inconclusive);
    }
}
