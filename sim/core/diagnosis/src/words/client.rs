//! The clauses for the phases of an outage. `name` is always that of the client's group.

use rebound_client::CommandOutcome;
use rebound_engine::Time;
use rebound_scenario::results::ReadOrWrite;
use rebound_scenario::scenario::QuotedName;
use rebound_server::valkey::{Addr, NodeId};

use super::delays::{error_name, setting_behind};
use super::phrases::{count, short_span, times};
use super::{PhaseClause, Wording, clause, only_if};
use crate::diagnosis::attempts::{AttemptFailure, AttemptPattern, FailureCount};
use crate::diagnosis::knowledge::{KnowledgeSource, StaleKnowledge};
use crate::diagnosis::obstacle::{
    ClientActivity, DeliveryProblem, HoldReason, LookupProblem, Obstacle, PathProblem, StaleTarget,
    Staleness, StayReason, WrongAdvice,
};
use crate::diagnosis::redirects::{DiagnosedLeg, LegReason};
use crate::governing::GoverningSetting;
use crate::state::ReplicaOfSender;

fn unanswered_wait(name: &str, awaited: &str, lacks_timeout: bool) -> PhaseClause {
    let why = only_if(lacks_timeout, ", because it has no timeout");
    clause!("{name} waited for {awaited}{why}")
}

