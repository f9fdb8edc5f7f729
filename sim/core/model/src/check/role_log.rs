//! A log of role changes and election events, from which checks derive the cause of a finding.

use super::primaries::NodeRoleOrDown;
use crate::trace::Event;
pub(super) use rebound_diagnosis::state::{RoleLogEntry, RoleTransition};
use rebound_engine::{Time, memory};
use rebound_server::valkey::{
    Addr, ClusterEvent, FailoverEnd, MigrationStep, NodeId, ProcessEvent, ServerEvent,
};

/// The role changes and cluster election events of a run, in order of time.
#[derive(Default)]
pub(super) struct RoleLog {
    entries: Vec<RoleLogEntry>,
    elections: Vec<(Time, NodeId, ClusterEvent)>,
    /// The new targets of host names. A name with several has an entry for each.
    name_targets: Vec<(Time, Addr, NodeId)>,
}

impl RoleLog {
    pub(super) fn observe(&mut self, at: Time, event: &Event) {
        if let Some((node, status)) = NodeRoleOrDown::from_event(event) {
            let became = match status {
                NodeRoleOrDown::Primary => RoleTransition::Primary,
                NodeRoleOrDown::Replica => RoleTransition::Replica,
                NodeRoleOrDown::Gone => RoleTransition::Dead,
            };
            self.record_transition(at, node, became);
        } else if let Event::Node(node, ServerEvent::Failover { how, .. }) = *event
            && how == FailoverEnd::Forced
        {
            self.record_transition(at, node, RoleTransition::Forced);
        } else if let Event::Node(node, ServerEvent::Cluster(what)) = *event
            && affects_ownership(node, what)
        {
            self.elections.push((at, node, what));
        } else if let Event::Node(node, ServerEvent::Process(ProcessEvent::ReachedBy { name })) =
            *event
        {
            self.name_targets.push((at, name, node));
        }
    }

    fn record_transition(&mut self, at: Time, node: NodeId, became: RoleTransition) {
        // A node also reports its role whenever its replication link changes.
        if self.changes_of(node).next_back().map(|last| last.became) != Some(became) {
            self.entries.push(RoleLogEntry { at, node, became });
        }
    }

    /// Returns the last time up to `time` at which `name` was repointed, and its targets since then.
    pub(super) fn name_targets(&self, name: Addr, time: Time) -> Option<(Time, Vec<NodeId>)> {
        let entries = || {
            self.name_targets
                .iter()
                .filter(|(at, own, _)| *own == name && *at <= time)
        };
        let (since, ..) = entries().next_back()?;
        let latest = entries().filter(|(at, ..)| at == since);
        Some((*since, latest.map(|(.., node)| *node).collect()))
    }

    /// Returns the role changes of `node`, oldest first.
    pub(super) fn changes_of(
        &self,
        node: NodeId,
    ) -> impl DoubleEndedIterator<Item = &RoleLogEntry> {
        self.entries.iter().filter(move |entry| entry.node == node)
    }

    /// Returns the changes after `since`, up to and including `until`. The initial roles are thus
    /// excluded.
    pub(super) fn changes_between(
        &self,
        since: Time,
        until: Time,
    ) -> impl Iterator<Item = &RoleLogEntry> {
        let all = self.entries.iter();
        all.filter(move |entry| since < entry.at && entry.at <= until)
    }

    /// Returns whether `node` was a primary just before `at`.
    pub(super) fn was_primary_before(&self, node: NodeId, at: Time) -> bool {
        let before = self.changes_of(node).take_while(|entry| entry.at < at);
        let last = before.last();
        last.is_some_and(|last| last.became == RoleTransition::Primary)
    }

