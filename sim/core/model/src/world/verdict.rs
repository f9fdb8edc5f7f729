//! Finishes the checks and the metrics of a run that has stopped, and builds its report.

use std::collections::BTreeMap;

use rebound_client::ClientId;
use rebound_engine::Time;
use rebound_net::HostId;
use rebound_scenario::results::{
    CallCounts, Cause, CheckId, ClientCounts, ClientGroupTally, Finding, FindingCauseAndSubjects,
    FindingIdentity, MODEL, ResyncCounts, RunReport, StepReport, Verdict, WriteCounts,
};
use rebound_scenario::scenario::external_clients::RecordedClients;
use rebound_scenario::scenario::{Plan, replay_command};
use rebound_server::valkey::Behaviour;

use super::recorder::TraceRecorder;
use super::unused_slots;
use crate::check::observed::{ObservedRun, RunConclusion, waited_until};
use crate::check::{NodeAtEnd, RawFinding, RunEnd, UnfinishedCommand};
use crate::real::RealServersReport;

const INSTALL_SERVER: &str = "`conda install -c conda-forge valkey-server` or `apt install \
    valkey-server` installs one, which `rebound test` then finds in PATH.";

impl TraceRecorder {
    /// Lets the metrics and the checks judge the final state.
    pub(super) fn end(
        &mut self,
        plan: &Plan,
        version: &Behaviour,
        conclusion: &mut RunConclusion,
        nodes: Vec<NodeAtEnd<'_>>,
    ) {
        let at = conclusion.at;
        let healed_at = plan.limits.heal_at;
        // The recording of the real clients, if the run has any.
        let visit = plan.visit.as_deref();

        for (id, open) in (0..).map(ClientId).zip(&conclusion.open_commands) {
            self.coverage.count_unfinished(id, open);
            self.metrics.count_unfinished(id, at, open.iter().copied());
            self.metrics.end_outages(id, at, self.checks.service());
        }
        let mut unfinished = std::mem::take(&mut conclusion.unfinished);
        if let Some(visit) = visit {
            unfinished.extend(self.finish_external(plan, visit));
        }

        let exhausted = conclusion.exhausted.as_ref().map(|(_, what)| &**what);
        let cut_short = exhausted.or_else(|| visit?.cut_short());
        if cut_short.is_some() {
            // A command is then stuck only if it has already waited too long.
            let within = plan.checks.stuck_client.within;
            unfinished.retain(|command| at.since(command.issued_at.max(healed_at)) > within);
        }

        for hops in self.checks.open_chains() {
            self.counters.count_chain(hops);
        }
        self.checks.set_harmful_outages(self.harmful_outages());
        self.checks.end(&RunEnd {
            at,
            healed_at,
            nodes,
            unfinished,
        });

        self.report_model_limits(plan, version);
        if let Some(reason) = cut_short {
            let mut why = format!("The run was stopped: {reason}.");
            if let Some((budget, _)) = &conclusion.exhausted {
                why += &budget.busiest_request_suffix();
            }
            let found = RawFinding::of_nodes(Cause::Stopped, at, why);
            self.checks.findings.add(found.cause, || found);
        }
        if self.verdict(&conclusion.steps) == Verdict::Clean {
            self.report_untested(plan, version);
        }
    }

    /// Keeps a run from being clean if it could not have shown what its scenario is about.
    fn report_untested(&mut self, plan: &Plan, version: &Behaviour) {
        if let Some(why) = unused_slots::describe(plan) {
            self.report_doubt(Cause::Untouched, why);
        } else if let Some(why) = plan.describe_missing_defect(version) {
            self.report_doubt(Cause::MissingDefect, why);
        } else if plan.lacks_binary(version) {
            let why = "No upgrade was tested, because each process kept its binary. Give --server \
                       once for each version.";
            self.report_doubt(Cause::SameBinary, why.to_owned());
        }
    }

    /// Reports the inputs that the run could not reproduce. Some replace its other findings.
    fn report_model_limits(&mut self, plan: &Plan, version: &Behaviour) {
        let visit = plan.visit.as_deref();
        let options = plan.server_options();
        if let Some(problems) = plan.describe_known_problems() {
            self.checks.replace_findings(Cause::KnownProblem, problems);
        } else if let Some(why) = self.checks.findings.missing_file.take() {
            self.checks.replace_findings(Cause::MissingFile, why);
        } else if version.binaries().is_none()
            && let Some(setting) = plan.unsimulated_setting()
        {
            let why = format!(
                "{setting}, which the model does not simulate. Run the scenario with {options}."
            );
            self.checks.replace_findings(Cause::UnsimulatedSetting, why);
        } else if let Some(why) = why_rule_is_ignored(plan, version) {
            self.checks
                .replace_findings(Cause::UnsimulatedSetting, why.to_owned());
        } else if let Some(commands) = visit.and_then(RecordedClients::unmodelled_commands) {
            let why = format!(
                "The clients sent {commands}, which the model does not simulate. Run the scenario \
                 with {options}. {INSTALL_SERVER}"
            );
            self.checks.replace_findings(Cause::UnsimulatedCommand, why);
        }

        if let Some((skips_hook, why)) = plan.describe_unknowns(version) {
            if skips_hook && plan.describe_known_problems().is_none() {
                // The hook's finding normally replaces this one. If `not-simulated` is off, this
                // one remains, and keeps the run from being clean.
                if let Some(others) = plan.describe_unknowns_except_hooks(version) {
                    self.report_doubt(Cause::UnknownInput, others);
                }
                self.checks.replace_findings(Cause::SkippedHook, why);
            } else {
                self.report_doubt(Cause::UnknownInput, why);
            }
        }
    }