impl Wording<'_> {
    pub(crate) fn obstacle(self, name: &str, obstacle: &Obstacle) -> PhaseClause {
        match obstacle {
            Obstacle::Servers(obstacle) => self.server_obstacle(obstacle),
            Obstacle::Rejected(failure, total) => PhaseClause {
                text: self.failure(failure, total.all),
                setting: failure.error().and_then(setting_behind),
            },
            Obstacle::Loop(commands, legs) => {
                let reasons: Vec<_> = legs.iter().map(|leg| self.leg(name, leg)).collect();
                let commands = count(*commands, "command");
                clause!("{commands} looped: {}", reasons.join("; "))
            }
            Obstacle::Lookup(address, problem) => self.lookup(*address, *problem),
            Obstacle::Stale(staleness) => self.staleness(name, staleness),
            Obstacle::Unreachable(problem) => self.path_problem(name, problem),
            Obstacle::Delay(activity) => self.activity(name, activity),
            Obstacle::Undelivered(id, problem) => self.delivery_problem(name, *id, *problem),
            Obstacle::Unrecorded => {
                clause!("the run had too much traffic to examine what {name} did")
            }
            Obstacle::Unknown(id) => {
                clause!(
                    "{name} waited for {}, for an unknown reason",
                    self.node(*id)
                )
            }
        }
    }

    pub(crate) fn unused_connection(name: &str) -> String {
        format!("{name} had connected again, but had not resumed its work")
    }

    fn delivery_problem(self, name: &str, id: NodeId, problem: DeliveryProblem) -> PhaseClause {
        let node = self.node(id);
        match problem {
            DeliveryProblem::Unresponsive => {
                clause!("{name} stayed subscribed at the unresponsive {node}")
            }
            DeliveryProblem::NotPrimary => {
                clause!("{name} stayed subscribed at {node}, although another node was the primary")
            }
            DeliveryProblem::DisruptedConnection => {
                clause!("{name} waited for messages on its old connection to {node}")
            }
            DeliveryProblem::NotForwarded(Some(publisher)) => clause!(
                "{name} was subscribed at {node}, and messages were published at {}",
                self.node(publisher)
            ),
            DeliveryProblem::NotForwarded(None) => {
                clause!("{name} waited for a message from {node}")
            }
        }
    }

    /// Says what a host did in `attempts` attempts.
    fn failure_predicate(self, failure: &AttemptFailure, attempts: u64) -> String {
        use AttemptFailure::*;
        let predicate = match failure {
            Refused(_) => "refused the connection".to_owned(),
            NotAccepted(_) | Unanswered(_) => return "did not answer".to_owned(),
            Disconnected(_) => "disconnected".to_owned(),
            Rejected(_, error) => format!("answered {}", error_name(*error)),
            // Such a redirect may have had no host, which only the exchange shows.
            Redirected(leg) if self.0.addresses.node(leg.to) == Some(leg.from) => {
                format!("answered with a {} that led back to it", leg.code)
            }
            Redirected(leg) => format!("answered {} {}", leg.code, self.0.names().host_at(leg.to)),
            Looped(_) => "a redirect loop".to_owned(),
            Unsent => "a command failed".to_owned(),
        };
        // The exchange of a real client has the count, and a phase would give a second one.
        let is_counted = attempts > 1 && self.0.visit.is_none();
        predicate + only_if(is_counted, &format!(" {}", times(attempts)))
    }

    fn failure(self, failure: &AttemptFailure, attempts: u64) -> String {
        let predicate = self.failure_predicate(failure, attempts);
        match (failure, &failure.hosts(self.0)[..]) {
            (AttemptFailure::Looped(_), _) | (_, []) => predicate,
            (_, [host, ..]) => format!("{} {predicate}", self.host(*host)),
        }
    }

    fn lookup(self, address: Addr, problem: LookupProblem) -> PhaseClause {
        let host = QuotedName(&self.0.addresses.entry(address).host);
        match problem {
            LookupProblem::Unanswered => clause!("the lookup of {host} got no answer"),
            LookupProblem::Slow => clause!("the lookup of {host} was slow"),
            LookupProblem::NoRecord => clause!("{host} did not resolve"),
            LookupProblem::OldAddress => clause!("{host} had resolved to an old address"),
        }
    }

    fn activity(self, name: &str, activity: &ClientActivity) -> PhaseClause {
        use ClientActivity::*;
        match *activity {
            Idle => clause!("{name} had not sent its next command"),
            // The wire does not show that the failure is the reason for a real client's silence.
            IdleAfter(_) if self.0.visit.is_some() => {
                clause!("{name} had sent no request of the affected kind")
            }
            IdleAfter(ref last) => {
                clause!(
                    "{name} had sent no request of the affected kind since {}",
                    self.failure(last, 1)
                )
            }
            NoDemand(kind) | ThinkTime(kind) => match kind {
                ReadOrWrite::Read => clause!("{name} had nothing to read there"),
                ReadOrWrite::Write => clause!("{name} had nothing to write there"),
            },
            ConsumerStopped => clause!("the consumer of {name} did not pop or subscribe again"),
            DiallingDeadSentinel { sentinel, .. } => clause!(
                "{name} kept dialling {}, which was down, and did not pop or subscribe again",
                self.sentinel(sentinel)
            ),
            ConnectingOrSending => clause!("{name} was connecting or sending"),
            Connecting(id) => clause!("{name} was connecting to {}", self.node(id)),
            Sending(id) => clause!("a command of {name} was on its way to {}", self.node(id)),
            StillUsing(id) => clause!("{name} was still using {}", self.node(id)),
            FetchingSlotMap => clause!("{name} was fetching a slot map"),
            AskingSentinels => clause!("{name} was asking the Sentinels for the primary"),
            SentinelBackoff => clause!("{name} waited before it asked the Sentinels again"),
            RedirectBackoff => clause!("{name} waited before following a redirect"),
            RetryBackoff => clause!("{name} waited before it retried"),
            DialBackoff(id) => clause!(
                "{name} waited before it connected to {} again",
                self.node(id)
            ),
            InTransaction => clause!("{name} waited for its transaction to end"),
            FailingUnsent(commands) => clause!(
                "the library of {name} failed {} that it had not sent",
                count(commands, "command")
            ),
        }
    }

    fn path_problem(self, name: &str, problem: &PathProblem) -> PhaseClause {
        use PathProblem::*;
        const LOSS: &str = "over a path with packet loss";
        match *problem {
            NoSentinel => clause!("{name} could reach no Sentinel"),
            NoHealthyBackend(proxy, primary) => self.missing_backend(proxy, primary),
            UnansweredDiscovery(host) => clause!(
                "{name} was looking for the primary, and {} did not answer",
                self.host(host)
            ),
            Unanswered(host) => clause!("{name} had no answer from {}", self.host(host)),
            RefusesConnections(id) => clause!("{} refused connections", self.node(id)),
            Failing(ref failure, total) => clause!("{}", self.failure(failure, total.all)),
            Slow(id) => clause!("{} or the path to it was slow", self.node(id)),
            LossyDial(id) => clause!("{name} was still connecting to {} {LOSS}", self.node(id)),
            LossyReply(id) => clause!("{name} waited for a reply from {} {LOSS}", self.node(id)),
            MissedDial(id) => clause!(
                "{name} waited for a connection attempt that {} had missed",
                self.node(id)
            ),
            Retransmitting { to, lacks_timeout } => {
                let awaited = format!("TCP to resume with {}", self.node(to));
                unanswered_wait(name, &awaited, lacks_timeout)
            }
        }
    }

    fn missing_backend(self, proxy: Addr, primary: NodeId) -> PhaseClause {
        let plan = self.0;
        let fact = format!("the proxy {} had no healthy backend", self.host_at(proxy));
        let node = self.node(primary);

        // The addresses of names follow those of the nodes.
        let name = usize::from(proxy.0) - plan.nodes.len();
        let mut proxies = plan.proxies.iter();
        match proxies.find(|(index, _)| *index == name) {
            Some((_, check)) if plan.names[name].contains(&primary) => clause!(
                "{fact}: {node} had to pass {} at intervals of {}",
                count(check.rise.into(), "check"),
                check.every
            )
            .governed_by(GoverningSetting::ProxyRise),
            Some(_) | None => clause!("{fact}: it does not list {node}"),
        }
    }

    fn staleness(self, name: &str, staleness: &Staleness) -> PhaseClause {
        use Staleness::*;
        let target_name = |target: StaleTarget| match target {
            StaleTarget::Host(host) => self.host(host),
            StaleTarget::Vacant(address) => self.0.names().quoted().listener(address),
        };
        let silent = |target| format!("the unresponsive {}", target_name(target));
        let reading = |replica| format!("{name} read from the replica {}, ", self.node(replica));

        match *staleness {
            Searching => clause!("{name} was looking for the primary"),
            Misled(ref advice) => self.advice(advice),
            DiallingSilent(old) => clause!("{name} was still connecting to {}", silent(old)),
            AwaitingSilent { old, lacks_timeout } => {
                unanswered_wait(name, &silent(old), lacks_timeout)
            }
            Held(id, reason) => {
                let state = reason.map_or("", |reason| match reason {
                    HoldReason::Failover => ", whose FAILOVER had not ended",
                    HoldReason::Pause => ", which had paused its clients",
                    HoldReason::Replica => ", a replica",
                });
                clause!("{name} waited for a reply from {}{state}", self.node(id))
            }
            OldAddress(host, map) => {
                let start = format!(
                    "{name} could not connect to {}, which had moved to a new address",
                    self.host(host)
                );
                let reason = map.map(|map| self.stale_knowledge(map));
                reason.unwrap_or(clause!("")).after(&start)
            }
            UnsyncedReplica(id, _, errors) => clause!(
                "which answered MASTERDOWN {}, because it was not in sync",
                times(errors)
            )
            .after(&reading(id))
            .governed_by(GoverningSetting::ReplicaServeStaleData),
            UnavailableReplica(id, ref why) => {
                clause!("{}and {}", reading(id), self.server_obstacle(why).text)
            }
            LostReplica(id) => clause!("{}which was down", reading(id)),
            FrozenSentinel(id) => clause!(
                "{name} asked only {} for the primary, and that Sentinel was frozen",
                self.sentinel(id)
            ),
            Stays {
                old,
                ref evidence,
                ref reason,
            } => {
                let old = target_name(old);
                let start = match (evidence, reason) {
                    (Some((failure, total)), _) => {
                        self.repeated_failure(name, &old, failure, *total)
                    }
                    (None, Some(StayReason::OldSlotMap(ignored))) => {
                        return old_slot_map(*ignored).after(name);
                    }
                    (None, _) => format!("{name} kept using {old}"),
                };
                let reason = reason.as_ref().map(|reason| self.stay_reason(&old, reason));
                reason.unwrap_or(clause!("")).after(&start)
            }
        }
    }

    fn repeated_failure(
        self,
        name: &str,
        old: &str,
        failure: &AttemptFailure,
        total: FailureCount,
    ) -> String {
        let activity = match total.pattern(failure) {
            AttemptPattern::Single => "had last used",
            AttemptPattern::Dials => "kept connecting to",
            AttemptPattern::Writes => "kept writing to",
            AttemptPattern::Reads => "kept reading from",
            AttemptPattern::Mixed => "kept using",
        };
        let predicate = self.failure_predicate(failure, total.all);
        format!("{name} {activity} {old}, which {predicate}")
    }

    fn stay_reason(self, old: &str, reason: &StayReason) -> PhaseClause {
        use StayReason::*;
        let host = |name| self.host_at(name);
        match *reason {
            Misled(ref advice) => self.advice(advice).after(": "),
            NotAskedAgain(knowledge) => self.stale_knowledge(knowledge),
            OldSlotMap(ignored) => old_slot_map(ignored).after(", and"),
            UselessSlotMap => clause!(", although it had fetched another slot map"),
            WrongSlotMap(command, owner) => clause!(
                ": it had fetched the slot map again, but {}",
                self.wrong_slot_map(command, owner)
            ),
            NameLeadsThere(name) => clause!(": the name {} still led to {old}", host(name)),
            Lookup(name, problem) => self.lookup(name, problem).after(": "),
            KeptConnection(name) => clause!(
                ": it kept its connection to {old}, although {} led elsewhere",
                host(name)
            ),
            IgnoresSwitches => clause!(": this client does not listen for +switch-master"),
            SwitchNotReceived => clause!(": no +switch-master to the new primary had reached it"),
            SwitchNotApplied => clause!(", and had not acted on a +switch-master"),
        }
    }

    fn stale_knowledge(self, knowledge: StaleKnowledge) -> PhaseClause {
        let query = match knowledge.source {
            KnowledgeSource::Sentinel => "asked a Sentinel".to_owned(),
            KnowledgeSource::SlotMap => "asked for the slot map".to_owned(),
            KnowledgeSource::Name(name) => format!("looked up {}", self.host_at(name)),
        };
        let at = knowledge.asked_at;
        match knowledge
            .asked_again_at
            .map(|again_at| short_span(again_at.since(at).0))
        {
            Some(gap) => clause!(": it {query} at {at}, and not again for {gap}"),
            None => clause!(": it {query} at {at}, and never again"),
        }
    }

    fn advice(self, advice: &WrongAdvice) -> PhaseClause {
        let naming =
            |by, old: &str| format!("{} still named {old} as the primary", self.sentinel(by));
        match *advice {
            WrongAdvice::MarkedDown(by, id, ref refusal) => {
                let subject = by.map_or("the Sentinels".to_owned(), |by| self.sentinel(by));
                clause!("{subject} had {} marked down", self.node(id))
                    .with_detail(refusal.as_ref().map(|refusal| self.refusal(refusal)))
            }
            WrongAdvice::OldPrimary(by, id, None) => clause!("{}", naming(by, &self.node(id))),
            WrongAdvice::OldPrimary(by, id, Some((sender, at))) => {
                let sender = match sender {
                    ReplicaOfSender::Operator => "the operator".to_owned(),
                    ReplicaOfSender::Sentinel { by, .. } => self.sentinel(by),
                };
                let old = self.node(id);
                let naming = naming(by, "it");
                clause!("{sender}'s REPLICAOF had demoted {old} at {at}, and {naming}")
            }
            WrongAdvice::LeaderNotSwitched(by, id) => clause!(
                "{}, until it had reconfigured the replicas and switched",
                naming(by, &self.node(id))
            ),
        }
    }

    /// Describes one redirect of a loop, and where the name in it led the client.
    fn leg(self, name: &str, diagnosed: &DiagnosedLeg) -> String {
        let leg = diagnosed.leg;
        let node = self.node(leg.from);
        let answer = self.failure_predicate(&AttemptFailure::Redirected(leg), 1);
        let text = match diagnosed.reason {
            LegReason::Migrating => format!("{node} was migrating the slot, and {answer}"),
            LegReason::Replica(None) => format!("{node}, a replica, {answer}"),
            LegReason::Replica(Some(at)) => format!("{node}, a replica since {at}, {answer}"),
            LegReason::NotImporting => format!("{node} was not importing it, and {answer}"),
            LegReason::WithoutAsking => {
                format!("{node} got no ASKING directly before the command, and {answer}")
            }
            LegReason::Unstated => format!("{node} {answer}"),
        };

        let Some((arrival, target)) = &diagnosed.detour else {
            return text;
        };
        let reached = self.node(arrival.node);
        if target.nodes.contains(&arrival.node) {
            return format!("{text}, a name that led to {reached}");
        }

        let since = format!(" since {}", target.since);
        let target = self.nodes(&target.nodes) + only_if(target.since > Time::ZERO, &since);
        let mistake = if arrival.is_reused {
            "reused its connection"
        } else {
            "still connected"
        };
        format!("{text}, a name that had led to {target}, but {name} {mistake} to {reached}")
    }
}

fn old_slot_map(ignored: Option<CommandOutcome>) -> PhaseClause {
    let events = ignored.map(|outcome| match outcome {
        CommandOutcome::Disconnected => "lost connections",
        CommandOutcome::Unreachable => "failed connections",
        CommandOutcome::TimedOut => "timeouts",
        CommandOutcome::Served | CommandOutcome::Error(_) | CommandOutcome::Redirect => "replies",
    });
    clause!(" kept its old slot map")
        .with_detail(events.map(|events| format!("this client does not refresh it after {events}")))
}
