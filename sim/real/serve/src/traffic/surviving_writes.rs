//! Finds the writes of real clients that the final data contain, and among them the pops whose
//! element never reached the client. If a failover has undone a pop, the element is back in its list.

use std::collections::BTreeMap;

use rebound_sim::check::{NodeAtEnd, RawFinding};
use rebound_sim::observed::UnjudgedRun;
use rebound_sim::results::Cause;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{NodeId, WriteId};

use super::commands::{ClientCommands, ObservedCommand};
use super::unanswered::REPLY_TIME;
use super::wake_ups;
use crate::classify::RepeatEffect;
use crate::observer::{AttemptId, AttemptOutcome, RequestAttempt};

/// The commands of a run, with the data that they have left.
pub(super) struct SurvivingWrites<'a> {
    plan: &'a Plan,
    all: &'a ClientCommands,
    /// The primaries, and all nodes of a shard that has none.
    holders: Vec<NodeAtEnd<'a>>,
}

fn contains(node: &NodeAtEnd<'_>, attempt: &RequestAttempt) -> bool {
    !attempt.writes.is_empty() && node.data.has(WriteId(attempt.writes.start))
}

impl<'a> SurvivingWrites<'a> {
    pub(super) fn new(plan: &'a Plan, all: &'a ClientCommands, run: &'a UnjudgedRun) -> Self {
        let nodes = || {
            (0..)
                .map(|node| plan.root_of(NodeId(node)))
                .take(plan.nodes.len())
                .zip(run.nodes())
        };
        let serves = |node: &NodeAtEnd<'_>| node.is_primary && node.is_alive;

        // The live primaries hold the final data. In a shard without one, every node counts.
        let served: Vec<_> = nodes()
            .filter(|(_, node)| serves(node))
            .map(|(shard, _)| shard)
            .collect();
        let holders = nodes().filter(|(shard, node)| serves(node) || !served.contains(shard));
        SurvivingWrites {
            plan,
            all,
            holders: holders.map(|(_, node)| node).collect(),
        }
    }

    fn server_name(&self, attempt: &RequestAttempt) -> &str {
        self.plan
            .names()
            .host_at(self.all.connection_of(attempt).server())
    }

    fn text_of(&self, attempt: &RequestAttempt) -> &str {
        self.all
            .facts
            .texts
            .request(attempt.request)
            .unwrap_or_default()
    }

    /// Returns the most attempts of a command whose writes one node has at the end.
    pub(super) fn of_command(&self, command: &ObservedCommand) -> Vec<AttemptId> {
        let attempts = self.all.attempts_of(command);
        let in_data = |node| {
            let mut kept = attempts.clone();
            kept.retain(|id| contains(node, self.all.facts.attempt(*id)));
            kept
        };

        self.holders
            .iter()
            .map(in_data)
            .max_by_key(Vec::len)
            .unwrap_or_default()
    }

    /// Maps each write of a resend that a failover has undone to a surviving write of an earlier
    /// attempt. Such a command took effect once, so it is not lost.
    pub(super) fn surviving_originals(&self) -> BTreeMap<WriteId, WriteId> {
        let facts = &self.all.facts;
        let mut originals = BTreeMap::new();

        let survives =
            |attempt: &&RequestAttempt| self.holders.iter().any(|node| contains(node, attempt));
        for command in self.all.resent_commands() {
            let last = facts.attempt(command.last);
            if survives(&last) || last.repeat_effect.consumes() {
                continue;
            }
            let earlier = |id: &AttemptId| {
                let resend = self.all.resends.get(id)?;
                resend.is_certain.then_some(resend.earlier)
            };
            let attempts = std::iter::successors(earlier(&command.last), earlier);
            if let Some(original) = attempts.map(|id| facts.attempt(id)).find(survives) {
                let kept = WriteId(original.writes.start);
                originals.extend(last.writes.clone().map(|write| (WriteId(write), kept)));
            }
        }
        originals
    }

    /// Returns a finding for each pop that removed a job which its client never read.
    pub(super) fn find_lost_pops(&self) -> impl Iterator<Item = RawFinding> {
        (0..self.all.facts.attempts.len() as AttemptId)
            .filter(|id| self.has_lost_element(*id) && !wake_ups::is_token(self.all, *id))
            .filter_map(|id| self.describe_lost_pop(id))
    }

    fn has_lost_element(&self, id: AttemptId) -> bool {
        let facts = &self.all.facts;
        let pop = facts.attempt(id);
        if pop.repeat_effect != RepeatEffect::Removes || self.all.is_acknowledged(id) {
            return false;
        }
        if !self.holders.iter().any(|node| contains(node, pop)) {
            return false;
        }

        // A client may trim a list without reading, and every worker ends with the scenario.
        let closed = facts.end_of(self.all.connection_of(pop));
        let is_stopping =
            closed.since(pop.ended) <= REPLY_TIME && closed >= self.plan.limits.load_until;
        let is_troubled = !pop.is_served() || facts.delays.contains_key(&id);
        is_troubled || (pop.kind.is_blocking_pop() && !is_stopping)
    }

    fn describe_lost_pop(&self, id: AttemptId) -> Option<RawFinding> {
        let pop = self.all.facts.attempt(id);
        let connection = self.all.connection_of(pop);
        let closed = self.all.facts.end_of(connection);

        let fate = if pop.is_read {
            "its caller got an error"
        } else if pop.outcome == AttemptOutcome::Served {
            "the client never read the reply"
        } else {
            "the reply never reached the client"
        };
        let why = format!(
            "{} removed an element for {}, and {fate}. The connection ended at {closed}, and the \
             element is gone.",
            self.server_name(pop),
            self.text_of(pop)
        );

        let command = self.all.identify(self.all.command_of(id)?);
        Some(RawFinding {
            node: connection.node,
            ..RawFinding::of_command(Cause::LostPop, closed, command, why)
        })
    }
}