    fn report_doubt(&mut self, cause: Cause, why: String) {
        let found = RawFinding::of_nodes(cause, Time::ZERO, why);
        self.checks.findings.add(found.cause, || found);
    }

    /// Closes the metrics of external clients. A real program may exit at any time, so this returns
    /// only the commands that had waited too long by then.
    fn finish_external(
        &mut self,
        plan: &Plan,
        visit: &dyn RecordedClients,
    ) -> Vec<UnfinishedCommand> {
        let mut stuck = Vec::new();
        for stall in visit.stalls() {
            self.metrics.add_stall(stall);
        }

        let external = (plan.modelled_clients()..).map(ClientId);
        for (id, departure) in external.zip(visit.departures()) {
            self.coverage.count_unfinished(id, &departure.unfinished);
            let metrics = &mut self.metrics;
            let mut oldest: Option<&_> = None;
            for pending in &departure.unfinished {
                let until = waited_until(plan, id, pending.command, departure.at);
                if let Some(since) = metrics.settle_external_command(id, departure.at, pending)
                    && until.since(since.max(plan.limits.heal_at)) > plan.checks.stuck_client.within
                {
                    oldest.get_or_insert(pending);
                }
            }

            metrics.count_unfinished(id, departure.at, departure.unfinished.iter().copied());
            if let Some(observed) = ObservedRun::of(plan) {
                metrics.replace_outages(id, &observed.outages);
            }
            metrics.end_outages(id, departure.at, self.checks.service());

            // A request may stay unanswered long after its caller has got a timeout.
            let reports_calls =
                ObservedRun::of(plan).is_some_and(|run| run.commands.reports_calls(id));
            if let Some(pending) = oldest
                && (!reports_calls || pending.kind.is_blocking_pop())
            {
                stuck.push(UnfinishedCommand {
                    command: (id, pending.command, pending.kind),
                    issued_at: pending.issued_at,
                    waits: Some(pending.waits),
                    reason: pending.reason(departure.at, &plan.addresses),
                });
            }
        }
        stuck
    }

    /// Builds the report of a run that has [ended](Self::end). It has no harm yet, and its
    /// findings are not ranked.
    pub(super) fn report(
        &mut self,
        plan: &Plan,
        version: &Behaviour,
        seed: u64,
        conclusion: RunConclusion,
    ) -> RunReport {
        let by_check = |count: &dyn Fn(CheckId) -> u64| -> BTreeMap<String, u64> {
            CheckId::ALL
                .iter()
                .map(|check| (check, count(*check)))
                .filter(|(_, count)| *count > 0)
                .map(|(check, count)| (check.name().to_owned(), count))
                .collect()
        };
        let findings_total = by_check(&|check| self.checks.total(check));
        let findings_clients = by_check(&|check| self.checks.findings.affected_client_count(check));

        let steps = conclusion.steps;
        let verdict = self.verdict(&steps);
        let coverage = self
            .coverage
            .report(plan, version, &steps, self.counters.hops.total);
        let causes = self.checks.findings.counts_by_cause();

        let found = self.checks.take_findings();
        let findings: Vec<Finding> = found
            .into_iter()
            .map(|found| format_finding(plan, version, seed, found))
            .collect();

        let mut commands = self.counters.commands.clone();
        commands.unfinished = self.counters.open_commands();
        let groups = self.metrics.groups();

        let mut real_servers = RealServersReport::of(version, plan);
        if let Some(servers) = &mut real_servers {
            for node in self.checks.inspected_states() {
                servers.failed_commands.extend(node.failed_commands.clone());
            }
            for site in FindingIdentity::crash_sites(&findings) {
                let crash = servers.crashes.entry(site).or_default();
                crash.runs = 1;
                crash.first_seed = seed.to_string();
            }
        }

        let traffic = ObservedRun::of(plan).map_or(&[][..], |observed| &observed.traffic);
        let lost_messages = &self.checks.findings.lost_messages;

        let mut report = RunReport {
            schema: RunReport::SCHEMA.to_owned(),
            scenario: plan.name.clone(),
            scenario_hash: format!("{:032x}", plan.hash),
            version: version.name.to_owned(),
            not_compared: plan.not_compared(version),
            former_defaults: plan.former_defaults(&[version]),
            stated_rule: plan.stated_rule().map(ToString::to_string),
            real_servers,
            model: MODEL.to_owned(),
            seed: seed.to_string(),
            unmet_choices: conclusion.unmet_choices,
            verdict,
            steps,
            stopped: conclusion.exhausted.map(|(budget, _)| budget),
            checks_off: plan.checks.turned_off(),
            trace_hash: format!("{:032x}", conclusion.trace_hash),
            events: conclusion.events,
            requests: Some(self.counters.requests).filter(|requests| *requests > conclusion.events),
            virtual_ns: conclusion.at.nanos(),
            clients: ClientCounts {
                total: plan.clients().into(),
                flagged: self.checks.flagged_clients(),
            },
            writes: WriteCounts {
                lost: self.checks.total(CheckId::LostWrite),
                duplicated: self.counters.repeated_writes,
            },
            hops: self.counters.hops.clone(),
            bounces: self.checks.bounces(),
            hand_overs: self.coverage.hand_over_counts(),
            errors: ClientGroupTally::errors_of(groups),
            groups: groups.iter().map(ClientGroupTally::report).collect(),
            resyncs: resyncs_by_name(plan, version, &self.counters.resyncs),
            connections_opened: self.counters.connections,
            commands,
            findings,
            findings_total,
            findings_clients,
            causes,
            programs: plan.program_reports(),
            traffic: traffic.to_vec(),
            calls: CallCounts::total(traffic),
            lost_messages: lost_messages
                .iter()
                .map(|(at, count)| (*at, *count))
                .collect(),
            bounced_clients: None,
            harm: None,
            coverage: Some(coverage),
        };
        if verdict == Verdict::Clean && report.has_untested_rule() {
            report.verdict = Verdict::Inconclusive;
        }
        report
    }

