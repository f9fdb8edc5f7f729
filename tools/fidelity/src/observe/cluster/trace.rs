//! Extracts a cluster's event history from the trace of a simulated run.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::Time;
use rebound_sim::client::{ClientEvent, CommandOutcome};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::{Event, Record, Sink};
use rebound_sim::valkey::{
    ClusterEvent, ClusterHealth, CommandKind, GateVerdict, HashSlot, ManualFailoverOutcome, NodeId,
    Reply, Resync, Role, ServerEvent,
};

use super::history::{ClusterHistory, ClusterMilestoneKind, ClusterNodeEvent, ShardWriteTimes};
use crate::observe::statistics::Millis;

/// A sink that keeps all trace records except the network's.
#[derive(Default)]
pub struct ClusterTraceSink(Vec<Record>);

impl Sink for ClusterTraceSink {
    fn record(&mut self, record: &Record) {
        if !matches!(record.event, Event::Net(_)) {
            self.0.push(*record);
        }
    }
}

impl ClusterTraceSink {
    /// Returns the records in time order.
    pub fn records(&self) -> &[Record] {
        &self.0
    }
}

/// Longest gap between two redirects of one chain. A longer gap means that an attempt failed and
/// the client backed off.
const MAX_CHAIN_GAP: Millis = 15.0;

#[derive(Copy, Clone)]
struct TracedCommand {
    write: bool,
    slot: HashSlot,
    hop: Millis,
    row: u32,
}

/// The state of the nodes at the current position in the trace.
#[derive(Default)]
struct TracedNodeStates {
    roles: BTreeMap<NodeId, Role>,
    /// Nodes that have joined another shard and have not sent `PSYNC` yet.
    joined: BTreeSet<NodeId>,
}

