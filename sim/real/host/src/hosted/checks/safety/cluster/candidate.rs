//! The rules for starting and winning an election: "Replica election and promotion" and "Replica
//! rank", `clusterHandleReplicaFailover` (9.1.2, cluster_legacy.c:5634) and
//! `clusterHandleManualFailover` (cluster_legacy.c:6033).

use std::collections::BTreeSet;

use rebound_engine::{Duration, Time};
use rebound_sim::results::Cause;
use rebound_sim::valkey::ClusterFailover;

use super::ClusterNodeRules;
use super::bus::{BusMessageBody, ClusterNodeName, ParsedBusMessage};
use super::unlogged::WitnessedAction;
use crate::hosted::checks::safety::context::{RuleContext, has_word, majority};
use crate::server_log::ClusterLogEvent;

/// The kinds of `CLUSTER FAILOVER`. Each skips more safeguards than the one before.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum RequestedFailoverKind {
    Coordinated,
    Force,
    Takeover,
}

/// The state of a node as a candidate.
#[derive(Debug, Default)]
pub(super) struct CandidateState {
    /// The strongest manual failover that was requested since the node's last promotion.
    requested: Option<RequestedFailoverKind>,
    /// The offsets that paused primaries have announced.
    paused_offsets: Vec<(ClusterNodeName, u64)>,
    /// The number of `paused_offsets` from before the latest manual failover.
    outdated_offsets: usize,
    /// The epoch of the latest election.
    election_epoch: u64,
    /// The time at which the next election was planned, and the replicas that were ahead then.
    planned_election: Option<(Time, BTreeSet<ClusterNodeName>)>,
    /// The votes that count for the latest election, each with its epoch.
    votes: BTreeSet<(ClusterNodeName, u64)>,
    /// The node's current epoch when its primary last stopped being `FAIL`.
    recovery_epoch: u64,
    /// The last time at which the replication link was up.
    pub(super) replicated_at: Option<Time>,
}

impl CandidateState {
    fn request(&mut self, kind: RequestedFailoverKind) {
        self.requested = self.requested.max(Some(kind));
    }

    pub(super) fn on_failover_requested(&mut self, words: &[&str]) {
        self.request(if has_word(words, "TAKEOVER") {
            RequestedFailoverKind::Takeover
        } else if has_word(words, "FORCE") {
            RequestedFailoverKind::Force
        } else {
            RequestedFailoverKind::Coordinated
        });
    }

    /// Handles a log line. Real clients and a primary that shuts down also request failovers.
    pub(super) fn on_log_event(&mut self, event: ClusterLogEvent<'_>) {
        if let ClusterLogEvent::ManualFailoverAccepted { how, .. } = event {
            match how {
                ClusterFailover::Takeover => self.request(RequestedFailoverKind::Takeover),
                ClusterFailover::Force => self.request(RequestedFailoverKind::Force),
                ClusterFailover::Agreed => {
                    self.request(RequestedFailoverKind::Coordinated);
                    self.outdated_offsets = self.paused_offsets.len();
                }
            }
        } else if let ClusterLogEvent::ElectionPlanned { .. } = event {
            self.votes.clear();
        }
    }

    /// Records that the node has sent `MFSTART`.
    pub(super) fn ask_for_pause(&mut self) {
        self.request(RequestedFailoverKind::Coordinated);
        let outdated = std::mem::take(&mut self.outdated_offsets);
        self.paused_offsets.drain(..outdated);
    }

    pub(super) fn read(&mut self, message: &ParsedBusMessage) {
        if message.paused {
            self.paused_offsets.push((message.sender, message.offset));
        }
        // A late vote that arrives between planning and starting the next election counts in every
        // release. `unvoted-election` reports that.
        if message.body == BusMessageBody::Vote && message.current_epoch >= self.election_epoch {
            self.votes.insert((message.sender, message.current_epoch));
        }
    }
}

impl ClusterNodeRules {
    /// Returns the other replicas of the node's primary that can fail over and are beyond `offset`.
    fn replicas_ahead(&self, offset: u64) -> BTreeSet<ClusterNodeName> {
        let primary = self.previous_view.myself().primary;
        let ahead = self.headers.iter().filter(|(name, header)| {
            primary.is_some()
                && [header.primary, self.previous_view.primary_of(**name)] == [primary; 2]
                && !header.no_failover
                && header.offset > offset
        });
        ahead.map(|(name, _)| *name).collect()
    }

    /// Judges the rank with which the node plans an election at its replication `offset`.
    pub(super) fn judge_rank(&mut self, rank: u64, offset: u64, context: &mut RuleContext) {
        let ahead = self.replicas_ahead(offset);
        if let Some(other) = ahead.first()
            && rank < ahead.len() as u64
            && self.candidate.requested.is_none()
            && self.previous_view.myself().primary == self.saved.myself().primary
        {
            let text = format!(
                "took rank {rank} with offset {offset}, although {other} had announced offset {}.",
                self.headers[other].offset
            );
            context.report(Cause::RankIgnored, text);
        }
        self.candidate.planned_election = Some((context.now, ahead));
    }

