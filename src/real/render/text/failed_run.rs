//! One run of `rebound test` that was not ok: its cause, its remedy and the commands for it.

use itertools::Itertools;
use rebound_batch::baseline::FindingBaselineStatus;
use rebound_batch::explain::ExplainedOutage;
use rebound_cli::render::text::executions;
use rebound_cli::render::text::format::short_span;
use rebound_cli::render::text::row::{RowCause, RowExplanation, RowFact, RowReason, RowReasonKind};
use rebound_cli::render::text::summary::outages;
use rebound_real_jobs::program_test::{FailoverResult, TestDiagnosis, TestFinding};
use rebound_sim::results::{CheckId, Verdict};
use rebound_sim::scenario::programs::requests::RequestStage;
use rebound_sim::scenario::shell_word;
use rebound_trial::judge::{ReasonKind, TrialResult};

use super::failed_run_summary as summary;

/// The amount of evidence in an explanation.
#[derive(Copy, Clone, PartialEq, Eq)]
pub enum ExplanationDetail {
    /// The harm and its cause, for a terminal.
    Brief,
    /// The findings' own words and the main phases, for the page and for CI systems.
    Full,
    Verbose,
}

/// The findings of one combination.
pub struct FailedRun<'a> {
    row: &'a FailoverResult,
    findings: Vec<&'a TestFinding>,
}

impl<'a> FailedRun<'a> {
    /// Returns the runs that have decided the result of `row`.
    pub fn all(row: &'a FailoverResult) -> Vec<FailedRun<'a>> {
        let open = row.failures.iter().chain(&row.doubts).collect_vec();
        let all = if open.is_empty() {
            row.findings().collect()
        } else {
            open
        };

        // The first run of a combination and its longer runs show one fault, and so share a cause.
        let placement = |finding: &'a TestFinding| (&finding.placed_at, finding.stage);
        let mut runs: Vec<FailedRun<'a>> = Vec::new();
        for finding in all {
            let is_same =
                |run: &&mut FailedRun<'a>| placement(run.findings[0]) == placement(finding);
            match runs.iter_mut().find(is_same) {
                Some(run) => run.findings.push(finding),
                None => runs.push(FailedRun {
                    row,
                    findings: vec![finding],
                }),
            }
        }
        runs
    }

    /// Returns false for an accepted failure, and for a run that only repeats the checks of others.
    fn needs_attention(&self) -> bool {
        // A lost reply that is harmless at one request may do harm at the next.
        let drops_reply = self.row.failover.properties().drops_reply;
        let is_first_of_check = |finding: &&TestFinding| {
            let first = self.row.findings().find(|other| {
                let is_other_request = drops_reply && other.request_kind != finding.request_kind;
                let is_other_bounce =
                    finding.check == CheckId::Bounce.name() && other.cause != finding.cause;
                other.check == finding.check && !is_other_request && !is_other_bounce
            });
            first.is_some_and(|first| first.file == finding.file)
        };
        let has_loop = self
            .findings
            .iter()
            .any(|finding| finding.is_endless_loop());
        let is_notable = self.has_news() || has_loop || self.findings.iter().any(is_first_of_check);
        !self.is_accepted() && is_notable
    }

    fn has_news(&self) -> bool {
        let mut changes = self.row.changes.iter();
        changes.any(|change| change.status < FindingBaselineStatus::Ongoing)
    }

    fn is_accepted(&self) -> bool {
        self.row
            .accepted
            .iter()
            .any(|accepted| std::ptr::eq(accepted, self.findings[0]))
    }

    /// Returns the outage that the first finding is, or that has caused it.
    fn explaining_outage(&self) -> Option<&'a ExplainedOutage> {
        let first = self.findings[0];
        let diagnosis = first.diagnosis.as_ref()?;

        if first.kind().is_some_and(ReasonKind::is_outage) {
            return first_notable_outage(diagnosis);
        }
        let outage = diagnosis.outages.get(diagnosis.causing_outage?)?;
        outages::is_notable(outage).then_some(outage)
    }

    /// Returns the instructions for the setup of the test. A row that passes gets none.
    fn remedies(&self) -> Vec<String> {
        if self.row.result() <= TrialResult::Accepted {
            return Vec::new();
        }
        let remedies = self.findings.iter().flat_map(|finding| &finding.remedies);
        remedies.unique().cloned().collect()
    }

