//! The identity of an obstacle, by which reports join the phases of outages.
//!
//! An identity has the facts that a report shows about an obstacle, and no others. Two obstacles
//! that differ only in a hidden detail would otherwise get two rows with the same sentence. When
//! `words` begins or ceases to show a fact, this module must follow.

use std::fmt::Debug;

use rebound_client::CommandOutcome;
use rebound_net::{LostPacket, PacketLoss};
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{ErrorKind, Message};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use xxhash_rust::xxh3::{Xxh3Default, xxh3_64};

use crate::diagnosis::attempts::AttemptFailure;
use crate::diagnosis::cluster::{ClusterDownReason, ClusterStage};
use crate::diagnosis::failures::error_code;
use crate::diagnosis::obstacle::{
    ClientActivity, Obstacle, PathProblem, StaleTarget, Staleness, StayReason, WrongAdvice,
};
use crate::diagnosis::redirects::{DiagnosedLeg, RedirectLeg};
use crate::diagnosis::servers::{FailoverStage, ServerObstacle};
use crate::state::ReplicaOfSender;

/// A digest of an obstacle's kind and facts. It omits the client's group, so it is comparable
/// across the outages of runs with the same hosts. It is not comparable across releases.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObstacleId {
    digest: u64,
    /// False if an earlier release stored the phase without an identity.
    is_diagnosed: bool,
}

impl ObstacleId {
    pub(crate) fn of(obstacle: &Obstacle, plan: &Plan) -> ObstacleId {
        let mut facts = ObstacleFacts {
            plan,
            hasher: Xxh3Default::new(),
        };
        facts.obstacle(obstacle);
        ObstacleId::diagnosed(facts.hasher.digest())
    }

    /// Returns the identity of the time in which a client had work and a connection, and sent nothing.
    pub(crate) fn unused_connection() -> ObstacleId {
        ObstacleId::diagnosed(xxh3_64(b"UnusedConnection"))
    }

    /// Returns the identity of the time in which only some clients could use the primary.
    pub fn partial_service() -> ObstacleId {
        ObstacleId::diagnosed(xxh3_64(b"PartialService"))
    }

    fn diagnosed(digest: u64) -> ObstacleId {
        ObstacleId {
            digest,
            is_diagnosed: true,
        }
    }

    /// Returns a substitute for the identity that a stored phase lacks. It is never stored itself.
    pub(crate) fn migrated(key: &str) -> ObstacleId {
        ObstacleId {
            digest: xxh3_64(key.as_bytes()),
            is_diagnosed: false,
        }
    }

    pub(crate) fn is_from_earlier_release(&self) -> bool {
        !self.is_diagnosed
    }
}

// It is stored as a string, because many readers of JSON round a number of 64 bits.
impl Serialize for ObstacleId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&format_args!("{:016x}", self.digest))
    }
}

impl<'de> Deserialize<'de> for ObstacleId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let digest = u64::from_str_radix(&text, 16).map_err(|_| {
            de::Error::invalid_value(de::Unexpected::Str(&text), &"16 hexadecimal digits")
        })?;
        Ok(ObstacleId::diagnosed(digest))
    }
}

/// The digest of one obstacle, while its facts are added.
struct ObstacleFacts<'a> {
    plan: &'a Plan,
    hasher: Xxh3Default,
}

