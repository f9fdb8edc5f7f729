//! Chooses one remedy for each cause of a program's failure, from the evidence of its run.

mod description;
mod profile;
mod remedy;
mod timeouts;

use std::cmp::Reverse;

use rebound_diagnosis::report::{ClientRemedy, ExplainedOutage, OutagePhaseCause};
use rebound_diagnosis::words::short_span;
use rebound_engine::{Duration, Time};
use rebound_recipes::RecipeTag;
use rebound_sim::results::{Cause, CheckId, Finding, Owner};
use rebound_sim::scenario::programs::requests::RequestRisk;
use rebound_sim::scenario::programs::{ConnectionStall, StallKind};
use rebound_sim::scenario::{NodePlan, Plan};
use rebound_sim::valkey::{Behaviour, NodeId, behaviour_named};
use rebound_trial::figures::FailoverFigures;
use rebound_trial::judge::{ReasonKind, TrialReason, TrialRemark, TrialResult};
use rebound_trial::limits::LimitKind;
use rebound_trial::observation::TrialRun;
use rebound_trial::site::replicas_of;

pub use profile::ClientProfile;
pub use remedy::{AUTHENTICATE, NONE_NEEDED, ProgramRemedy, general_sentence};
use timeouts::MissingTimeouts;

use crate::change::ChangeSet;
use crate::remedy::Situation;
use crate::report::SuggestedScenarioChange;
use crate::symptom::HarmSymptoms;

/// A client that follows the servers within this time has nothing to improve.
const NEGLIGIBLE_DELAY: Duration = Duration::secs(1);

/// Returns whether the clients are known to have added next to nothing to an outage.
pub fn is_prompt(figures: FailoverFigures) -> bool {
    let is_negligible = |nanos| nanos < NEGLIGIBLE_DELAY.as_nanos();
    figures.recovered && figures.client_outage_ns.is_some_and(is_negligible)
}

/// Returns the change to a program that the traffic of a finding proves to be missing. The other
/// diagnosed remedies guess at the inside of a library, which may do what they ask already.
pub(crate) fn proven_remedy(
    finding: &Finding,
    plan: &Plan,
    outages: &[ExplainedOutage],
) -> Option<&'static str> {
    let mut diagnosed = ClientRemedy::of_finding(finding, plan, outages).into_iter();
    let proven = diagnosed.find(|remedy| {
        matches!(
            remedy,
            ClientRemedy::MakeIdempotent
                | ClientRemedy::RepeatFirstReply
                | ClientRemedy::ReliableQueue
                | ClientRemedy::ReloadScripts
                | ClientRemedy::FollowRedirects
                | ClientRemedy::ReconnectOnSelfRedirect
        )
    });
    proven.map(general_sentence)
}

/// Returns the change to the servers that acts most directly on the cause of a finding.
fn change_for(
    finding: &Finding,
    plan: &Plan,
    behaviour: &Behaviour,
) -> Option<SuggestedScenarioChange> {
    let mut symptoms = HarmSymptoms::default();
    symptoms.add_finding(finding);
    let situation = Situation {
        plan,
        behaviour,
        symptoms: &symptoms,
    };
    let change = situation.diagnosed().into_iter().next()?;
    Some(ChangeSet::of_one(change, plan).describe(plan))
}

/// The evidence about one failover.
pub struct ClientAdviser<'a> {
    pub run: &'a TrialRun,
    pub outages: &'a [ExplainedOutage],
    pub profile: &'a ClientProfile,
    /// The risk of the request at which the failover was placed.
    pub placed_at: Option<RequestRisk>,
}

