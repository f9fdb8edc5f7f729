//! The provenance of a lost write: the nodes that had it, discarded it, or were promoted without
//! it.

use super::role_log::RoleTransition;
use super::{Cause, CheckState, NodeAtEnd, RunEnd};
use rebound_client::ClientId;
use rebound_engine::Time;
use rebound_scenario::results::Owner;
use rebound_scenario::scenario::QuotedName;
use rebound_server::valkey::{DroppedWrites, NodeId, WriteId, WriteLossCause};

/// A lost write, with the state needed to trace it through the nodes of its shard.
pub(super) struct LostWriteAnalysis<'a> {
    pub(super) state: &'a CheckState,
    pub(super) ending: &'a RunEnd<'a>,
    /// The node that acknowledged it, if the address belongs to one.
    pub(super) acknowledged_by: Option<NodeId>,
    /// The time at which the acknowledgement reached the client.
    pub(super) at: Time,
    pub(super) write: WriteId,
}

/// The fate of the write on one node.
enum WriteFateOnNode<'a> {
    /// The node discarded the dataset that contained it.
    Dropped(&'a DroppedWrites),
    /// The node died with it, and has not restarted.
    Died,
    /// The node still has it, but is a replica.
    Keeps,
    /// The node was already a primary when the write was acknowledged, and never had it.
    NeverHad,
    /// The node was promoted without it. `by_force` is the node that ran `FAILOVER FORCE`, if any.
    Promoted { by_force: Option<NodeId> },
}