    /// Returns the verdict. A finding flags the run even if a step failed or a check is undecided.
    fn verdict(&self, steps: &[StepReport]) -> Verdict {
        let fired = || {
            CheckId::ALL
                .iter()
                .filter(|check| self.checks.total(**check) > 0)
        };
        if fired().any(|check| !check.is_inconclusive()) {
            Verdict::Flagged
        } else if fired().any(|check| check.is_inconclusive())
            || steps.iter().any(StepReport::failed)
        {
            Verdict::Inconclusive
        } else {
            Verdict::Clean
        }
    }
}

/// Returns the reason why a run does not follow its scenario's stated rule, if it does not.
fn why_rule_is_ignored(plan: &Plan, version: &Behaviour) -> Option<&'static str> {
    let rule = plan.stated_rule()?;
    if version.binaries().is_some() {
        Some("The scenario states a rule, which no real server has. Run it on the model.")
    } else if plan.visit.is_some() && rule.forwards() {
        Some(
            "The stated rule forwards commands, which the model does not simulate for real \
             clients. Use a modelled library.",
        )
    } else {
        None
    }
}

/// Rekeys the resync counts by node name.
fn resyncs_by_name(
    plan: &Plan,
    version: &Behaviour,
    by_host: &BTreeMap<HostId, ResyncCounts>,
) -> BTreeMap<String, ResyncCounts> {
    let named = by_host.iter().filter_map(|(host, resyncs)| {
        let node = plan.node_at(*host)?;
        let mut resyncs = resyncs.clone();
        // A scenario starts with its replicas in sync. The model still connects them at time zero.
        if version.binaries().is_none() && plan.nodes[usize::from(node.0)].replica_of.is_some() {
            resyncs.partial = resyncs.partial.saturating_sub(1);
        }
        Some((plan.node_name(node).to_owned(), resyncs))
    });
    named.collect()
}

/// Formats a finding for the report.
fn format_finding(plan: &Plan, version: &Behaviour, seed: u64, found: RawFinding) -> Finding {
    let data = FindingCauseAndSubjects {
        cause: found.cause,
        node: found.node,
        client: found.command.map(|(client, _, _)| client).or(found.client),
        command: found.command.map(|(_, number, kind)| (number, kind)),
        period: Some(found.period).filter(|(since, until)| since < until),
        details: found.details,
        fate: found.fate,
        harm: None,
    };

    let client = data.client.map(|client| plan.client_name(client));
    let client_option = client
        .as_ref()
        .map(|name| format!(" --client {name}"))
        .unwrap_or_default();

    // A stall is an outage without an open command. Its `command` only stands for the client, so
    // that command's key is not named.
    let is_stall = matches!(found.cause, Cause::NeverResumed | Cause::NoConnection);
    let mut why = found.why;
    if !is_stall
        && let Some((client, number, _)) = found.command
        && let Some(clients) = &plan.visit
        && let Some(key) = clients.command_key(client, number)
    {
        why += &format!(" Its key is \"{key}\".");
    }

    Finding {
        check: found.cause.check(),
        cause: found.cause.name().to_owned(),
        at_ns: found.at.nanos(),
        node: data.node.map(|node| plan.node_name(node).to_owned()),
        command: found.command.map(|(client, number, kind)| {
            let name = plan
                .visit
                .as_ref()
                .and_then(|clients| clients.command_name(client, number));
            format!(
                "{} #{number}",
                name.unwrap_or(kind.name()).to_ascii_uppercase()
            )
        }),
        chain: found.chain,
        why,
        replay: replay_command(plan, version, seed) + &client_option,
        client,
        owner: Some(found.owner),
        data: Some(data),
    }
}
