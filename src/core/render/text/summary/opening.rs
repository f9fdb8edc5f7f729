//! The sentences that open the text and the page of a run or a sweep.

use std::collections::BTreeMap;

use itertools::Itertools;
use rebound_batch::explain::caveats::{
    EXPLAINED_STEPS, describe_stop, run_caveats, step_name, was_or_were,
};
use rebound_batch::explain::{ExplainedOutage, RunExplanation};
use rebound_engine::{Duration, Time};
use rebound_sim::real::RealServersReport;
use rebound_sim::results::{
    AimedRuns, BouncedClient, Cause, CheckId, ClientCounts, ClientGroupReport, ClientTraffic,
    Finding, Harm, HarmTotals, RunCoverage, RunHarm, RunReport, StepSweepSummary, SweepReport,
    Verdict,
};
use rebound_sim::scenario::QuotedName;
use rebound_sim::scenario::programs::NO_SCENARIO;

use crate::render::text::format::{
    RunOrSweepMetrics, count, count_of_cause, counts, detection_limit, grouped, is_inconclusive,
    share, short_span,
};
use crate::render::text::summary::{
    Abbreviations, bounces, coverage, outages, short_time, traffic,
};
use crate::render::text::{latency, programs};

/// The opening paragraphs of a report.
pub struct SummaryOpening {
    /// Paragraphs on requested events that did not happen, the most serious first.
    pub caveats: Vec<String>,
    /// The effect on the application.
    pub impact: String,
    /// The line that says what was tested.
    pub tested: Option<String>,
}

impl SummaryOpening {
    /// Leaves the outages to their explanation if they have one.
    pub fn of_run(report: &RunReport, explanation: &RunExplanation) -> SummaryOpening {
        let is_explained = !outages::notable(explanation).is_empty();
        let groups = latency::groups_of_run(report);
        let totals = ClientImpactMetrics {
            figures: RunOrSweepMetrics::of_run(report).explained(explanation),
            ending: report
                .harm
                .as_ref()
                .map(|harm| FinalHarm::of_run(harm, explanation)),
            groups: if is_explained { &[] } else { &groups },
            findings: &report.findings_total,
            findings_of: &|cause| count_of_cause(&report.causes, cause).map(|tally| tally.findings),
            examples: &report.findings,
            bounced_clients: report.bounced_clients.as_deref(),
            has_real_clients: !report.traffic.is_empty() || !report.programs.is_empty(),
            traffic: &report.traffic,
            has_scenario: report.scenario != NO_SCENARIO,
            checks_off: &report.checks_off,
            real_servers: report.real_servers.as_ref(),
            is_complete: report.stopped.is_none(),
        };

        // The report has already said that a program failed.
        let main = report.main_finding().map(|finding| finding.check);
        let lead = totals.lead(main.filter(|check| *check != CheckId::ProgramFailed));
        SummaryOpening {
            caveats: Self::run_caveats(report),
            impact: lead + &totals.describe_impact(),
            tested: totals
                .tested_line(report.coverage.as_ref(), report.verdict == Verdict::Flagged),
        }
    }

    /// Returns the reasons why a run's result is unknown or incomplete, and its missed steps.
    pub fn run_caveats(report: &RunReport) -> Vec<String> {
        let mut caveats = run_caveats(report);
        caveats.extend(untested_rule(
            report.coverage.as_ref(),
            report.has_untested_rule(),
        ));
        caveats.extend(report.former_defaults.notice());
        caveats
    }

