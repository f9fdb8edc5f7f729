//! The conclusions that follow from a single run.

use rebound_diagnosis::state::service::REACTION_TIME;
use rebound_diagnosis::words::{count, short_span};
use rebound_engine::{Duration, Time};
use rebound_scenario::results::{Cause, CheckId, Finding, Owner, StepOutcome};
use rebound_scenario::scenario::programs::requests::RequestRisk;
use rebound_scenario::scenario::truncate;

use super::TrialRemark;
use super::TrialResult::{Failed, Harm, Inconclusive};
use crate::figures::OutageLength;
use crate::observation::{TrialRun, last_contact};
use crate::rhythm::RequestLog;

impl TrialRun {
    pub(super) fn is_subscribed_at_dead_host(&self) -> bool {
        let node = RequestLog::of(&self.plan).subscribed_at();
        node.is_some_and(|it| self.dead_hosts.contains(&it))
    }

    pub(super) fn is_undisturbed(&self) -> bool {
        !self.has_fault && self.promoted_at.is_none() && self.outages.is_empty()
    }

    /// Returns the earliest finding of a check.
    pub fn finding(&self, check: CheckId) -> Option<&Finding> {
        self.report
            .findings
            .iter()
            .filter(|it| it.check == check)
            .min_by_key(|it| it.at_ns)
    }

    pub(super) fn describe_outage(&self) -> String {
        let longest = self.outages.iter().max_by_key(|it| it.length_ns());
        String::from_iter(longest.and_then(|outage| {
            let (phase, nanos, _) = outage.totals().into_iter().max_by_key(|it| it.1)?;
            let [whole, part] = [outage.length_ns(), nanos].map(short_span);
            Some(format!(
                "{} was not served for {whole}. For {part}, {}.",
                outage.client, phase.why
            ))
        }))
    }

    pub(crate) fn has_no_primary(&self) -> bool {
        self.outages.iter().any(|it| !it.ended)
            && (self.report.findings.iter())
                .any(|it| (it.check, it.owner()) == (CheckId::NoPrimary, Owner::Servers))
    }

    pub(super) fn ends_with_two_primaries(&self) -> bool {
        let mut all = self
            .report
            .findings
            .iter()
            .filter_map(|it| it.data.as_ref());
        all.any(|it| {
            matches!(it.cause, Cause::SeveralWritten | Cause::OneWritten)
                && it
                    .period
                    .is_some_and(|(_, until)| until.0 >= self.report.virtual_ns)
        })
    }

    /// Returns whether the program failed at its work, and not in a check after it.
    pub(super) fn fails_during_load(&self) -> bool {
        let exit = self.finding(CheckId::ProgramFailed);
        exit.is_some_and(|it| Time(it.at_ns) + REACTION_TIME < self.plan.limits.load_until)
    }

    /// Returns whether the program failed before it was served again. One that dies of its first
    /// error has no outage, but has left before the servers recovered.
    pub fn exits_during_outage(&self) -> bool {
        // An outage that ended before the fault shows no recovery from it.
        let began_at = self.began_at();
        let has_no_outage = self.outages.iter().all(|it| it.until_ns < began_at.0);
        self.fails_during_load()
            && (self.outages.iter().any(|it| !it.ended)
                || has_no_outage
                    && self.plan.visit.is_some()
                    && last_contact(&self.plan)
                        < self
                            .promoted_at
                            .or(self.restarted_at)
                            .unwrap_or(began_at + REACTION_TIME))
    }

    /// A program can notice a loss only if it is served again, by a node that lacks the write.
    pub(super) fn lost_writes_before_exit(&self) -> bool {
        let replaced_at = self.promoted_at.into_iter().chain(self.restarted_at).min();
        let findings = self
            .finding(CheckId::LostWrite)
            .zip(self.finding(CheckId::ProgramFailed));
        self.outages.iter().all(|it| it.ended)
            && findings.zip(replaced_at).is_some_and(|((loss, exit), at)| {
                [Owner::Scenario, Owner::Servers].contains(&loss.owner())
                    && loss.at_ns.max(at.0) < exit.at_ns
            })
    }

    /// Returns whether a finding is about a script that recognized its repetition, but still wrote.
    fn is_unjudged_repetition(&self, finding: &Finding) -> bool {
        let data = finding
            .data
            .as_ref()
            .filter(|it| it.cause == Cause::NoEffect);
        data.zip(self.plan.visit.as_ref())
            .and_then(|(it, clients)| clients.command_request(it.client?, it.command?.0))
            .is_some_and(|it| matches!(it.risk, RequestRisk::Accumulates | RequestRisk::Consumes))
    }