    pub fn explain(&self, detail: ExplanationDetail) -> RowExplanation {
        let first = self.findings[0];
        let diagnosis = first.diagnosis.as_ref();
        let outage = self.explaining_outage();
        let execution = diagnosis.and_then(|facts| facts.execution.as_ref());

        let reasons = if detail == ExplanationDetail::Brief {
            self.brief_reasons(diagnosis.and_then(first_notable_outage))
        } else {
            self.reasons()
        };

        let is_open = self.row.verdict != Verdict::Clean;
        // A baseline lets a failure pass, but only this option settles a doubt.
        let mut accept = Vec::new();
        if is_open && (self.row.failures.is_empty() || self.row.baseline.is_some()) {
            let doubts = self.findings.iter().filter(|finding| finding.is_doubt);
            let values = doubts.flat_map(|finding| self.row.acceptances_of(finding));
            accept.extend(values.map(|value| accept_option(&value.to_string())));
        }

        let exchange = diagnosis.and_then(|diagnosis| diagnosis.exchange.as_ref());
        let mut evidence = exchange.into_iter().map(RowFact::of_exchange).collect_vec();
        evidence.extend(diagnosis.into_iter().flat_map(state_facts));
        if let Some(diagnosis) = diagnosis
            && (is_open || detail == ExplanationDetail::Verbose)
        {
            if detail == ExplanationDetail::Brief {
                let cause =
                    outage.and_then(|outage| summary::cause_in_outage(&self.findings, outage));
                evidence.extend(cause.map(|text| RowFact::prose("cause", &text)));
            }
            evidence.extend(outage_facts(diagnosis, detail));
            if detail != ExplanationDetail::Brief {
                let longest = diagnosis
                    .outages
                    .iter()
                    .max_by_key(|outage| outage.length_ns());
                evidence.extend(RowFact::of_worse_run(self.row.worst.as_ref(), longest));
            }
            let output = self.program_facts(diagnosis, detail);
            evidence.extend(output.map(|text| RowFact::prose("output", &text)));
        }

        RowExplanation {
            title: format!("{}, {}", first.check, first.request),
            cause: self.shared_cause(outage),
            reasons,
            evidence,
            remedies: self.remedies(),
            accept,
            replay: self
                .findings
                .iter()
                .map(|finding| finding.replay.clone())
                .unique()
                .collect(),
            keep: Some(first.keep.clone()),
            output: execution
                .map(|execution| executions::output_tail("this run", execution, true))
                .unwrap_or_default(),
            is_minor: !is_open || !self.needs_attention(),
            is_new: self.has_news() || self.row.has_regressed(),
        }
    }

    fn shared_cause(&self, outage: Option<&ExplainedOutage>) -> Option<RowCause> {
        // Another run's account of the same outage would hide the loop.
        if self.findings[0].is_endless_loop() {
            return None;
        }

        let kinds = self.findings.iter().copied().map(kind);
        RowCause::new(self.row.result(), kinds, outage)
    }

    fn reasons(&self) -> Vec<RowReason> {
        let reasons = self.findings.iter().map(|finding| RowReason {
            kind: Some(kind(finding)),
            why: finding.why.clone(),
        });
        let mut reasons = reasons.collect_vec();
        reasons[0].why = explanation(self.findings[0]);
        reasons
    }

    /// Returns one sentence or two for each check.
    fn brief_reasons(&self, outage: Option<&ExplainedOutage>) -> Vec<RowReason> {
        let mut reasons = Vec::new();

        // Only a loop's own finding has its rate, and says that the run was ended.
        let findings = self.findings.iter();
        for finding in findings.unique_by(|finding| (&finding.check, finding.is_endless_loop())) {
            let why = if finding.is_endless_loop() {
                finding.why.clone()
            } else if let Some(sentence) = summary::plain_cause(finding) {
                sentence.to_owned()
            } else if let Some(outage) = outage
                && summary::is_wait(finding)
            {
                let waits_for_fault = self
                    .row
                    .worst
                    .as_ref()
                    .is_some_and(|worst| worst.outage().ends_with_fault());
                if waits_for_fault {
                    summary::describe_wait_for_fault(outage)
                } else {
                    summary::describe_outage(outage)
                }
            } else if reasons.is_empty() && finding.kind() != Some(ReasonKind::NewErrors) {
                explanation(finding)
            } else {
                finding.why.clone()
            };

            // The checks alone tell the reasons of several rows apart here.
            let mut kind = RowReasonKind {
                check: finding.check.clone(),
                ..RowReasonKind::default()
            };
            if finding.is_endless_loop() {
                kind.cause.clone_from(&finding.cause);
            }
            reasons.push(RowReason {
                kind: Some(kind),
                why,
            });
        }

        reasons
    }