    /// Omits the outage lengths if `example` never ended, because they would only measure the rest
    /// of the run.
    pub fn of_sweep(report: &SweepReport, example: Option<&ExplainedOutage>) -> SummaryOpening {
        let harm = report.notable_runs.harm;
        let is_measured = harm.runs == report.verdicts.total();
        let never_ended = example.is_some_and(ExplainedOutage::is_without_recovery);
        let groups = latency::groups_of_sweep(report);
        let totals = ClientImpactMetrics {
            figures: RunOrSweepMetrics::of_sweep(report),
            ending: is_measured.then(|| FinalHarm::of_sweep(harm)),
            groups: if never_ended { &[] } else { &groups },
            findings: &report.findings,
            findings_of: &|cause| count_of_cause(&report.causes, cause).map(|tally| tally.findings),
            examples: &[],
            bounced_clients: None,
            has_real_clients: programs::options(&report.overrides).is_some(),
            traffic: &[],
            has_scenario: report.scenario != NO_SCENARIO,
            checks_off: &report.checks_off,
            real_servers: report.real_servers.as_ref(),
            is_complete: report.stopped.is_none(),
        };

        let runs = report.verdicts.total();
        let flagged = report.verdicts.flagged;
        let aimed_runs = report.aimed.as_ref().map_or(0, |aimed| aimed.runs);
        let all_runs = if aimed_runs > 0 {
            "ordinary seeds"
        } else {
            "runs"
        };
        let mut impact = match (runs, flagged) {
            (0, _) => "No seed was run.".to_owned(),
            (_, 0) if report.is_flagged() => {
                format!("In the ordinary seeds: {}", totals.describe_impact())
            }
            (_, 0) => format!("In {}: {}", count(runs, "run"), totals.describe_impact()),
            (_, _) => format!(
                "{} of {} {} flagged ({}). {}Over all {all_runs}: {}",
                grouped(flagged),
                count(runs, "run"),
                was_or_were(flagged),
                share(flagged, runs),
                totals.lead(worst_check(report)),
                totals.describe_impact()
            ),
        };
        let is_clean = report.verdicts.clean == runs && !report.is_flagged();
        if is_clean && let Some(limit) = detection_limit(runs) {
            impact += &format!(" {limit}");
        }
        if is_clean && aimed_runs > 0 {
            let aimed = count(aimed_runs, "further run");
            impact += &format!(" {aimed} aimed at rare coincidences found nothing.");
        }

        let mut tested = totals.tested_line(report.coverage.as_ref(), report.is_flagged());
        if let Some(tested) = &mut tested
            && aimed_runs > 0
        {
            *tested += " That includes the aimed runs.";
        }

        SummaryOpening {
            caveats: Self::sweep_caveats(report),
            impact,
            tested,
        }
    }

    /// Returns the reasons why a sweep's result is unknown or incomplete, and its missed steps.
    pub fn sweep_caveats(report: &SweepReport) -> Vec<String> {
        let runs = report.verdicts.total();
        let mut caveats = Vec::new();
        if count_of_cause(&report.causes, Cause::KnownProblem).is_some() {
            caveats.push(
                "The result is unknown, because the scenario has \"known_problems\".".to_owned(),
            );
        } else if count_of_cause(&report.causes, Cause::SkippedHook).is_some() {
            caveats.push("The result is unknown, because the runs skip a hook.".to_owned());
        } else if report.findings.contains_key(CheckId::NotSimulated.name()) {
            caveats.push("The result is unknown, and the figures do not apply: the runs depend on something that the model does not simulate. Use --server PATH.".to_owned());
        }

        if let Some(stop) = &report.stopped {
            let cause = count_of_cause(&report.causes, Cause::Stopped);
            let incomplete = cause.map_or(0, |cause| cause.runs);
            caveats.push(format!(
                "{} of {} {} incomplete: the shortest {}",
                grouped(incomplete),
                count(runs, "run"),
                was_or_were(incomplete),
                describe_stop(stop)
            ));
        }

        let is_unmet = report.hand_overs.is_some_and(|met| met.requests == 0);
        let is_rule_unused = report.stated_rule.is_some() && is_unmet;
        if let Some(mut untested) = untested_rule(report.coverage.as_ref(), is_rule_unused) {
            if report.aimed.is_some() {
                untested += &format!(" {}", AimedRuns::NOT_COVERED);
            }
            caveats.push(untested);
        }

        let open_questions = [
            (
                Cause::UnknownInput,
                "the scenario's \"unknowns\" may change the result",
            ),
            (
                Cause::MissingDefect,
                "the model lacks the defect that real servers have: use --server PATH",
            ),
            (Cause::SameBinary, "one binary could test no upgrade"),
            (
                Cause::Untouched,
                "no client used what the scenario affected",
            ),
            (
                Cause::NoCommands,
                "a client program did not read, write or subscribe",
            ),
            (
                Cause::IdenticalRequests,
                "identical requests may hide a duplicate write",
            ),
        ];
        for (cause, what) in open_questions {
            if let Some(tally) = count_of_cause(&report.causes, cause) {
                let affected = grouped(tally.runs);
                caveats.push(format!("In {affected} of {}, {what}.", count(runs, "run")));
            }
        }

        // A step that was never applied matters even if the scenario interrupts it on purpose.
        let steps = report
            .steps
            .iter()
            .filter(|step| step.failed > 0 || step.applied == 0);
        let steps = steps.sorted_by_key(|step| std::cmp::Reverse(step.failed));
        caveats.extend(steps.take(EXPLAINED_STEPS).map(step_count));
        caveats.extend(report.former_defaults.notice());
        caveats
    }
}