impl ObstacleFacts<'_> {
    /// Adds a value with all its fields. Unlike `Hash`, a derived `Debug` depends neither on the
    /// platform nor on the order of an enum's variants.
    fn add(&mut self, fact: impl Debug) {
        self.hasher.update(format!("{fact:?};").as_bytes());
    }

    fn obstacle(&mut self, obstacle: &Obstacle) {
        match obstacle {
            Obstacle::Servers(obstacle) => {
                self.add("Servers");
                self.servers(obstacle);
            }
            Obstacle::Rejected(failure, total) => self.failure(failure, total.all),
            Obstacle::Loop(commands, legs) => {
                self.add(("Loop", commands));
                for leg in legs {
                    self.leg(leg);
                }
            }
            Obstacle::Stale(staleness) => self.staleness(staleness),
            Obstacle::Unreachable(PathProblem::Failing(failure, total)) => {
                self.failure(failure, total.all);
            }
            Obstacle::Delay(ClientActivity::IdleAfter(failure)) => {
                self.add("IdleAfter");
                self.failure(failure, 1);
            }
            Obstacle::Delay(ClientActivity::NoDemand(kind) | ClientActivity::ThinkTime(kind)) => {
                self.add(("NoDemand", kind));
            }
            Obstacle::Delay(ClientActivity::DiallingDeadSentinel { sentinel, .. }) => {
                self.add(("DiallingDeadSentinel", sentinel));
            }
            Obstacle::Lookup(..)
            | Obstacle::Unreachable(_)
            | Obstacle::Delay(_)
            | Obstacle::Undelivered(..)
            | Obstacle::Unknown(..)
            | Obstacle::Unrecorded => self.add(obstacle),
        }
    }

    fn servers(&mut self, obstacle: &ServerObstacle) {
        use ServerObstacle::*;
        match obstacle {
            Unavailable(
                id,
                condition,
                Some(FailoverStage::Cluster(ClusterStage::Barred(replica, _))),
            ) => self.add(("Barred", id, condition, replica)),
            Unavailable(
                id,
                condition,
                Some(FailoverStage::Cluster(ClusterStage::Resyncing(replica, _))),
            ) => self.add(("Resyncing", id, condition, replica)),
            ClusterDown(id, ClusterDownReason::Uncovered(Some(owner))) => {
                self.add(("Uncovered", id));
                self.servers(owner);
            }
            HandOverRetransmission(id, lost) => {
                self.add(("HandOverRetransmission", id));
                self.lost_packet(&lost.loss);
            }
            Unavailable(..) | ClusterDown(..) | Paused(..) | TooFewReplicas(_) | HandOver(..)
            | ReplicationCycle(_) | Demoted(..) | Unknown => self.add(obstacle),
        }
    }

    fn lost_packet(&mut self, loss: &PacketLoss<Message>) {
        self.add((loss.from, loss.to));
        match loss.packet {
            LostPacket::Syn(_) => self.add("Syn"),
            LostPacket::SynAck(_) => self.add("SynAck"),
            LostPacket::Message(Message::Request(request)) => self.add(request.command.kind()),
            LostPacket::Message(Message::Reply { .. }) => self.add("Reply"),
            LostPacket::Message(_) | LostPacket::Fin | LostPacket::Reset => self.add("Segment"),
        }
    }

    /// Adds a failure with the host that caused it.
    fn failure(&mut self, failure: &AttemptFailure, attempts: u64) {
        if !matches!(failure, AttemptFailure::Looped(_)) {
            self.add(failure.hosts(self.plan));
        }
        self.failure_kind(failure, attempts);
    }

    fn failure_kind(&mut self, failure: &AttemptFailure, attempts: u64) {
        use AttemptFailure::*;
        match failure {
            // Silence has no count, and is the same for a dial and for a request.
            NotAccepted(_) | Unanswered(_) => return self.add("Unanswered"),
            Refused(_) => self.add("Refused"),
            Disconnected(_) => self.add("Disconnected"),
            Rejected(_, error) => self.error(*error),
            Redirected(leg) => self.redirect(leg),
            Looped(_) => self.add("Looped"),
            Unsent => self.add("Unsent"),
        }
        self.add(attempts.max(1));
    }

    /// Adds an error's code, or the error itself if it has only the generic code.
    fn error(&mut self, error: ErrorKind) {
        match error_code(error) {
            "ERR" => self.add(error),
            code => self.add(code),
        }
    }

    fn redirect(&mut self, leg: &RedirectLeg) {
        self.add((leg.code, self.plan.names().host_at(leg.to)));
    }

    fn leg(&mut self, diagnosed: &DiagnosedLeg) {
        self.add((diagnosed.leg.from, diagnosed.reason));
        self.redirect(&diagnosed.leg);
        if diagnosed.misses_target() {
            self.add(&diagnosed.detour);
        } else if let Some((arrival, _)) = &diagnosed.detour {
            self.add(arrival.node);
        }
    }

    fn staleness(&mut self, staleness: &Staleness) {
        use Staleness::*;
        match staleness {
            Misled(advice) => self.advice(advice),
            DiallingSilent(old) => {
                self.add("DiallingSilent");
                self.target(*old);
            }
            AwaitingSilent { old, lacks_timeout } => {
                self.add(("AwaitingSilent", lacks_timeout));
                self.target(*old);
            }
            UnsyncedReplica(id, _, errors) => self.add(("UnsyncedReplica", id, errors)),
            UnavailableReplica(id, obstacle) => {
                self.add(("UnavailableReplica", id));
                self.servers(obstacle);
            }
            // Without failed attempts, the old map is the obstacle, whichever node it leads to.
            Stays {
                evidence: None,
                reason: Some(reason @ StayReason::OldSlotMap(_)),
                ..
            } => self.stay_reason(reason),
            Stays {
                old,
                evidence,
                reason,
            } => {
                self.add("Stays");
                self.target(*old);
                if let Some((failure, total)) = evidence {
                    self.add(total.pattern(failure));
                    self.failure_kind(failure, total.all);
                }
                if let Some(reason) = reason {
                    self.stay_reason(reason);
                }
            }
            Searching | Held(..) | OldAddress(..) | LostReplica(_) | FrozenSentinel(_) => {
                self.add(staleness);
            }
        }
    }

    /// Adds the target by its name, which a node shares with its address.
    fn target(&mut self, target: StaleTarget) {
        let names = self.plan.names();
        match target {
            StaleTarget::Host(host) => self.add(names.host(host)),
            StaleTarget::Vacant(address) => self.add(names.listener(address)),
        }
    }

    fn stay_reason(&mut self, reason: &StayReason) {
        use CommandOutcome::{Error, Redirect, Served};
        use StayReason::*;
        match reason {
            Misled(advice) => self.advice(advice),
            OldSlotMap(Some(Served | Error(_) | Redirect)) => self.add("OldSlotMapAfterReply"),
            NotAskedAgain(_) | OldSlotMap(_) | UselessSlotMap | WrongSlotMap(..)
            | NameLeadsThere(_) | Lookup(..) | KeptConnection(_) | IgnoresSwitches
            | SwitchNotReceived | SwitchNotApplied => self.add(reason),
        }
    }

    fn advice(&mut self, advice: &WrongAdvice) {
        use WrongAdvice::*;
        match advice {
            OldPrimary(adviser, id, Some((ReplicaOfSender::Sentinel { by, .. }, at))) => {
                self.add(("DemotedBySentinel", adviser, id, by, at));
            }
            MarkedDown(..) | OldPrimary(..) | LeaderNotSwitched(..) => self.add(advice),
        }
    }
}