impl ClusterHistory {
    /// Builds the history of a model run of `plan` from `since` on.
    pub(crate) fn from_trace<'a>(
        name: String,
        plan: &Plan,
        since: Time,
        records: impl IntoIterator<Item = &'a Record>,
    ) -> ClusterHistory {
        let name_of = |node: NodeId| plan.node_name(node).to_lowercase();
        let mut history = ClusterHistory {
            name,
            end: plan.limits.load_until.since(since).as_nanos() as f64 / 1e6,
            ..ClusterHistory::default()
        };
        for (node, entry) in (0..).map(NodeId).zip(&plan.nodes) {
            history
                .nodes
                .insert(name_of(node), entry.replica_of.map(name_of));
        }

        let owners = plan.cluster.iter().flat_map(|cluster| &cluster.slots);
        let mut slots = Vec::new();
        for (node, ranges) in (0..).map(NodeId).zip(owners) {
            slots.extend(
                ranges
                    .iter()
                    .map(|(first, last)| ((first.0, last.0), name_of(node))),
            );
        }
        let keys_per_tag = plan
            .cluster
            .as_ref()
            .map_or(1, |cluster| cluster.keys_per_tag);

        let mut served = ShardWriteTimes::new(&slots);
        let mut open = BTreeMap::new();
        let mut traced = TracedNodeStates::default();
        for record in records {
            let at = (record.at.0 as f64 - since.0 as f64) / 1e6;
            #[expect(clippy::wildcard_enum_match_arm, reason = "few variants matter")]
            match record.event {
                Event::Node(node, event) => {
                    if let Some(what) =
                        history.read_server_event(plan, &mut traced, at, node, event)
                    {
                        history.add_milestone(at, name_of(node), what);
                    }
                }
                Event::Client(
                    client,
                    ClientEvent::Issued {
                        command,
                        kind,
                        keys,
                        ..
                    },
                ) => {
                    let entry = TracedCommand {
                        write: kind == CommandKind::Set,
                        slot: HashSlot::of_key(keys.key(0), keys_per_tag),
                        hop: Millis::NEG_INFINITY,
                        row: 0,
                    };
                    open.insert((client, command), entry);
                }
                Event::Client(client, ClientEvent::Hop { command, .. }) => {
                    if let Some(entry) = open.get_mut(&(client, command)) {
                        // Count the redirects in a row. A long pause begins a new chain.
                        entry.row = if at - entry.hop > MAX_CHAIN_GAP {
                            1
                        } else {
                            entry.row + 1
                        };
                        entry.hop = at;
                        if at > 0.0 {
                            history.redirects = history.redirects.max(entry.row);
                        }
                    }
                }
                Event::Client(
                    client,
                    ClientEvent::Ended {
                        command, outcome, ..
                    },
                ) => {
                    if let Some(entry) = open.remove(&(client, command))
                        && entry.write
                        && outcome == CommandOutcome::Served
                    {
                        served.add(entry.slot.0, at);
                    }
                }
                _ => {}
            }
        }

        history.milestones.retain(|milestone| milestone.at >= 0.0);
        history.outages = served.longest_outages(&history.nodes);
        history.normalize();
        history
    }

    /// Removes the node's last demotion. A real server logs a demotion only if it keeps its
    /// replication ID for a partial resync, and a node that joins another shard does not.
    fn forget_demotion(&mut self, node: &str) {
        let demoted =
            |m: &ClusterNodeEvent| m.node == node && m.what == ClusterMilestoneKind::Demoted;
        if let Some(last) = self.milestones.iter().rposition(demoted) {
            self.milestones.remove(last);
        }
    }

    /// Handles a server's trace event, and returns the milestone if it is one of that server.
    #[expect(clippy::wildcard_enum_match_arm, reason = "few variants matter")]
    fn read_server_event(
        &mut self,
        plan: &Plan,
        traced: &mut TracedNodeStates,
        at: Millis,
        node: NodeId,
        event: ServerEvent,
    ) -> Option<ClusterMilestoneKind> {
        let name_of = |node: NodeId| plan.node_name(node).to_lowercase();
        match event {
            ServerEvent::Cluster(event) => {
                if matches!(event, ClusterEvent::ShardJoined { .. }) {
                    traced.joined.insert(node);
                }
                milestone_of(node, event, &name_of)
            }
            ServerEvent::Role { role, .. } => {
                let initial_role = match plan.nodes[usize::from(node.0)].replica_of {
                    Some(_) => Role::Replica,
                    None => Role::Primary,
                };
                let before = traced.roles.insert(node, role).unwrap_or(initial_role);
                (before != role).then_some(match role {
                    Role::Primary => ClusterMilestoneKind::Promoted,
                    Role::Replica => ClusterMilestoneKind::Demoted,
                })
            }
            ServerEvent::Resync { peer, how } => {
                if let Some(replica) = plan.node_at(peer) {
                    if how == Resync::NoHistory && traced.joined.remove(&replica) {
                        self.forget_demotion(&name_of(replica));
                    }
                    let what = if how == Resync::Partial {
                        ClusterMilestoneKind::GoesOn
                    } else {
                        ClusterMilestoneKind::StartsOver
                    };
                    self.add_milestone(at, name_of(replica), what);
                }
                None
            }
            ServerEvent::Gate {
                peer,
                command: kind @ (CommandKind::Get | CommandKind::Set),
                verdict,
                ..
            } if at > 0.0 => {
                let readonly = plan
                    .client_at(peer)
                    .is_some_and(|client| plan.groups[plan.group_of(client.0).0].policy.readonly);
                if let Some(reply_kind) = describe_verdict(verdict) {
                    let after = if readonly { " after READONLY" } else { "" };
                    let reply_kind = format!("{}{after}: {reply_kind}", kind.name());
                    self.words.insert((name_of(node), reply_kind));
                }
                None
            }
            ServerEvent::Operator { reply, .. } if at >= 0.0 => {
                let reply = match reply {
                    Reply::Ok => "+OK",
                    Reply::Error(error) => error.text(),
                    _ => "another reply",
                };
                self.replies.push((name_of(node), reply.to_owned()));
                None
            }
            _ => None,
        }
    }
}