/// Returns the check with the worst harm among those that have flagged a run of the sweep.
pub fn worst_check(report: &SweepReport) -> Option<CheckId> {
    let found = report.findings.iter().filter(|(_, number)| **number > 0);
    let checks = found.filter_map(|(name, _)| CheckId::named(name));
    checks
        .filter(|check| !check.is_inconclusive())
        .min_by_key(|check| (check.description().harm, *check))
}

/// Names the parts of a stated rule that never ran. A stored report without coverage says only
/// whether the whole rule `is_unused`.
fn untested_rule(coverage: Option<&RunCoverage>, is_unused: bool) -> Option<String> {
    match coverage {
        Some(coverage) => coverage.describe_untested_rule(),
        None => is_unused.then(|| RunCoverage::UNTESTED_RULE.to_owned()),
    }
}

/// Says in how many seeds a step took effect, and why it did not in one of the others.
pub fn step_count(step: &StepSweepSummary) -> String {
    let example = step.example.as_ref();
    format!(
        "{} took effect in {} of {}.{}",
        step_name(step.index, &step.action),
        grouped(step.applied),
        count(step.runs, "seed"),
        example.map_or(String::new(), |example| format!(
            " Seed {}: {}",
            example.seed,
            Abbreviations::default().apply(&example.reason)
        ))
    )
}

/// The sentences for the harm that the counts of a report do not show.
#[derive(Default)]
struct FinalHarm {
    writes_at_risk: Option<String>,
    no_recovery: Option<String>,
    /// A long outage that has its own explanation below.
    long_outage: Option<String>,
    /// A shorter one, whose explanation may give way to that of a worse harm.
    short_outage: Option<String>,
}

impl FinalHarm {
    fn of_run(harm: &RunHarm, explanation: &RunExplanation) -> FinalHarm {
        let mut sentences = FinalHarm::default();
        if let Some(risk) = &harm.risk {
            let writes = count(harm.writes_at_risk, "acknowledged write");
            let verb = was_or_were(harm.writes_at_risk);
            sentences.writes_at_risk = Some(format!("{writes} {verb} left at risk: {risk}."));
        }

        if harm.has(Harm::NoRecovery) {
            let clients = count(harm.unrecovered_clients, "client");
            sentences.no_recovery = Some(format!("{clients} had not recovered by the end."));
        } else if let Some(longest) = outages::longest(Some(harm), explanation) {
            let bound = if longest.is_lower_bound {
                "at least "
            } else {
                ""
            };
            let length = short_span(longest.length_ns);
            let sentence = format!("The longest outage lasted {bound}{length}.");
            if harm.has(Harm::LongOutage) {
                sentences.long_outage = Some(sentence);
            } else if harm.worst.is_some() {
                sentences.short_outage = Some(sentence);
            }
        }
        sentences
    }