    /// Returns the failed children and the program's error, unless a finding quotes that.
    fn program_facts(
        &self,
        diagnosis: &TestDiagnosis,
        detail: ExplanationDetail,
    ) -> impl Iterator<Item = String> {
        let mut execution = diagnosis.execution.clone().unwrap_or_default();
        if detail == ExplanationDetail::Brief {
            // A program ends its own workers with SIGINT, SIGKILL or SIGTERM, also without a fault.
            let children = &mut execution.failed_children;
            children.retain(|child| !matches!(child.signal, Some(2 | 9 | 15)));
            execution.failed_children_total = children.iter().map(|child| child.count).sum();
        }
        let most_children = match detail {
            ExplanationDetail::Brief => 1,
            ExplanationDetail::Full => 2,
            ExplanationDetail::Verbose => usize::MAX,
        };
        let mut facts = executions::describe_children("the program", &execution, most_children);

        // The terminal's table has already quoted the output.
        if detail == ExplanationDetail::Brief {
            return facts.into_iter();
        }

        let error = execution.last_error.map(|line| ("error", line));
        if let Some((kind, line)) = error.or(execution.last_message.map(|line| ("message", line)))
            && !facts
                .iter()
                .chain(self.findings.iter().map(|finding| &finding.why))
                .any(|text| text.contains(&line))
        {
            facts.push(format!("The program's last {kind} was: {line}"));
        }
        facts.into_iter()
    }
}

pub(super) fn accept_option(value: &str) -> String {
    format!("--accept {}", shell_word(value))
}

/// Returns the state of the program's connections and of the servers that explains a run.
fn state_facts(diagnosis: &TestDiagnosis) -> impl Iterator<Item = RowFact> {
    let wire = diagnosis.wire.iter();
    let servers = diagnosis.server_findings.iter();
    wire.map(|text| RowFact::prose("wire", text))
        .chain(servers.map(|text| RowFact::prose("server", text)))
}

fn first_notable_outage(diagnosis: &TestDiagnosis) -> Option<&ExplainedOutage> {
    let mut all = diagnosis.outages.iter();
    all.find(|outage| outages::is_notable(outage))
}

fn kind(finding: &TestFinding) -> RowReasonKind {
    RowReasonKind {
        check: finding.check.clone(),
        cause: finding.cause.clone(),
        subject: finding.subject.clone(),
    }
}

fn explanation(finding: &TestFinding) -> String {
    let request = &finding.placed_at;
    let moment = match finding.stage {
        _ if request.is_empty() => return finding.why.clone(),
        RequestStage::BeforeExecution => format!("before {request} was executed"),
        RequestStage::BeforeReply => format!("before the reply to {request}"),
        RequestStage::AfterReply => format!("after the reply to {request}"),
    };
    format!("The fault began {moment}. {}", finding.why)
}

fn outage_facts(diagnosis: &TestDiagnosis, detail: ExplanationDetail) -> Vec<RowFact> {
    let verbose = detail == ExplanationDetail::Verbose;
    let is_brief = detail == ExplanationDetail::Brief;

    let notable = diagnosis
        .outages
        .iter()
        .filter(|outage| outages::is_notable(outage));
    let mut facts = Vec::new();
    let mut causes = Vec::new();
    for outage in notable {
        // Another part of the program may be stuck for a reason of its own.
        let longest = outage.phases.iter().max_by_key(|phase| phase.length_ns);
        let cause = longest.map(|phase| phase.obstacle);
        let is_news = causes.is_empty() || (!outage.ended && !causes.contains(&cause));
        if !verbose && !is_news {
            continue;
        }
        causes.push(cause);

        // A brief reason has the first outage itself.
        if !is_brief {
            facts.extend(RowFact::of_outage(outage, verbose));
        } else if causes.len() > 1 {
            facts.push(RowFact::prose("also", &summary::describe_outage(outage)));
        }
    }
    if !is_brief && let Some(time) = diagnosis.followed_ns.map(short_span) {
        let text = format!("In a longer run, the program had not recovered after {time} either.");
        facts.push(RowFact::prose("rerun", &text));
    }
    facts
}
