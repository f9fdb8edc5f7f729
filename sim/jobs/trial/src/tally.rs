//! The counts and the outages from which the figures of a run, or of a period in it, are built.

use rebound_diagnosis::events::ClientOutage;
use rebound_diagnosis::report::ExplainedOutage;
use rebound_engine::{Duration, Time};
use rebound_scenario::results::{Cause, CheckId, Finding, JudgedExtent, Owner, RunHarm, RunReport};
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
            of_writes: outage.is_of_writes(),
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

/// Events that were seen did happen, but zero is a claim that needs an exact count.
pub(crate) fn known_count(seen: u64, is_exact: bool) -> Option<u64> {
    (seen > 0 || is_exact).then_some(seen)
}

/// Counts the resends that had an effect. `count` returns the number of findings with a cause. With
/// unjudged repeats, only the program can know whether a resend did harm.
pub(crate) fn count_duplicates(
    report: &RunReport,
    count: impl Fn(Cause) -> u64,
    has_unjudged_repeats: bool,
) -> Option<u64> {
    let undecided = count(Cause::IdenticalRequests) + count(Cause::UnseenEffect);
    let is_unchecked =
        report.writes.duplicated > 0 && report.checks_off.contains(&CheckId::DuplicateWrite);
    let is_exact = !is_unchecked && undecided == 0 && !has_unjudged_repeats;

    let seen = count(Cause::EffectAgain) + count(Cause::MisleadingReply);
    known_count(seen, is_exact)
}

/// Returns whether a finding is the loss of a write from long before the failover began.
pub(crate) fn is_old_loss(finding: &Finding, began_at: Time) -> bool {
    finding.check == CheckId::LostWrite && Time(finding.at_ns) + OLD_DATA < began_at
}

/// Probes are clients that a drill adds to measure outages, so their writes are not the user's.
pub(crate) fn harm_without_probes(report: &RunReport, lost_by_probes: u64) -> RunHarm {
    let lost_by_users = report.writes.lost.saturating_sub(lost_by_probes);
    RunHarm {
        lost_writes: JudgedExtent::of_run(CheckId::LostWrite, report).known(lost_by_users),
        groups: Vec::new(),
        ..report.harm.clone().unwrap_or_default()
    }
}

impl FailoverFigures {
    /// Completes the counts with the figures of `outages`. Unless the run `is_complete`, the clients
    /// saw only a part of the failover, and so only a part of its outage.
    pub(crate) fn with_outages(mut self, outages: &[MeasuredOutage], is_complete: bool) -> Self {
        let longest =
            |part: fn(&MeasuredOutage) -> u64| outages.iter().map(part).max().unwrap_or(0);
        let client_ns = longest(|outage| outage.client_ns);
        let unexplained_ns = longest(|outage| outage.unexplained_ns);
        // The client's part is unknown if a longer part has no known owner.
        self.client_outage_ns = (client_ns >= unexplained_ns).then_some(client_ns);

        self.harm.outage_ns = 0;
        self.recovered = true;
        self.write_outage = Some(OutageLength::observed(0, is_complete));
        self.read_outage = self.write_outage;
        for outage in outages {
            self.include(outage);
        }

        self.update_worst();
        self
    }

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