    fn of_sweep(harm: HarmTotals) -> FinalHarm {
        let mut sentences = FinalHarm::default();
        if harm.writes_at_risk > 0 {
            sentences.writes_at_risk = Some(format!(
                "{} ended before the roles had settled, with {} at risk.",
                count(harm.runs_at_risk, "run"),
                count(harm.writes_at_risk, "acknowledged write")
            ));
        }
        if harm.unrecovered_runs > 0 {
            let runs = count(harm.unrecovered_runs, "run");
            sentences.no_recovery = Some(format!(
                "Some clients had not recovered by the end of {runs}."
            ));
        }
        sentences
    }
}

/// Returns a sentence such as "2 reads returned stale data.", unless `number` is zero.
fn counted(number: u64, noun: &str, rest: &str) -> Option<String> {
    (number > 0).then(|| format!("{} {rest}.", count(number, noun)))
}

/// Like [`counted`], with "was" or "were" before `rest`.
fn passive(number: u64, noun: &str, rest: &str) -> Option<String> {
    counted(number, noun, &format!("{} {rest}", was_or_were(number)))
}

/// The results of a run or a sweep from which its impact is described.
struct ClientImpactMetrics<'a> {
    figures: RunOrSweepMetrics<'a>,
    /// `None` if an earlier release, which did not measure it, ran a seed.
    ending: Option<FinalHarm>,
    /// The groups whose outages are mentioned.
    groups: &'a [ClientGroupReport],
    findings: &'a BTreeMap<String, u64>,
    /// Returns the number of findings with a cause, or `None` if the report lacks that cause.
    findings_of: &'a dyn Fn(Cause) -> Option<u64>,
    /// The findings that a run's report has kept.
    examples: &'a [Finding],
    bounced_clients: Option<&'a [BouncedClient]>,
    has_real_clients: bool,
    has_scenario: bool,
    traffic: &'a [ClientTraffic],
    checks_off: &'a [CheckId],
    real_servers: Option<&'a RealServersReport>,
    is_complete: bool,
}