impl ClientAdviser<'_> {
    /// Returns the remedies for a remark. The list is empty if the run proves none.
    pub fn remedies(&self, remark: &TrialRemark) -> Vec<ProgramRemedy> {
        let reason = &remark.reason;
        if reason.is_busy_loop() {
            return vec![ProgramRemedy::BackOff];
        }
        let mut remedies = Vec::new();

        if self.is_harmless_bounce_of_library(remark) {
            return vec![ProgramRemedy::LibraryRoutes];
        }

        let is_about_time = matches!(
            reason.kind(),
            ReasonKind::Check(CheckId::StuckClient)
                | ReasonKind::Outage
                | ReasonKind::NewErrors
                | ReasonKind::Limit(LimitKind::Outage | LimitKind::FailedCalls | LimitKind::Errors)
        );
        if is_about_time || is_exit(reason) || reason.kind() == ReasonKind::StoppedEarly {
            // No timeout or retry helps a client that cannot complete its handshake.
            let mut executions = self.run.executions();
            if let Some(obstacle) = executions.find_map(|one| one.dependencies.tls_obstacle.clone())
            {
                return vec![ProgramRemedy::FixTls(obstacle)];
            }
        }
        if is_about_time {
            remedies = self.of_delays();
        } else if reason.kind() == ReasonKind::StoppedEarly
            && timeouts::has_overdue_wait(&self.stalls(), &self.profile.usage)
            && let Some(missing) = self.missing_timeouts()
        {
            // A thread that waits for good also stops its work, while the others are served.
            remedies.push(ProgramRemedy::SetTimeouts(missing));
        }

        if remedies.is_empty()
            && let Some(remedy) = self.of_finding(reason)
        {
            remedies.push(remedy);
        }
        if remedies.is_empty()
            && let Some(remedy) = self.of_brief_harm(reason)
        {
            remedies.push(remedy);
        }
        if remedies.is_empty() && is_about_time && self.has_waited_for_timeouts() {
            remedies.push(ProgramRemedy::TimeoutsInPlace);
        }
        // Work that hangs in a wait has met no error that it could catch.
        let has_hung = reason.kind() == ReasonKind::StoppedEarly && !remedies.is_empty();
        if let Some(remedy) = self.of_rule(remark)
            && !(has_hung && remedy == ProgramRemedy::CatchInLoop)
        {
            remedies.push(remedy);
        }
        if self.is_price_of_timeout(reason) {
            remedies.push(ProgramRemedy::WaitLonger);
        }
        if is_about_time && lacks_spare_replica(&self.run.plan) {
            remedies.push(ProgramRemedy::AddReplica);
        }
        if (is_about_time || is_exit(reason)) && self.run.has_leftover_pause {
            remedies.insert(0, ProgramRemedy::UpgradeForPause);
        }

        remedies
    }

    /// Returns the sentence about a wait that outlasted every advised timeout, if `reason` is work
    /// that has stopped.
    pub fn describe_hang(&self, reason: &TrialReason) -> Option<String> {
        let stalls = self.stalls();
        if reason.kind() != ReasonKind::StoppedEarly
            || !timeouts::has_overdue_wait(&stalls, &self.profile.usage)
        {
            return None;
        }

        let longest = stalls.into_iter().max_by_key(|stall| stall.length())?;
        let awaited = match longest.kind {
            StallKind::Dial => "a node to accept a connection",
            StallKind::Reply | StallKind::QueuedReplies | StallKind::EndlessBlock => "a reply",
            StallKind::Sentinel => "a Sentinel",
        };
        Some(format!(
            "From {}, it waited {} for {awaited}.",
            short_span(longest.period.start.0),
            short_span(longest.length().0)
        ))
    }

    /// Returns whether a remark is a bounce that fails nothing, of a library that has a recipe. No
    /// recipe has an option for the route of a command.
    fn is_harmless_bounce_of_library(&self, remark: &TrialRemark) -> bool {
        remark.reason.kind() == ReasonKind::Check(CheckId::Bounce)
            && remark.result == TrialResult::Harm
            && self.profile.routing_library().is_some()
    }

    /// Returns whether the harm followed from a timeout that was shorter than a brief stall.
    fn is_price_of_timeout(&self, reason: &TrialReason) -> bool {
        let follows_timeout = is_exit(reason)
            || matches!(
                reason.kind(),
                ReasonKind::Check(CheckId::DuplicateWrite)
                    | ReasonKind::Limit(LimitKind::FailedCalls | LimitKind::Errors)
                    | ReasonKind::NewErrors
            );
        let is_in_stall = follows_timeout && self.run.brief_stall().is_some();
        is_in_stall || matches!(reason, TrialReason::GaveUpInStall(_))
    }

    /// Returns the remedy for harm that needs no long delay, and so has no phase to show for it.
    fn of_brief_harm(&self, reason: &TrialReason) -> Option<ProgramRemedy> {
        if reason.kind() == ReasonKind::Check(CheckId::Bounce) {
            Some(ProgramRemedy::PauseBetweenRedirects)
        } else if matches!(reason, TrialReason::IgnoredRedirects { .. }) {
            Some(ProgramRemedy::Diagnosed(ClientRemedy::FollowRedirects))
        } else if matches!(reason, TrialReason::DroppedJob(_)) {
            Some(ProgramRemedy::FinishJobs)
        } else if matches!(reason, TrialReason::DialStorm(_)) {
            Some(ProgramRemedy::Diagnosed(ClientRemedy::ReuseConnections))
        } else if matches!(reason, TrialReason::EndedUnserved(_)) {
            Some(self.of_first_error())
        } else {
            None
        }
    }

    /// Returns the remedy for a test that ended before its client could react to the failover.
    fn of_first_error(&self) -> ProgramRemedy {
        if was_last_refused_with(&self.run.plan, "NOAUTH") {
            return ProgramRemedy::Authenticate;
        }

        // Only a stale client needs more than a retry, and a moment shows no lack of a timeout.
        let needed = self
            .outages
            .iter()
            .filter(|outage| !outage.ended)
            .filter_map(ExplainedOutage::final_obstacle)
            .filter(|phase| phase.cause == OutagePhaseCause::StaleClient)
            .filter_map(|phase| phase.remedy)
            .find(|remedy| *remedy != ClientRemedy::SetTimeout);
        ProgramRemedy::RetryInTest(needed.map(|remedy| self.fit_to_mode(remedy)))
    }

    /// Replaces the advice to find the primary with the way that the deployment offers.
    fn fit_to_mode(&self, remedy: ClientRemedy) -> ClientRemedy {
        if remedy != ClientRemedy::FindPrimary {
            return remedy;
        }

        match self.profile.usage.mode.as_str() {
            "sentinel" => ClientRemedy::AskSentinelAgain,
            "dns" => ClientRemedy::ReconnectOnReadonly,
            _ => remedy,
        }
    }

    /// Returns the best remedy for the program's calls, and that for its consumers.
    fn of_delays(&self) -> Vec<ProgramRemedy> {
        let delay = |outage: &ExplainedOutage| outage.owned_ns(Owner::Client);

        // A remedy for a much shorter delay than the longest would change no result.
        let longest = self.outages.iter().map(delay).max().unwrap_or(0);
        let least = NEGLIGIBLE_DELAY.as_nanos().max(longest / 5);
        let mut outages: Vec<_> = self
            .outages
            .iter()
            .filter(|outage| delay(outage) >= least)
            .collect();
        outages.sort_by_key(|outage| Reverse(delay(outage)));

        let mut advised_roles = Vec::new();
        let mut remedies = Vec::new();
        for outage in outages {
            if !advised_roles.contains(&outage.of_consumer)
                && let Some(remedy) = self.first_needed(&self.candidates(outage))
            {
                advised_roles.push(outage.of_consumer);
                remedies.push(remedy);
            }
        }

        remedies.dedup();
        remedies
    }

    /// Returns the diagnosed remedies of an outage.
    ///
    /// A cluster's client stays with a former primary only by an old slot map. The diagnosis misses
    /// that if another client of the same process has fetched a new one.
    fn candidates(&self, outage: &ExplainedOutage) -> Vec<ClientRemedy> {
        let remedies = outage.remedies();
        let is_stale = outage.phases.iter().any(|phase| {
            phase.cause == OutagePhaseCause::StaleClient
                && phase.owner == Some(Owner::Client)
                && phase.length_ns >= NEGLIGIBLE_DELAY.as_nanos()
        });

        if remedies.is_empty() && is_stale && self.run.plan.cluster.is_some() {
            return vec![ClientRemedy::RefreshSlotMap];
        }
        remedies
    }

    fn of_finding(&self, reason: &TrialReason) -> Option<ProgramRemedy> {
        let run = self.run;
        let finding = &reason.fact()?.finding;
        let candidates = ClientRemedy::of_finding(finding, &run.plan, self.outages);

        if candidates.is_empty()
            && let Ok(behaviour) = behaviour_named(&run.report.behaviour)
            && let Some(first) = change_for(finding, &run.plan, behaviour)
        {
            return Some(ProgramRemedy::Untested(Box::new(first)));
        }
        if candidates.is_empty()
            && is_exit(reason)
            && run.exits_during_outage()
            && has_got_readonly(run)
        {
            return Some(ProgramRemedy::Diagnosed(ClientRemedy::ReconnectOnReadonly));
        }
        self.first_needed(&candidates)
    }

    /// Returns the first candidate that the traffic does not show to be in place.
    fn first_needed(&self, candidates: &[ClientRemedy]) -> Option<ProgramRemedy> {
        let missing = self.missing_timeouts();

        for &candidate in candidates {
            let needs_timeout = |missing: &MissingTimeouts| {
                // A client cannot turn to another server while it waits for the first.
                let awaits_sentinel =
                    candidate == ClientRemedy::TryOtherSentinels && missing.sentinel;
                let awaits_replica = candidate == ClientRemedy::ReadElsewhere && missing.connect;
                candidate == ClientRemedy::SetTimeout || awaits_sentinel || awaits_replica
            };

            if let Some(missing) = missing.filter(needs_timeout) {
                return Some(ProgramRemedy::SetTimeouts(missing));
            }
            if candidate != ClientRemedy::SetTimeout {
                return Some(ProgramRemedy::Diagnosed(self.fit_to_mode(candidate)));
            }

            // A call that is still within its own limit is no stall, and no timeout may end it.
            let longest = self.profile.usage.longest_command;
            if self
                .run
                .patience()
                .is_some_and(|patience| longest > patience)
            {
                return Some(ProgramRemedy::ShortenBlock);
            }
        }
        None
    }

    /// Returns whether no timeout is missing, and the waits that they ended make up most of the
    /// client's longest delay.
    fn has_waited_for_timeouts(&self) -> bool {
        let delays = self
            .outages
            .iter()
            .map(|outage| outage.owned_ns(Owner::Client));
        let delay = delays.max().unwrap_or(0);
        let waited: u64 = self
            .stalls()
            .iter()
            .filter(|stall| stall.is_abandoned)
            .map(|stall| stall.length().as_nanos())
            .sum();

        let explains_delay = delay >= NEGLIGIBLE_DELAY.as_nanos() && waited > delay / 2;
        explains_delay && self.missing_timeouts().is_none()
    }

    fn missing_timeouts(&self) -> Option<MissingTimeouts> {
        let usage = &self.profile.usage;
        let mut missing = MissingTimeouts::find(&self.stalls(), usage)?;

        // Without such a limit, the connection that kept waiting belongs to another client. One
        // closed connection is too little evidence to withhold a timeout, so the program must also
        // have the keepalive that is printed with it.
        missing.is_read_exhausted = missing.read
            && usage.in_place.contains(&RecipeTag::Timeout)
            && usage.in_place.contains(&RecipeTag::DeadConnection)
            && self.profile.has_limit_for(RecipeTag::Timeout);

        let patience = self.run.patience();
        missing.outlasts_patience = patience.is_some_and(|limit| usage.read_timeout() >= limit);
        Some(missing)
    }

    /// Returns the stalls that overlap an outage.
    fn stalls(&self) -> Vec<&ConnectionStall> {
        let is_part_of = |stall: &ConnectionStall, outage: &ExplainedOutage| {
            stall.period.start < Time(outage.until_ns) && Time(outage.since_ns) < stall.period.end
        };

        self.run
            .executions()
            .flat_map(|execution| &execution.dependencies.waits)
            .filter_map(|waits| waits.longest_stall.as_ref())
            .filter(|stall| self.outages.iter().any(|outage| is_part_of(stall, outage)))
            .collect()
    }

    /// Returns the remedy that follows from the rule of a trial, and not from a phase of an outage.
    fn of_rule(&self, remark: &TrialRemark) -> Option<ProgramRemedy> {
        let run = self.run;
        let reason = &remark.reason;
        let has_failed = remark.result == TrialResult::Failed;

        let has_exited = has_failed && is_exit(reason);
        let is_unserved = matches!(
            reason.kind(),
            ReasonKind::Check(CheckId::StuckClient | CheckId::ErrorSurfaced)
        );
        // If the failover was placed at a pop and the program was served again, an error exit may
        // be its complaint about a job that the pop lost.
        let may_lack_job = self.placed_at == Some(RequestRisk::Consumes)
            && self.outages.iter().all(|outage| outage.ended);

        let is_blameless_loss = reason.fact().is_some_and(|fact| {
            fact.finding.check == CheckId::LostWrite
                && matches!(fact.finding.owner(), Owner::Scenario | Owner::Servers)
        });
        let is_excess_loss =
            has_failed && reason.kind() == ReasonKind::Limit(LimitKind::LostWrites);
        // Without a replica, `WAIT` never succeeds, and the program would retry its write indefinitely.
        let has_replica = run.plan.nodes.iter().any(|node| node.replica_of.is_some());

        if (has_exited || is_unserved) && was_last_refused_with(&run.plan, "NOAUTH") {
            Some(ProgramRemedy::Authenticate)
        } else if has_exited && run.exits_during_outage() && has_uncaught_error_in_node(run) {
            Some(ProgramRemedy::HandleRejections)
        } else if has_exited && run.exits_during_outage() {
            Some(ProgramRemedy::CatchAndRetry)
        } else if has_exited && may_lack_job && only_moves_jobs(run) {
            Some(ProgramRemedy::RereadMovedJobs)
        } else if has_exited && may_lack_job {
            Some(ProgramRemedy::KeepJobs)
        } else if reason.cause() == Cause::IdenticalRequests.name() {
            Some(ProgramRemedy::MakeRequestsUnique)
        } else if reason.kind() == ReasonKind::StoppedEarly {
            Some(ProgramRemedy::CatchInLoop)
        } else if (is_blameless_loss || is_excess_loss) && has_replica {
            Some(ProgramRemedy::ConfirmWithWait)
        } else {
            None
        }
    }
}