    /// Judges the first copy of a request for votes.
    pub(super) fn judge_vote_request(
        &mut self,
        request: &ParsedBusMessage,
        context: &mut RuleContext,
    ) {
        let epoch = request.current_epoch;
        if epoch <= self.candidate.election_epoch {
            return;
        }
        self.candidate.election_epoch = epoch;
        let Some(primary) = request.primary else {
            return;
        };

        // The `FAIL` flag may have been cleared since the election began, or be missing from a
        // `nodes.conf` that the node could not save.
        let has_failed = self.previous_view.has_failed(primary)
            || self.saved.has_failed(primary)
            || self.candidate.recovery_epoch >= epoch
            || context.cannot_save;
        match self.candidate.requested {
            None if has_failed => self.judge_automatic_election(request, context),
            None => {
                let text = format!(
                    "asked for votes in epoch {epoch}, although it had not marked its primary \
                     {primary} as FAIL and no manual failover was requested."
                );
                context.report(Cause::ElectionWithoutFailure, text);
            }
            // A full resync resets the offset to zero.
            Some(RequestedFailoverKind::Coordinated) if !has_failed && request.offset > 0 => {
                let offsets = self.candidate.paused_offsets.iter();
                let offsets = offsets.filter(|(node, _)| *node == primary);
                let lag = match offsets.map(|(_, offset)| *offset).min() {
                    Some(paused) if paused <= request.offset => return,
                    Some(paused) => format!("its paused primary {primary} was at offset {paused}"),
                    None => format!("its primary {primary} had not announced a pause"),
                };
                let text = format!(
                    "asked for votes for a manual failover in epoch {epoch} at offset {}, but {lag}.",
                    request.offset
                );
                context.report(Cause::FailoverBeforeCatchUp, text);
            }
            Some(_) => {}
        }
    }

    /// Judges an election that follows a failure: the replica must be allowed to fail over, have
    /// recent data, and have waited for the replicas that are ahead of it.
    fn judge_automatic_election(&mut self, request: &ParsedBusMessage, context: &mut RuleContext) {
        let epoch = request.current_epoch;
        let timeout = self.config.cluster_node_timeout;
        if request.no_failover {
            let text =
                format!("asked for votes in epoch {epoch} despite cluster-replica-no-failover.");
            context.report(Cause::IneligibleCandidate, text);
        }

        // The server subtracts one node timeout from the age, and measures it in whole seconds.
        let factor = u64::from(self.config.cluster_replica_validity_factor);
        let limit = timeout.times(factor + 1)
            + Duration::secs(u64::from(self.config.repl_ping_replica_period) + 2);
        let age = match self.candidate.replicated_at {
            // `untimed` means that the server's timers cannot be predicted, as after a clock jump.
            _ if factor == 0 || context.untimed => None,
            None => Some("it had not replicated since its start".to_owned()),
            Some(at) => (context.is_past(at, limit))
                .then(|| format!("its link had been down for {}", context.elapsed_since(at))),
        };
        if let Some(age) = age {
            let text = format!(
                "asked for votes in epoch {epoch}, although {age} and \
                 cluster-replica-validity-factor is {factor}."
            );
            context.report(Cause::IneligibleCandidate, text);
        }

        // Valkey 9.0 has the shortest delay for each rank. Earlier versions wait a second.
        let step = Duration::millis((timeout.as_nanos() / 30_000_000).min(500) * 2);
        if let Some((planned, ahead)) = self.candidate.planned_election.take()
            && let Some(other) = ahead
                .intersection(&self.replicas_ahead(request.offset))
                .next()
            && !context.untimed
            && context.now < planned + step
        {
            let text = format!(
                "asked for votes in epoch {epoch} only {} after planning the election, although \
                 {other} had announced a higher offset.",
                context.elapsed_since(planned)
            );
            context.report(Cause::RankIgnored, text);
        }
    }

    /// Judges the change between the two views if the node has taken its primary's place.
    pub(super) fn judge_promotion(&mut self, context: &mut RuleContext) {
        if self.previous_view.own_primary_has_failed() && !self.saved.own_primary_has_failed() {
            self.candidate.recovery_epoch = self.saved.current_epoch;
        }

        // A promotion turns a replica into a primary with slots.
        let Some(primary) = self.previous_view.myself().primary else {
            // Votes that arrive after a victory do not count for a later promotion.
            self.candidate.votes.clear();
            return;
        };
        if !self.saved.myself().is_voter {
            return;
        }

        let requested = self.candidate.requested.take();
        let election = self.candidate.election_epoch;
        let votes = std::mem::take(&mut self.candidate.votes).len();

        // From 9.0 on, a node also takes the slots of a primary that declares itself its replica.
        let follows =
            |header: &super::LatestBusHeader| header.primary == Some(self.previous_view.me);
        let inherited = &self
            .previous_view
            .nodes
            .get(&primary)
            .map(|node| &node.slots);
        let is_takeover = requested == Some(RequestedFailoverKind::Takeover);
        let was_handed_over = self.headers.get(&primary).is_some_and(follows);
        // An operator may have assigned slots by hand, which needs no election.
        let was_given_slots = context.resharded && *inherited != Some(&self.saved.myself().slots);
        if is_takeover || was_handed_over || was_given_slots {
            return;
        }

        let voters = self.voter_count();
        let epoch = self.saved.myself().epoch;
        // The trace takes the victory from here if the log lacks it.
        if votes > 0 && epoch == election {
            self.unlogged.witness(WitnessedAction::Victory(epoch));
        }
        if votes < majority(voters) {
            let text = format!(
                "replaced {primary} with config epoch {epoch} and the votes of {votes} of {voters} \
                 primaries."
            );
            context.report(Cause::LeaderWithoutMajority, text);
        } else if epoch < election {
            let text =
                format!("won the election of epoch {election}, but kept config epoch {epoch}.");
            context.report(Cause::StaleConfigEpoch, text);
        }
    }
}