impl ClientImpactMetrics<'_> {
    /// Returns the sentence for the `main` finding and a space, unless the impact begins with a harm.
    /// Without it, a flagged run would open with good news.
    fn lead(&self, main: Option<CheckId>) -> String {
        let begins_with_harm = self.why_no_figures().is_none() && !self.describe_harms().is_empty();
        match main {
            Some(check) if !begins_with_harm => format!("{} ", check.description().summary),
            Some(_) | None => String::new(),
        }
    }

    fn tested_line(&self, record: Option<&RunCoverage>, is_flagged: bool) -> Option<String> {
        let is_simulated = self.count_findings(CheckId::NotSimulated) == 0;
        if !self.has_scenario || !is_simulated {
            return None;
        }
        coverage::tested_line(record?, is_flagged)
    }

    /// Says what the clients experienced: each harm, the worst first, and whether writes were lost.
    fn describe_impact(&self) -> String {
        if let Some(reason) = self.why_no_figures() {
            return reason;
        }

        let mut sentences = self.describe_harms();
        if sentences.is_empty() {
            // The wire does not show what a real library has told its caller.
            let served = if self.has_real_clients {
                "served"
            } else {
                "served without an error"
            };
            sentences.extend(passive(self.figures.commands.served, "command", served));
        }

        sentences.extend(self.traffic.iter().flat_map(traffic::describe));
        if !self.has_long_outage() {
            let explained = self
                .ending
                .as_ref()
                .and_then(|ending| ending.short_outage.clone());
            sentences.extend(self.describe_outage().or(explained));
        }
        sentences.extend(self.describe_safety().map(str::to_owned));
        sentences.join(" ")
    }

    /// Returns the sentences that take the place of the clients' figures, if those say nothing.
    fn why_no_figures(&self) -> Option<String> {
        // A program without a scenario starts its own servers, and its exit code is the verdict.
        if !self.has_scenario {
            return Some("Only the program's exit code was judged.".to_owned());
        }
        if self.figures.clients.total == 0 {
            return Some(
                "The scenario has no clients, so only the servers were checked.".to_owned(),
            );
        }
        if self.figures.commands.issued == 0 {
            let traffic = self.traffic.iter().flat_map(traffic::describe);
            let idle = std::iter::once("The clients issued no commands.".to_owned());
            return Some(idle.chain(traffic).join(" "));
        }

        let is_unjudged = self.count_findings(CheckId::NotSimulated) > 0
            && self.findings.keys().all(|name| is_inconclusive(name));
        is_unjudged.then(|| "The effect on the clients was not judged.".to_owned())
    }

    fn count_findings(&self, check: CheckId) -> u64 {
        self.findings.get(check.name()).copied().unwrap_or(0)
    }

    fn has_long_outage(&self) -> bool {
        self.longest_outages().into_iter().max() > Some(RunHarm::LONG_OUTAGE.0)
    }

    /// Returns a sentence for each harm to the clients, the worst first.
    fn describe_harms(&self) -> Vec<String> {
        let commands = self.figures.commands;
        let writes = self.figures.writes;
        let found = |check: CheckId| self.count_findings(check);

        // In an incomplete run, open commands have merely been cut off.
        let unfinished = if self.is_complete {
            commands.unfinished
        } else {
            0
        };
        let failed = format!(
            "failed ({}){}",
            counts(&self.figures.errors),
            self.describe_failing_period()
        );
        let lost_pops = (self.findings_of)(Cause::LostPop).unwrap_or(0);
        let ending = self.ending.as_ref();
        let long_outage = if self.has_long_outage() {
            self.describe_outage()
        } else {
            ending.and_then(|ending| ending.long_outage.clone())
        };

        let sentences = [
            passive(writes.lost, "acknowledged write command", "lost"),
            self.describe_waits(),
            ending.and_then(|ending| ending.writes_at_risk.clone()),
            ending.and_then(|ending| ending.no_recovery.clone()),
            passive(writes.duplicated, "write", "executed twice"),
            counted(
                lost_pops,
                "pop",
                "removed an element that its client never got",
            ),
            counted(
                // Lost pops are findings of this check too, and have their own sentence.
                found(CheckId::LostMessage) - lost_pops,
                "subscription",
                "missed messages",
            ),
            counted(found(CheckId::StaleRead), "read", "returned stale data"),
            passive(found(CheckId::Linearizability), "key", "not linearizable"),
            counted(commands.failed, "command", &failed),
            counted(unfinished, "command", "never finished"),
            long_outage,
            self.describe_bounces(),
        ];
        sentences.into_iter().flatten().collect()
    }

    /// Says from when until when commands failed, if that is long. Their clients can be served in
    /// between, so no outage need show it.
    fn describe_failing_period(&self) -> String {
        let errors = self.examples.iter();
        let errors = errors.filter(|finding| finding.check == CheckId::ErrorSurfaced);
        // A single error has a time, but no period.
        let periods = errors.map(|finding| {
            let at = Time(finding.at_ns);
            let period = finding.data.as_ref().and_then(|data| data.period);
            period.unwrap_or((at, at))
        });

        match periods.reduce(|one, other| (one.0.min(other.0), one.1.max(other.1))) {
            Some((since, until)) if until.since(since) > Duration::secs(1) => format!(
                " between {} and {}",
                short_time(since.nanos()),
                short_time(until.nanos())
            ),
            Some(_) | None => String::new(),
        }
    }

    /// Says that no write was lost, or why that is not known.
    fn describe_safety(&self) -> Option<&'static str> {
        let is_unjudged = |real: &RealServersReport| real.not_judged.contains(&CheckId::LostWrite);

        if self.checks_off.contains(&CheckId::LostWrite) {
            Some("The check for lost writes is off.")
        } else if self.real_servers.is_some_and(is_unjudged) {
            Some("Lost writes cannot be judged.")
        } else if (self.findings_of)(Cause::UnknownInput).is_some() {
            // Unknowns are parts of the deployment that are not simulated, and may do harm.
            Some("The deployment itself may behave differently, and may lose writes.")
        } else if self.figures.writes.lost > 0 || !self.is_complete {
            None
        } else if let Some(ending) = &self.ending {
            ending.writes_at_risk.is_none().then_some("No writes lost.")
        } else {
            Some("No write was gone at the end, but the result does not show if any was at risk.")
        }
    }

    fn describe_waits(&self) -> Option<String> {
        let confirmed = (self.findings_of)(Cause::ConfirmedByWait).unwrap_or(0);
        let unconfirmed = (self.findings_of)(Cause::UnconfirmedByWait).unwrap_or(0);
        let lost = self.figures.writes.lost;
        let others = lost.saturating_sub(confirmed + unconfirmed);
        (confirmed + unconfirmed > 0).then(|| {
            let [confirmed, unconfirmed, others] = [confirmed, unconfirmed, others].map(grouped);
            format!("WAIT had confirmed {confirmed} of them, failed for {unconfirmed} and was not sent for {others}.")
        })
    }

    fn describe_bounces(&self) -> Option<String> {
        let ClientCounts { flagged, total } = *self.figures.clients;
        if flagged == 0 {
            return None;
        }

        // The findings are only a sample, so only the whole list gives a period that covers all.
        let period = match self.bounced_clients.and_then(bounces::period_ns) {
            None | Some(0) => String::new(),
            Some(nanos) => format!(" within {}", short_span(nanos)),
        };
        let subject = format!(
            "{} of {} {}",
            grouped(flagged),
            count(total, "client"),
            was_or_were(flagged)
        );

        let most = match (self.findings_of)(Cause::Forwarded) {
            Some(_) => count(self.figures.bounces.max, "bounce"),
            None => count(self.figures.hops.max_chain, "redirect"),
        };
        Some(format!(
            "{subject} bounced{}{period} (up to {most} for one command).",
            self.describe_bouncing_nodes().unwrap_or_default(),
        ))
    }

    /// Names the nodes of the longest loop, unless another command was bounced elsewhere.
    fn describe_bouncing_nodes(&self) -> Option<String> {
        let chains = self.examples.iter().map(|finding| &finding.chain);

        // A client also returns to a node by retrying, as after a redirect to a dead one.
        let is_mutual = |finding: &&Finding| {
            use Cause::{HandOver, MutualReplicas, OwnersDisagree, SlotMigration};
            let causes = [HandOver, MutualReplicas, OwnersDisagree, SlotMigration];
            causes.iter().any(|cause| finding.cause == cause.name())
        };
        let mutual = self.examples.iter().filter(is_mutual);
        let loops = mutual
            .map(|finding| &finding.chain)
            .filter(|chain| chain.iter().any(|hop| hop.what.bounce));
        let longest = loops.max_by_key(|chain| chain.len())?;
        let nodes: Vec<&str> = longest.iter().map(|hop| &*hop.what.node).unique().collect();
        let covers_all = chains.flatten().all(|hop| nodes.contains(&&*hop.what.node));

        let (last, others) = nodes.split_last()?;
        if others.is_empty() || !covers_all {
            return None;
        }
        let others = others.iter().copied().map(QuotedName).join(", ");
        Some(format!(" between {others} and {}", QuotedName(last)))
    }

    /// Returns the longest outages of writes and of reads.
    fn longest_outages(&self) -> [u64; 2] {
        let longest =
            |of: fn(&ClientGroupReport) -> u64| self.groups.iter().map(of).max().unwrap_or(0);
        [
            longest(|group| group.writes.longest_outage_ns),
            longest(|group| group.reads.longest_outage_ns),
        ]
    }

    fn describe_outage(&self) -> Option<String> {
        let [writes, reads] = self.longest_outages();
        let write_span = short_span(writes);
        let read_span = short_span(reads);
        match (writes, reads) {
            (0, 0) => None,
            (_, 0) => Some(format!("Writes were unavailable for up to {write_span}.")),
            (0, _) => Some(format!("Reads were unavailable for up to {read_span}.")),
            (_, _) => Some(format!(
                "Writes were unavailable for up to {write_span}, reads for up to {read_span}."
            )),
        }
    }
}