/// Returns whether the program's last refused request got this error, and its node has served no
/// such command since. An error that the program has overcome explains no later failure.
pub fn was_last_refused_with(plan: &Plan, code: &str) -> bool {
    let requests: Vec<_> = plan
        .visit
        .iter()
        .flat_map(|clients| clients.program_requests())
        .collect();
    let Some(index) = requests.iter().rposition(|request| request.is_refused) else {
        return false;
    };

    let refused = &requests[index];
    let is_overcome = requests[index + 1..].iter().any(|later| {
        !later.failed_or_empty && later.node == refused.node && later.command == refused.command
    });
    refused.failed_with(code) && !is_overcome
}

/// Returns whether a run ends with `NOREPLICAS` in a shard that needs all of its replicas.
fn lacks_spare_replica(plan: &Plan) -> bool {
    let needs_all = |(id, node): (NodeId, &NodePlan)| {
        let needed = node.config.min_replicas_to_write as usize;
        node.replica_of.is_none() && needed > 0 && replicas_of(plan, id).count() <= needed
    };

    let mut nodes = (0..).map(NodeId).zip(&plan.nodes);
    nodes.any(needs_all) && was_last_refused_with(plan, "NOREPLICAS")
}

fn is_exit(reason: &TrialReason) -> bool {
    reason.fact().is_some_and(|fact| fact.exit.is_some())
}

/// Returns whether each request with which the program takes a job keeps it in another list.
fn only_moves_jobs(run: &TrialRun) -> bool {
    let recordings = run.plan.visit.iter();
    recordings
        .flat_map(|recording| recording.program_requests())
        .filter(|request| request.risk == RequestRisk::Consumes)
        .all(|request| request.moves_element())
}

/// Node.js ends the report of an uncaught error or an unhandled rejection with its own version.
fn has_uncaught_error_in_node(run: &TrialRun) -> bool {
    run.executions()
        .flat_map(|execution| execution.dependencies.printed.iter())
        .any(|line| line.text.starts_with("Node.js v"))
}

fn has_got_readonly(run: &TrialRun) -> bool {
    let mut findings = run.report.findings.iter().flat_map(|finding| &finding.data);
    was_last_refused_with(&run.plan, "READONLY")
        || findings.any(|data| data.cause == Cause::Error("READONLY"))
}