    pub(super) fn judge_finding(
        &self,
        finding: &Finding,
        is_missed: bool,
        has_passed: bool,
    ) -> Option<TrialRemark> {
        use CheckId::{
            BudgetExceeded, LostMessage, LostWrite, NotSimulated, ProgramFailed, ServerCrash,
            StuckClient,
        };
        let (check, owner) = (finding.check, finding.owner());
        let result = match owner {
            Owner::Client => Failed,
            // The program did not stay, so these say only that the run was short.
            Owner::Unknown if has_passed && matches!(check, StuckClient | BudgetExceeded) => {
                return None;
            }
            // The reason for the miss explains these, but nothing explains a loss away.
            Owner::Unknown if is_missed && !matches!(check, NotSimulated | LostWrite) => {
                return None;
            }
            Owner::Unknown => Inconclusive,
            // The clients met another failover than the one in the table.
            Owner::Servers if check == ServerCrash => Inconclusive,
            Owner::Servers => Harm,
            Owner::Scenario if self.is_unjudged_repetition(finding) => Harm,
            Owner::Scenario
                if matches!(
                    check,
                    LostWrite | LostMessage | CheckId::StaleRead | CheckId::Linearizability
                ) =>
            {
                Harm
            }
            // Errors and waits during the fault are its outage, which the figures measure.
            Owner::Scenario => return None,
        };
        let total = self
            .report
            .findings_total
            .get(check.name())
            .copied()
            .unwrap_or(1);
        let summary = if check == ProgramFailed {
            let message = self
                .executions()
                .filter_map(|it| it.last_message.as_ref())
                .next_back();
            Some(message.map_or("the program fails".to_owned(), |it| {
                format!("the program fails: {}", truncate(it, 60))
            }))
        } else if self.is_unjudged_repetition(finding) {
            Some("a repeated script's writes were not judged".to_owned())
        } else if check == LostMessage {
            Some(format!("loses {}", count(total, "message")))
        } else {
            (owner != Owner::Scenario || check != LostWrite)
                .then(|| format!("{}: {}", owner.name(), check.name()))
        };
        Some(TrialRemark {
            summary,
            finding: Some(finding.clone()),
            request: self.request_of(finding),
            ..TrialRemark::new(result, check.name(), &*finding.why)
        })
    }

    /// `stuck-client` counts only from the end of the faults, so it misses a client that hangs while
    /// another node could serve it. A client that waits for the end of a prolonged fault is one.
    pub(super) fn slow_recovery(
        &self,
        length: OutageLength,
        think_time: Duration,
    ) -> Option<TrialRemark> {
        let outage = self
            .outages
            .iter()
            .max_by_key(|it| it.owned_ns(Owner::Client))?;
        let (delay, config) = (
            outage.owned_ns(Owner::Client),
            &self.plan.checks.stuck_client,
        );
        let lasted = if length.ends_with_fault() {
            length.to_string()
        } else {
            format!("for {}", short_span(outage.length_ns()))
        };
        let why = format!(
            "{} was not served {lasted}, although the servers had recovered: a correct client would \
             have been served for {} of that time.",
            outage.client,
            short_span(delay)
        );
        (config.enabled && delay > (config.within + think_time).0).then(|| TrialRemark {
            summary: Some("client: stuck-client".to_owned()),
            ..TrialRemark::new(Failed, CheckId::StuckClient.name(), why)
        })
    }

    /// Returns whether the client would be stuck only if the time of unknown owner were its own.
    pub(super) fn may_recover_slowly(&self, think_time: Duration) -> bool {
        let config = &self.plan.checks.stuck_client;
        let is_long = |nanos| nanos > (config.within + think_time).0;
        let mut parts = self
            .outages
            .iter()
            .map(|it| [Owner::Client, Owner::Unknown].map(|owner| it.owned_ns(owner)));
        config.enabled && parts.any(|[own, unknown]| !is_long(own) && is_long(own + unknown))
    }

    /// Returns the reason why the failover did not meet the clients, with the remedy.
    pub(super) fn why_missed(&self) -> Option<String> {
        let report = &self.report;
        let step = report.steps.iter().find(|step| step.failed());
        Some(if let Some(stop) = &report.stopped {
            format!("the run stopped early: raise {}", stop.setting)
        } else if self.count(Cause::Untouched) > 0 {
            "no request met the failover: keep the program busy on that shard for REBOUND_SECONDS"
                .to_owned()
        } else if let Some(step) = step {
            let awaits_request = step.index == 0 && self.plan.request_triggers().next().is_some();
            if awaits_request && step.outcome == StepOutcome::NeverTriggered {
                "the request did not occur again: let the program repeat its work".to_owned()
            } else {
                let reason = step
                    .reason
                    .as_ref()
                    .map_or(String::new(), |it| format!(" ({it})"));
                format!("the step \"{}\" did not take effect{reason}", step.action)
            }
        } else {
            self.finding(CheckId::BudgetExceeded)?;
            "the run ended before the failover did: keep the program busy for REBOUND_SECONDS"
                .to_owned()
        })
    }
}