#[cfg(test)]
mod tests {
    use rebound_net::HostId;
    use rebound_scenario::results::ReadOrWrite;
    use rebound_scenario::scenario::parse;
    use rebound_server::valkey::NodeId;

    use super::*;
    use crate::diagnosis::attempts::FailureCount;
    use crate::words::Wording;

    /// Returns obstacles that differ in shown facts, and others that differ only in hidden ones.
    fn obstacles() -> Vec<Obstacle> {
        use AttemptFailure::{NotAccepted, Refused, Unanswered, Unsent};
        let mut obstacles = vec![
            Obstacle::Delay(ClientActivity::NoDemand(ReadOrWrite::Read)),
            Obstacle::Delay(ClientActivity::NoDemand(ReadOrWrite::Write)),
            Obstacle::Delay(ClientActivity::ThinkTime(ReadOrWrite::Write)),
            Obstacle::Servers(ServerObstacle::TooFewReplicas(NodeId(0))),
            Obstacle::Servers(ServerObstacle::TooFewReplicas(NodeId(1))),
        ];

        for host in [HostId(0), HostId(1)] {
            let stays = |evidence, reason| {
                Obstacle::Stale(Staleness::Stays {
                    old: StaleTarget::Host(host),
                    evidence,
                    reason,
                })
            };
            obstacles.push(stays(None, None));
            for outcome in [
                CommandOutcome::Served,
                CommandOutcome::Redirect,
                CommandOutcome::TimedOut,
            ] {
                obstacles.push(stays(None, Some(StayReason::OldSlotMap(Some(outcome)))));
            }

            for failure in [Refused(host), NotAccepted(host), Unanswered(host), Unsent] {
                obstacles.push(Obstacle::Delay(ClientActivity::IdleAfter(failure.clone())));
                for (reads, writes) in [(1, 0), (0, 1), (3, 0), (0, 3), (1, 2), (2, 1)] {
                    let all = reads + writes;
                    let total = FailureCount { all, reads, writes };
                    let problem = PathProblem::Failing(failure.clone(), total);
                    obstacles.push(Obstacle::Unreachable(problem));
                    obstacles.push(Obstacle::Rejected(failure.clone(), total));
                    obstacles.push(stays(Some((failure.clone(), total)), None));
                }
            }
        }
        obstacles
    }

    #[test]
    fn obstacles_share_an_identity_exactly_if_a_report_shows_the_same_facts() {
        let scenario = "{name: pair, nodes: [{name: a}, {name: b, replica_of: a}]}";
        let plan = parse(scenario, "pair.yaml").unwrap();
        let described: Vec<_> = obstacles()
            .iter()
            .map(|obstacle| {
                let clause = Wording(&plan).obstacle("app", obstacle);
                (ObstacleId::of(obstacle, &plan), clause.text)
            })
            .collect();

        for (id, text) in &described {
            for (other_id, other_text) in &described {
                assert_eq!(id == other_id, text == other_text, "{text} / {other_text}");
            }
        }
    }
}