/// Describes the reply to a client, or returns `None` if the command is postponed.
fn describe_verdict(verdict: GateVerdict) -> Option<&'static str> {
    match verdict {
        GateVerdict::Passed => Some("served"),
        GateVerdict::Redirected(..) => Some("MOVED"),
        GateVerdict::Postponed(_) | GateVerdict::Forwarded { .. } => None,
        GateVerdict::Rejected(_, error) => Some(error.code()),
    }
}

fn milestone_of(
    node: NodeId,
    event: ClusterEvent,
    name_of: &impl Fn(NodeId) -> String,
) -> Option<ClusterMilestoneKind> {
    Some(match event {
        ClusterEvent::PossiblyFailing { peer } => ClusterMilestoneKind::Suspects(name_of(peer)),
        ClusterEvent::Failed { peer } => ClusterMilestoneKind::Fails(name_of(peer)),
        ClusterEvent::Reachable { peer } => ClusterMilestoneKind::TakesBack(name_of(peer)),
        ClusterEvent::State { state } => match state {
            ClusterHealth::Ok => ClusterMilestoneKind::Up,
            // A server does not log the state in which it starts.
            ClusterHealth::Starting => return None,
            ClusterHealth::NotCovered | ClusterHealth::InMinority => ClusterMilestoneKind::Down,
        },
        ClusterEvent::CannotFailOver { why } => match why {
            rebound_sim::valkey::CannotFailOver::Expired => ClusterMilestoneKind::Expires,
            // No recording has such a replica.
            rebound_sim::valkey::CannotFailOver::DataTooOld
            | rebound_sim::valkey::CannotFailOver::Empty => return None,
        },
        ClusterEvent::ElectionPlanned {
            delay,
            rank,
            primaries,
        } => ClusterMilestoneKind::Plans {
            delay: (delay.0 / 1_000_000) as Millis,
            rank,
            primaries,
        },
        ClusterEvent::ElectionMoved { .. } => ClusterMilestoneKind::Moves,
        ClusterEvent::ElectionReset { why, .. } => ClusterMilestoneKind::GivesUp(why),
        ClusterEvent::ElectionStarted { epoch } => ClusterMilestoneKind::Asks(epoch),
        ClusterEvent::ElectionWon { epoch } => ClusterMilestoneKind::Wins(epoch),
        ClusterEvent::Voted { to, epoch } => ClusterMilestoneKind::Votes(name_of(to), epoch),
        ClusterEvent::VoteRefused { to, why, .. } => {
            ClusterMilestoneKind::Refuses(name_of(to), why)
        }
        ClusterEvent::ManualFailoverStarted { replica } if replica == node => {
            ClusterMilestoneKind::Accepts
        }
        ClusterEvent::ManualFailoverStarted { replica } => {
            ClusterMilestoneKind::Pauses(name_of(replica))
        }
        ClusterEvent::ManualFailoverEnded { how } => match how {
            ManualFailoverOutcome::Over => return None,
            ManualFailoverOutcome::TimedOut => ClusterMilestoneKind::TimesOut,
        },
        ClusterEvent::EpochTaken { epoch, .. } => ClusterMilestoneKind::TakesEpoch(epoch),
        ClusterEvent::SlotsMoved { to, .. } => ClusterMilestoneKind::Learns(name_of(to)),
        // A recording shows this only as a change of the node's primary.
        ClusterEvent::ShardJoined { .. } => return None,
        // A recording shows these only as a change in `CLUSTER NODES`.
        ClusterEvent::NodeMet { .. } | ClusterEvent::NodeForgotten { .. } => return None,
        // No recording has a slot migration.
        ClusterEvent::SlotMigration { .. } => return None,
    })
}
