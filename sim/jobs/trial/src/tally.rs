//! The counts of a run or of a period in it, and the one way in which they become figures.

use rebound_diagnosis::events::ClientOutage;
use rebound_diagnosis::report::ExplainedOutage;
use rebound_engine::{Duration, Time};
use rebound_scenario::results::{
    Cause, CheckId, JudgedExtent, Owner, ReadOrWrite, RunHarm, RunReport,
};
use rebound_scenario::scenario::Plan;

use crate::figures::{FailoverFigures, OutageLength};
use crate::observation::is_probe;

/// A lost write is old if it preceded the failover by this much. No replication lag or `fsync`
/// interval explains that.
const OLD_DATA: Duration = Duration::secs(3);

/// A period in which one client was not served.
#[derive(Clone, Debug)]
pub struct MeasuredOutage {
    /// The client, after the affected kind of request if it had others served.
    pub client: String,
    pub of_writes: bool,
    pub of_probe: bool,
    pub has_ended: bool,
    /// The time for which the run shows it.
    pub observed_ns: u64,
    /// The time for which it would last in a deployment, as far as that is known.
    pub length: OutageLength,
    /// The part in which a correct client would have been served.
    pub client_ns: u64,
    /// The part whose owner is unknown.
    pub unexplained_ns: u64,
    /// The nanoseconds of its longest obstacle, and the clause that describes that.
    pub main_obstacle: Option<(u64, String)>,
}

impl MeasuredOutage {
    pub(crate) fn new(outage: &ExplainedOutage, length: OutageLength) -> MeasuredOutage {
        let obstacles = outage.totals().into_iter();
        let longest = obstacles.max_by_key(|(_, nanos, _)| *nanos);

        MeasuredOutage {
            client: match &outage.request {
                Some(request) => format!("{request} of {}", outage.client),
                None => outage.client.clone(),
            },
            of_writes: outage.of_writes,
            of_probe: is_probe(&outage.group),
            has_ended: outage.ended,
            observed_ns: outage.length_ns(),
            length,
            client_ns: outage.owned_ns(Owner::Client),
            unexplained_ns: outage.owned_ns(Owner::Unknown),
            main_obstacle: longest.map(|(phase, nanos, _)| (nanos, phase.why.clone())),
        }
    }

    /// Measures an outage without its diagnosis, which would take a second run.
    pub(crate) fn unexplained(outage: &ClientOutage, plan: &Plan) -> MeasuredOutage {
        let observed_ns = outage.until.since(outage.since).0;
        let (group, _) = plan.group_of(outage.client.0);

        MeasuredOutage {
            client: plan.client_name(outage.client),
            of_writes: outage.kind == ReadOrWrite::Write,
            of_probe: is_probe(&plan.groups[group].name),
            has_ended: outage.has_ended,
            observed_ns,
            length: OutageLength::observed(observed_ns, outage.has_ended),
            client_ns: 0,
            unexplained_ns: observed_ns,
            main_obstacle: None,
        }
    }
}

/// A number of events, of which some may have gone unseen.
#[derive(Copy, Clone)]
pub(crate) struct ObservedCount {
    pub seen: u64,
    pub is_exact: bool,
}

impl ObservedCount {
    /// Counts the resends that had an effect. `count` returns the number of findings with a cause.
    pub(crate) fn of_duplicates(report: &RunReport, count: impl Fn(Cause) -> u64) -> ObservedCount {
        let undecided = count(Cause::IdenticalRequests) + count(Cause::UnseenEffect);
        let is_unchecked =
            report.writes.duplicated > 0 && report.checks_off.contains(&CheckId::DuplicateWrite);

        ObservedCount {
            seen: count(Cause::EffectAgain) + count(Cause::MisleadingReply),
            is_exact: !is_unchecked && undecided == 0,
        }
    }

    /// Events that were seen did happen, but zero is a claim that needs an exact count.
    fn figure(self) -> Option<u64> {
        (self.seen > 0 || self.is_exact).then_some(self.seen)
    }
}

