//! The time that hand-overs have spent waiting for TCP to retransmit lost packets.

use std::ops::Range;

use rebound_engine::Time;
use rebound_net::{ConnectionSide, LostPacket, PacketLoss, TcpEvent};
use rebound_server::valkey::{FailoverState, Message, NodeId, ServerEvent};

use super::DeploymentState;
use crate::events::{Event, Record};

/// A lost packet on the connection from a demoted primary to the target of its `FAILOVER`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct HandOverLoss {
    pub(crate) loss: PacketLoss<Message>,
    /// It ends when the packet gets through, and at the latest with the hand-over.
    pub(crate) delay: Range<Time>,
}

/// One `failover-in-progress` state of a node.
#[derive(Clone, Debug)]
pub(crate) struct HandOverRecord {
    pub(crate) node: NodeId,
    /// It ends at [`Time::NEVER`] if the hand-over has not ended.
    pub(crate) period: Range<Time>,
    pub(crate) losses: Vec<HandOverLoss>,
}

/// The hand-overs of a run, in order of their start.
#[derive(Default)]
pub(crate) struct HandOverHistory(Vec<HandOverRecord>);

impl HandOverHistory {
    pub(crate) fn iter(&self) -> impl Iterator<Item = &HandOverRecord> {
        self.0.iter()
    }

    fn unfinished(&mut self) -> impl Iterator<Item = &mut HandOverRecord> {
        let all = self.0.iter_mut();
        all.filter(|hand_over| hand_over.period.end == Time::NEVER)
    }

    /// Applies a record that `state` has observed.
    pub(super) fn observe(&mut self, state: &DeploymentState, record: &Record) {
        let now = record.at;
        for hand_over in self.unfinished() {
            let has_ended = state.node(hand_over.node).failover != FailoverState::InProgress;
            if has_ended {
                hand_over.period.end = now;
            }
            for lost in &mut hand_over.losses {
                if has_ended || ends_delay(&lost.loss, &record.event) {
                    lost.delay.end = lost.delay.end.min(now);
                }
            }
        }

        if let Event::Node(node, ServerEvent::Failover { state, .. }) = record.event
            && state == FailoverState::InProgress
        {
            self.0.push(HandOverRecord {
                node,
                period: now..Time::NEVER,
                losses: Vec::new(),
            });
        }
    }

    /// Keeps a loss if it delays a hand-over.
    pub(super) fn on_loss(&mut self, state: &DeploymentState, loss: PacketLoss<Message>) {
        let end = match loss.packet {
            LostPacket::Syn(delay) | LostPacket::SynAck(delay) => {
                delay.map_or(Time::NEVER, |delay| loss.sent_at + delay)
            }
            LostPacket::Message(_) => Time::NEVER,
            // The connection has failed already.
            LostPacket::Fin | LostPacket::Reset => return,
        };
        let initiator = match loss.side {
            ConnectionSide::Initiator => loss.from,
            ConnectionSide::Acceptor => loss.to,
        };

        // A demoted primary connects only to its target.
        let is_dialling = |node| state.plan.node_host(node) == initiator;
        if let Some(hand_over) = self.unfinished().find(|it| is_dialling(it.node)) {
            let delay = loss.sent_at..end;
            hand_over.losses.push(HandOverLoss { loss, delay });
        }
    }
}

/// Returns whether `event` delivers the lost packet, or closes its connection.
fn ends_delay(loss: &PacketLoss<Message>, event: &Event) -> bool {
    match *event {
        Event::Net(TcpEvent::Delivered {
            conn,
            from,
            sent_at,
            ..
        }) => conn == loss.conn && from == loss.from && sent_at == loss.sent_at,
        Event::Net(TcpEvent::Closed { conn, .. }) => conn == loss.conn,
        Event::Net(_)
        | Event::Node(..)
        | Event::Client(..)
        | Event::Sentinel { .. }
        | Event::Fault { .. } => false,
    }
}