impl LostWriteAnalysis<'_> {
    /// Returns the node that answers for the write: the one that acknowledged it, or the one to
    /// which a migration has since moved its key.
    fn holder(&self) -> Option<NodeId> {
        self.migration_target().or(self.acknowledged_by)
    }

    /// Returns a node of another shard that has had the write, preferably a primary.
    fn migration_target(&self) -> Option<NodeId> {
        let shards = self.state.primaries.shards();
        let home = shards.shard_before(self.at, self.acknowledged_by?);
        let is_foreign =
            |id| shards.shard_before(self.at, id) != home && shards.shard_of(id) != home;
        let has_had = |node: &NodeAtEnd<'_>| {
            node.data.has(self.write) || node.dropped.iter().any(|writes| writes.has(self.write))
        };
        let was_primary = |id: &NodeId| {
            let mut changes = self.state.role_log.changes_of(*id);
            changes.any(|entry| entry.became == RoleTransition::Primary)
        };

        let nodes = (0..).map(NodeId).zip(&self.ending.nodes);
        let holders = nodes.filter(|(id, node)| is_foreign(*id) && has_had(node));
        holders.map(|(id, _)| id).min_by_key(|id| !was_primary(id))
    }

    /// Derives the cause from the earliest fact.
    pub(super) fn cause(&self) -> Cause {
        // The node that acknowledged the write did have it, so its lack shows no second history.
        let facts = self.facts().filter(|(_, node, fate)| {
            !matches!(fate, WriteFateOnNode::NeverHad) || self.acknowledged_by != Some(*node)
        });

        match facts.min_by_key(|(at, _, _)| *at) {
            Some((_, _, WriteFateOnNode::Dropped(dropped))) => match dropped.how {
                WriteLossCause::BySnapshot { .. } => Cause::Snapshot,
                WriteLossCause::ByRestart => Cause::Restart,
                WriteLossCause::WithSlots => Cause::OtherShard,
            },
            Some((_, _, WriteFateOnNode::Died)) => Cause::Crash,
            Some((_, _, WriteFateOnNode::NeverHad)) => Cause::TwoHistories,
            Some((_, _, WriteFateOnNode::Promoted { by_force: Some(_) })) => Cause::Force,
            Some((at, _, WriteFateOnNode::Promoted { by_force: None })) => {
                if self.died_before(at) {
                    Cause::Crash
                } else {
                    Cause::Promotion
                }
            }
            Some((_, _, WriteFateOnNode::Keeps)) | None => Cause::Unseen,
        }
    }

    /// Returns whether no node has ever had the write.
    pub(super) fn was_never_stored(&self) -> bool {
        self.ending.nodes.iter().all(|node| {
            let mut dropped = node.dropped.iter();
            !node.data.has(self.write) && !dropped.any(|writes| writes.has(self.write))
        })
    }

    /// Returns the owner of the loss. `client` is the writer, if it is an application.
    pub(super) fn owner(&self, cause: Cause, client: Option<ClientId>) -> Owner {
        let has_write = |id: NodeId, at: Time| {
            let Some(node) = self.ending.nodes.get(usize::from(id.0)) else {
                return false;
            };
            let drops_later = node
                .dropped
                .iter()
                .any(|dropped| dropped.at >= at && dropped.has(self.write));
            self.at <= at && (drops_later || node.data.has(self.write))
        };

        let service = &self.state.service;
        if service.is_lost_by_election(has_write) {
            Owner::Servers
        } else {
            service.owner_of_lost_write(cause, client, self.holder(), self.at)
        }
    }

    /// Returns the times of the earliest and the latest fact.
    pub(super) fn period(&self) -> (Time, Time) {
        let times = || self.facts().map(|(at, _, _)| at);
        (
            times().min().unwrap_or(self.at),
            times().max().unwrap_or(self.at),
        )
    }

    /// Describes the facts in order of time. Each sentence has a leading space.
    pub(super) fn describe(&self) -> String {
        let mut facts: Vec<_> = self.facts().collect();
        facts.sort_by_key(|(at, _, _)| *at);
        let moved = (self.migration_target()).map(|target| {
            format!(
                " Its key then moved to {}.",
                self.state.plan.quoted_node(target)
            )
        });
        let sentences = facts
            .iter()
            .map(|(at, node, fact)| format!(" {}.", self.describe_one(*at, *node, fact)));
        moved.into_iter().chain(sentences).collect()
    }

    /// Returns the facts of all nodes in the write's shard, with their times.
    fn facts(&self) -> impl Iterator<Item = (Time, NodeId, WriteFateOnNode<'_>)> {
        let nodes = (0..).map(NodeId).zip(&self.ending.nodes);
        let shards = self.state.primaries.shards();
        let holder = self.holder();
        let its = nodes.filter(move |(id, _)| {
            holder.is_none_or(|by| {
                let shard = shards.shard_before(self.at, by);
                shards.shard_before(self.at, *id) == shard || shards.shard_of(*id) == shard
            })
        });
        its.flat_map(|(id, node)| {
            let dropped = node.dropped.iter().filter(|d| d.has(self.write));
            let dropped = dropped.map(|dropped| (dropped.at, WriteFateOnNode::Dropped(dropped)));
            let others = self
                .remaining_copy(id, node)
                .into_iter()
                .chain(self.promotion_fact(id, node));
            dropped.chain(others).map(move |(at, fact)| (at, id, fact))
        })
    }

    fn describe_one(&self, at: Time, node: NodeId, fact: &WriteFateOnNode<'_>) -> String {
        let name = self.state.plan.quoted_node(node);
        match fact {
            WriteFateOnNode::Dropped(dropped) => self.describe_drop(name, dropped),
            WriteFateOnNode::Died => {
                format!("{name} went down at {at} with the write, and is still down")
            }
            WriteFateOnNode::Keeps => format!("{name} has it at the end, and is a replica"),
            // Rebound reads a real server's keys as a client does, and a node may refuse that.
            WriteFateOnNode::NeverHad if self.acknowledged_by == Some(node) => {
                "No primary returns it at the end of the run".to_owned()
            }
            WriteFateOnNode::NeverHad => format!("{name}, a primary since {at}, never had it"),
            WriteFateOnNode::Promoted { by_force } => {
                let forced = by_force.map_or(String::new(), |by| {
                    format!(
                        ": {} had forced the failover",
                        self.state.plan.quoted_node(by)
                    )
                });
                let missed = self.downtime_sentence(node);
                format!("{name} became a primary at {at} without it{forced}{missed}")
            }
        }
    }

    /// Returns a sentence that follows another, if `node` was down when the write was made.
    fn downtime_sentence(&self, node: NodeId) -> String {
        let mut changes = self.state.role_log.changes_of(node).rev();
        let then = changes.find(|entry| entry.at <= self.at);
        let Some(died) = then.filter(|entry| entry.became == RoleTransition::Dead) else {
            return String::new();
        };
        let name = self.state.plan.quoted_node(node);
        format!(
            ". {name} had been down since {} when the write was made",
            died.at
        )
    }

    fn describe_drop(&self, name: QuotedName<'_>, dropped: &DroppedWrites) -> String {
        let DroppedWrites {
            at,
            how,
            before,
            after,
            ..
        } = dropped;
        let how = match how {
            WriteLossCause::BySnapshot { of } => {
                let of = self.state.plan.names().quoted().listener(*of);
                format!("in a full resync from {of}")
            }
            WriteLossCause::ByRestart => "when it restarted".to_owned(),
            WriteLossCause::WithSlots => {
                return format!(
                    "{name} had deleted it by {at}, because the slot belonged to another shard"
                );
            }
        };
        // A primary without a backlog does not advance its offset.
        if before == after {
            return format!("{name} discarded it at {at}, {how}");
        }
        format!("{name} discarded it at {at}, {how}: its offset went from {before} to {after}")
    }

    /// Returns the fact for a node that still has the write.
    fn remaining_copy(
        &self,
        id: NodeId,
        node: &NodeAtEnd<'_>,
    ) -> Option<(Time, WriteFateOnNode<'_>)> {
        if !node.data.has(self.write) {
            return None;
        }
        if node.is_alive {
            return Some((self.ending.at, WriteFateOnNode::Keeps));
        }
        let died = self.state.role_log.changes_of(id).next_back()?;
        Some((died.at, WriteFateOnNode::Died))
    }

    /// Returns the fact for a final primary that never had the write.
    fn promotion_fact(
        &self,
        id: NodeId,
        node: &NodeAtEnd<'_>,
    ) -> Option<(Time, WriteFateOnNode<'_>)> {
        let had = node.dropped.iter().any(|dropped| dropped.has(self.write));
        if had || !node.is_primary || !node.is_alive {
            return None;
        }
        let at = self.state.role_log.changes_of(id).next_back()?.at;
        let fact = if at <= self.at {
            WriteFateOnNode::NeverHad
        } else {
            WriteFateOnNode::Promoted {
                by_force: self.acknowledger_that_became(RoleTransition::Forced, at),
            }
        };
        Some((at, fact))
    }

    /// Returns whether the acknowledging node died before the promotion.
    fn died_before(&self, promoted: Time) -> bool {
        self.acknowledger_that_became(RoleTransition::Dead, promoted)
            .is_some()
    }

    /// Returns the [holder](Self::holder) if it entered `became` between the write and the promotion.
    fn acknowledger_that_became(&self, became: RoleTransition, promoted: Time) -> Option<NodeId> {
        let by = self.holder()?;
        let mut entries = self.state.role_log.changes_of(by);
        let meanwhile = entries
            .any(|entry| entry.became == became && self.at <= entry.at && entry.at <= promoted);
        meanwhile.then_some(by)
    }
}