/// The harm that was counted for one failover.
pub(crate) struct HarmTally {
    /// The record of the run, or of the failover's period in it.
    pub harm: RunHarm,
    pub began_at: Time,
    /// False if the clients saw only a part of the failover, and so only a part of its outage.
    pub is_complete: bool,
    pub outages: Vec<MeasuredOutage>,
    /// The lost writes of all clients, including the probes.
    pub lost_writes: ObservedCount,
    pub lost_by_probes: u64,
    /// The time at which the oldest lost write was acknowledged.
    pub oldest_loss: Option<Time>,
    /// True if the primary lost writes by restarting without an AOF. That erases data of any age,
    /// although a program that has just started has only recent writes to show for it.
    pub has_forgotten_data: bool,
    pub lost_messages: u64,
    pub duplicates: ObservedCount,
    /// True if only the program can know whether a resend did harm.
    pub has_unjudged_repeats: bool,
    pub unanswered_requests: u64,
    pub failed_calls: Option<u64>,
    pub bounces: u64,
}

impl HarmTally {
    /// Returns the counts that the report of a whole run has.
    pub(crate) fn of_report(report: &RunReport, outages: Vec<MeasuredOutage>) -> HarmTally {
        let losses = report
            .findings
            .iter()
            .filter(|finding| finding.check == CheckId::LostWrite);

        HarmTally {
            harm: report.harm.clone().unwrap_or_default(),
            began_at: Time::ZERO,
            is_complete: true,
            outages,
            lost_writes: ObservedCount {
                seen: report.writes.lost,
                is_exact: JudgedExtent::of_run(CheckId::LostWrite, report) == JudgedExtent::Whole,
            },
            lost_by_probes: 0,
            oldest_loss: losses.map(|loss| Time(loss.at_ns)).min(),
            has_forgotten_data: false,
            lost_messages: 0,
            duplicates: ObservedCount::of_duplicates(report, |cause| report.count_findings(cause)),
            has_unjudged_repeats: false,
            unanswered_requests: 0,
            failed_calls: None,
            bounces: report.bounces.total,
        }
    }

    /// Probes are clients that a drill adds to measure outages, so their writes are not the user's.
    pub(crate) fn harm_without_probes(&self) -> RunHarm {
        let lost_by_users = ObservedCount {
            seen: self.lost_writes.seen.saturating_sub(self.lost_by_probes),
            ..self.lost_writes
        };
        RunHarm {
            lost_writes: lost_by_users.figure(),
            groups: Vec::new(),
            ..self.harm.clone()
        }
    }

    pub(crate) fn figures(&self) -> FailoverFigures {
        let longest =
            |part: fn(&MeasuredOutage) -> u64| self.outages.iter().map(part).max().unwrap_or(0);
        let client_ns = longest(|outage| outage.client_ns);
        let unexplained_ns = longest(|outage| outage.unexplained_ns);

        let duplicates = ObservedCount {
            is_exact: self.duplicates.is_exact && !self.has_unjudged_repeats,
            ..self.duplicates
        };
        let is_old = |acknowledged_at: Time| acknowledged_at + OLD_DATA < self.began_at;

        let no_outage = Some(OutageLength::observed(0, self.is_complete));
        let mut figures = FailoverFigures {
            harm: RunHarm {
                outage_ns: 0,
                ..self.harm_without_probes()
            },
            // The client's part is unknown if a longer part has no known owner.
            client_outage_ns: (client_ns >= unexplained_ns).then_some(client_ns),
            recovered: true,
            failed_calls: self.failed_calls,
            lost_span_ns: None,
            lost_messages: self.lost_messages,
            duplicates: duplicates.figure(),
            unanswered_requests: self.unanswered_requests,
            bounces: self.bounces,
            write_outage: no_outage,
            read_outage: no_outage,
            loses_old_data: self.has_forgotten_data || self.oldest_loss.is_some_and(is_old),
            probe_lost_writes: self.lost_by_probes > 0,
            probe_needs_repair: false,
        };

        for outage in &self.outages {
            figures.include(outage);
        }
        figures.update_worst();
        figures
    }
}

impl FailoverFigures {
    pub(crate) fn include(&mut self, outage: &MeasuredOutage) {
        let length = outage.length;
        let worst = if outage.of_writes {
            &mut self.write_outage
        } else {
            &mut self.read_outage
        };
        *worst = Some(worst.map_or(length, |worst| worst.worst(length)));

        let nanos = length.known_ns().unwrap_or(outage.observed_ns);
        self.harm.outage_ns = self.harm.outage_ns.max(nanos);
        self.recovered &= outage.has_ended;
        self.probe_needs_repair |= outage.of_probe && length.needs_repair();
        self.update_worst();
    }
}