    /// Returns the change by which a node that `is_member` accepts stopped being a primary at exactly
    /// `at`. Unless that is the start of the run, the node may have been promoted in the same instant.
    pub(super) fn primary_lost_among(
        &self,
        at: Time,
        is_member: &dyn Fn(NodeId) -> bool,
    ) -> Option<&RoleLogEntry> {
        let losses = || {
            self.entries.iter().enumerate().filter(move |(_, entry)| {
                entry.at == at
                    && is_member(entry.node)
                    && matches!(entry.became, RoleTransition::Replica | RoleTransition::Dead)
            })
        };
        let follows_promotion = |position: usize, node: NodeId| {
            self.entries[..position].iter().any(|entry| {
                entry.at == at && entry.node == node && entry.became == RoleTransition::Primary
            })
        };
        losses()
            .find(|(_, entry)| self.was_primary_before(entry.node, at))
            .or_else(|| {
                losses().find(|(position, entry)| {
                    at > Time::ZERO && follows_promotion(*position, entry.node)
                })
            })
            .map(|(_, entry)| entry)
    }

    /// Returns the change by which a node became a primary at exactly `at`.
    pub(super) fn promotion_at(&self, at: Time) -> Option<&RoleLogEntry> {
        let mut all = self.entries.iter();
        all.find(|entry| entry.at == at && entry.became == RoleTransition::Primary)
    }

    /// Returns whether `node` was a primary throughout the period.
    pub(super) fn was_primary(&self, node: NodeId, since: Time, until: Time) -> bool {
        let mut last = None;
        for entry in self.changes_of(node).take_while(|entry| entry.at < until) {
            if entry.at > since && entry.became != RoleTransition::Primary {
                return false;
            }
            last = Some(entry);
        }
        last.is_some_and(|last| last.at <= since && last.became == RoleTransition::Primary)
    }

    /// Returns the election events of a period, including both ends, each with its node.
    pub(super) fn elections_between(
        &self,
        since: Time,
        until: Time,
    ) -> impl Iterator<Item = &(Time, NodeId, ClusterEvent)> {
        let within = move |(at, _, _): &&(Time, NodeId, ClusterEvent)| since <= *at && *at <= until;
        self.elections.iter().filter(within)
    }

    /// Returns the number of votes for `to` in `epoch`.
    pub(super) fn vote_count(&self, to: NodeId, epoch: u64) -> usize {
        let vote = ClusterEvent::Voted { to, epoch };
        let votes = self.elections.iter().filter(|(_, _, what)| *what == vote);
        votes.count()
    }

    /// Returns the latest epoch below `before` in which `node` received a vote.
    pub(super) fn last_voted(&self, node: NodeId, before: u64) -> Option<u64> {
        let epochs = self.elections.iter().filter_map(|(_, _, what)| {
            let ClusterEvent::Voted { to, epoch } = *what else {
                return None;
            };
            (to == node && epoch < before).then_some(epoch)
        });
        epochs.max()
    }

    pub(super) fn memory(&self) -> u64 {
        memory::of_list::<RoleLogEntry>(self.entries.len())
            + memory::of_list::<(Time, NodeId, ClusterEvent)>(self.elections.len())
    }
}

/// Returns whether the event is part of an election, or moves slots to or from `node`.
fn affects_ownership(node: NodeId, what: ClusterEvent) -> bool {
    match what {
        ClusterEvent::Failed { .. }
        | ClusterEvent::CannotFailOver { .. }
        | ClusterEvent::ElectionPlanned { .. }
        | ClusterEvent::ElectionMoved { .. }
        | ClusterEvent::ElectionReset { .. }
        | ClusterEvent::ElectionStarted { .. }
        | ClusterEvent::ElectionWon { .. }
        | ClusterEvent::Voted { .. }
        | ClusterEvent::VoteRefused { .. } => true,
        ClusterEvent::SlotsMoved { to, .. } => to == node,
        ClusterEvent::SlotMigration { step, .. } => {
            matches!(step, MigrationStep::Succeeds | MigrationStep::Undone)
        }
        ClusterEvent::PossiblyFailing { .. }
        | ClusterEvent::Reachable { .. }
        | ClusterEvent::State { .. }
        | ClusterEvent::ManualFailoverStarted { .. }
        | ClusterEvent::ManualFailoverEnded { .. }
        | ClusterEvent::EpochTaken { .. }
        | ClusterEvent::ShardJoined { .. }
        | ClusterEvent::NodeMet { .. }
        | ClusterEvent::NodeForgotten { .. } => false,
    }
}
