//! One run of `rebound test` that was not ok: its cause, its remedy and the commands for it.

use itertools::Itertools;
use rebound_batch::baseline::FindingBaselineStatus;
use rebound_batch::suite::{FailoverResult, TestDiagnosis, TestFinding};
use rebound_sim::results::Verdict;
use rebound_sim::scenario::escape;
use rebound_sim::scenario::programs::requests::RequestStage;

use super::executions;
use super::format::{labelled, short_span};
use super::summary::{outages, traffic};

/// The column at which the text after a label begins.
const COLUMN: usize = 10;

/// The most phases of an outage without `--verbose`.
const BRIEF_PHASES: usize = 4;

/// The findings of one placement.
pub struct FailedRun<'a> {
    row: &'a FailoverResult,
    pub findings: Vec<&'a TestFinding>,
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
        let files = all.iter().map(|it| &it.file).unique();
        let of_file = |file| all.iter().copied().filter(|it| &it.file == file).collect();
        files
            .map(|file| FailedRun {
                row,
                findings: of_file(file),
            })
            .collect()
    }

    /// Returns false for an accepted failure, and for a run that only repeats the checks of others.
    pub fn needs_attention(&self) -> bool {
        let is_first = |own: &&TestFinding| {
            self.row
                .findings()
                .find(|it| it.check == own.check)
                .is_some_and(|it| it.file == own.file)
        };
        let has_news = self
            .row
            .changes
            .iter()
            .any(|it| it.status < FindingBaselineStatus::Ongoing);
        !self.is_accepted() && (has_news || self.findings.iter().any(is_first))
    }

    fn is_accepted(&self) -> bool {
        self.row
            .accepted
            .iter()
            .any(|it| std::ptr::eq(it, self.findings[0]))
    }

    /// Returns whether the fact with this label is for a shell.
    pub fn is_command(label: &str) -> bool {
        ["accept", "replay", "keep"].contains(&label)
    }

    /// Returns its labelled facts, which every format shows.
    pub fn facts(&self, verbose: bool) -> Vec<(&'static str, String)> {
        let (first, is_open) = (self.findings[0], self.row.verdict != Verdict::Clean);
        let mut facts = vec![("why", explanation(first))];
        facts.extend(self.findings[1..].iter().map(|it| ("also", it.why.clone())));
        if let Some(diagnosis) = first.diagnosis.as_ref().filter(|_| is_open || verbose) {
            facts.extend(outage_facts(diagnosis, verbose));
            facts.extend(
                self.program_facts(diagnosis, verbose)
                    .map(|it| ("output", it)),
            );
        }
        let remedies = self.findings.iter().flat_map(|it| &it.remedies).unique();
        facts.extend(remedies.map(|it| ("remedy", it.clone())));
        let values = self
            .findings
            .iter()
            .filter_map(|it| self.row.acceptance_of(it));
        let options = values.map(|it| format!("--accept {it}")).unique().join(" ");
        facts.extend((is_open && !options.is_empty()).then_some(("accept", options)));
        facts.extend([
            ("replay", first.replay.clone()),
            ("keep", first.keep.clone()),
        ]);
        facts
            .into_iter()
            .map(|(label, text)| (label, escape(&text)))
            .collect()
    }

    /// Returns the failed children and the program's error, unless a finding quotes that.
    fn program_facts(
        &self,
        diagnosis: &TestDiagnosis,
        verbose: bool,
    ) -> impl Iterator<Item = String> {
        let execution = diagnosis.execution.clone().unwrap_or_default();
        let mut facts = executions::describe_children(
            "the program",
            &execution,
            if verbose { usize::MAX } else { 2 },
        );
        facts.extend(
            diagnosis
                .traffic
                .as_ref()
                .and_then(traffic::repeated_message),
        );
        let error = execution.last_error.map(|line| ("error", line));
        if let Some((kind, line)) = error.or(execution.last_message.map(|line| ("message", line)))
            && !facts
                .iter()
                .chain(self.findings.iter().map(|it| &it.why))
                .any(|it| it.contains(&line))
        {
            facts.push(format!("The program's last {kind} was: {line}"));
        }
        facts.into_iter()
    }

    pub fn text(&self, verbose: bool) -> String {
        let mut text = String::from_iter(self.facts(verbose).iter().map(|(label, fact)| {
            if Self::is_command(label) {
                format!("  {label:0$}{fact}\n", COLUMN - 2)
            } else {
                labelled(&format!("  {label}"), COLUMN, fact)
            }
        }));
        let output = self.findings[0]
            .diagnosis
            .iter()
            .flat_map(|it| &it.execution);
        text.extend(
            output
                .filter(|_| verbose)
                .map(|it| executions::output_tail("this run", it, true)),
        );
        text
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

fn outage_facts(diagnosis: &TestDiagnosis, verbose: bool) -> Vec<(&'static str, String)> {
    let notable = diagnosis
        .outages
        .iter()
        .filter(|it| outages::is_notable(it));
    let mut facts = Vec::new();
    let mut causes = Vec::new();
    for outage in notable {
        // Another part of the program may be stuck for a reason of its own.
        let longest = outage.phases.iter().max_by_key(|phase| phase.length_ns);
        let cause = longest.map(|phase| &phase.why);
        let is_news = causes.is_empty() || (!outage.ended && !causes.contains(&cause));
        if !verbose && !is_news {
            continue;
        }
        causes.push(cause);

        facts.push(("outage", outages::headline(outage)));
        let phases = outages::rows(outage, (!verbose).then_some(BRIEF_PHASES));
        facts.extend(
            phases
                .iter()
                .map(|(nanos, why)| ("phase", format!("{}: {why}", short_span(*nanos)))),
        );
    }
    let followed = diagnosis.followed_ns.map(short_span);
    facts.extend(followed.map(|time| {
        (
            "rerun",
            format!("In a longer run, the program had not recovered after {time} either."),
        )
    }));
    facts
}
