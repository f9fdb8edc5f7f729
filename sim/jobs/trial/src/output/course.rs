//! The facts about a failover that tell whether a program could have avoided an error.

use rebound_diagnosis::report::{OutagePhase, OutagePhaseCause};
use rebound_diagnosis::state::service::REACTION_TIME;
use rebound_engine::{Duration, Time};
use rebound_scenario::results::Owner;

use crate::observation::TrialRun;
use crate::site::failover_time;

/// A pause of the servers that is shorter than this exceeds no sensible timeout.
const LONGEST_PAUSE: Duration = Duration::millis(250);

/// The errors with which a failover refuses a request, without naming a node that would serve it.
const REFUSALS: [&str; 7] = [
    "READONLY",
    "UNBLOCKED",
    "CLUSTERDOWN",
    "MASTERDOWN",
    "LOADING",
    "TRYAGAIN",
    "NOREPLICAS",
];

#[derive(Copy, Clone, Debug)]
pub(super) struct FailoverCourse {
    pub began_at: Time,
    /// The time by which a prompt client has followed the servers. `None` if they stayed down.
    pub recovered_at: Option<Time>,
    /// The end of the program's work. Later messages belong to its shutdown.
    pub load_until: Time,
    pub leaves_node_down: bool,
    pub needs_no_error: bool,
}

impl FailoverCourse {
    pub(super) fn of(run: &TrialRun) -> FailoverCourse {
        FailoverCourse {
            began_at: run.began_at(),
            recovered_at: recovered_at(run),
            load_until: run.plan.limits.load_until,
            leaves_node_down: !run.events.stopped_nodes.is_empty(),
            // A client can wait for the end of a brief stall.
            needs_no_error: needs_no_error(run) || run.brief_stall().is_some(),
        }
    }
}

/// Returns whether no client could have been served in this phase of an outage.
fn is_unavoidable(phase: &OutagePhase) -> bool {
    matches!(phase.owner, Some(Owner::Scenario | Owner::Servers))
        && phase.cause != OutagePhaseCause::Idle
}

/// The end of a fault can break a connection too, so the recovery follows the last event.
pub(crate) fn recovered_at(run: &TrialRun) -> Option<Time> {
    if run.has_no_primary() {
        return None;
    }

    let phases = run.outages.iter().flat_map(|outage| &outage.phases);
    let waits = phases
        .filter(|phase| is_unavoidable(phase))
        .map(|phase| Time(phase.since_ns + phase.length_ns));
    let steps = run.events.step_times.values().copied();
    let events = steps
        .chain(run.events.promoted_at)
        .chain(run.events.last_fault_at)
        .chain(replica_dropped_at(run));

    Some(events.chain(waits).max()? + REACTION_TIME)
}

/// Returns the time by which the servers stop offering a lost replica to its readers.
fn replica_dropped_at(run: &TrialRun) -> Option<Time> {
    let plan = &run.plan;
    let mut dead_hosts = run.events.dead_hosts.iter();
    if !dead_hosts.any(|node| plan.root_of(*node) != *node) {
        return None;
    }
    Some(run.events.last_fault_at? + failover_time(plan)?)
}

/// Returns whether the servers did no more than redirect the program. After a refusal, a closed
/// connection or a long pause, even a correct program may report an error.
fn needs_no_error(run: &TrialRun) -> bool {
    let is_brief = run.outages.iter().all(|outage| {
        let waits = outage.phases.iter().filter(|phase| is_unavoidable(phase));
        waits.map(|phase| phase.length_ns).sum::<u64>() < LONGEST_PAUSE.0
    });

    let mut traffic = run.report.traffic.iter();
    let has_lost_connection =
        traffic.any(|counts| counts.lost_connections + counts.refused_connections > 0);

    let clients = run.plan.visit.iter();
    let mut requests = clients.flat_map(|clients| clients.program_requests());
    let was_refused = requests.any(|request| REFUSALS.iter().any(|code| request.failed_with(code)));

    !run.events.has_fault && is_brief && !has_lost_connection && !was_refused
}
