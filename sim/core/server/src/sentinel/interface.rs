//! The input events, output actions and context of the Sentinel state machine.

use super::failover::FailoverMode;
use super::reconfigure::SentinelSetting;
use super::{InstanceId, SentinelEvent, SentinelHelloInterner, SentinelId};
use crate::valkey::{Addr, NodeId, Reply, Request, RequestTag, StableInfoFieldsInterner};
use rebound_engine::{Duration, RandomChooser, StreamId, Time};

/// An outgoing connection (`instanceLink`). Sentinel opens a command connection to every instance,
/// and a subscription to every node.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct ConnSlot(pub u32);

impl ConnSlot {
    /// The first slot of a connection to a Sentinel. The first 16 nodes come before it, with two
    /// slots each.
    const SENTINELS: u32 = 32;
    /// The first slot of a connection to a further node, or to an address to which a node has
    /// moved. There are fewer than 16 Sentinels.
    const MOVED: u32 = 64;

    /// Returns the command connection to an instance.
    pub const fn commands(id: InstanceId) -> ConnSlot {
        match id {
            InstanceId::Node(node) if node.0 as u32 * 2 < ConnSlot::SENTINELS => {
                ConnSlot(node.0 as u32 * 2)
            }
            InstanceId::Node(node) => ConnSlot(ConnSlot::MOVED + node.0 as u32 * 2),
            InstanceId::Sentinel(sentinel) => ConnSlot(ConnSlot::SENTINELS + sentinel.0 as u32 * 2),
        }
    }

    /// Returns the connection that subscribes to hello messages.
    pub(crate) const fn subscription(id: InstanceId) -> ConnSlot {
        ConnSlot(ConnSlot::commands(id).0 + 1)
    }

    /// Returns the instance at the other end.
    pub const fn instance(self) -> InstanceId {
        if let Some(index) = self.0.checked_sub(ConnSlot::MOVED) {
            return InstanceId::Node(NodeId((index / 2) as u16));
        }
        match self.0.checked_sub(ConnSlot::SENTINELS) {
            None => InstanceId::Node(NodeId((self.0 / 2) as u16)),
            Some(index) => InstanceId::Sentinel(SentinelId((index / 2) as u8)),
        }
    }

    pub(crate) const fn is_subscription(self) -> bool {
        self.0 % 2 == 1
    }
}

/// An incoming connection, numbered by the driver.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct IncomingConnSlot(pub u32);

/// An operator command for Sentinel.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum SentinelCommand {
    /// `SENTINEL FAILOVER name [COORDINATED]`
    Failover(FailoverMode),
    /// `SENTINEL RESET pattern`
    Reset,
    /// `SENTINEL MONITOR name host port quorum`
    Monitor(Addr, u32),
    /// `SENTINEL REMOVE name`
    Remove,
    /// `SENTINEL SET name option value`
    Set(SentinelSetting),
}

/// An input to Sentinel.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The process starts.
    Start,
    /// The timer set by [`Effect::WakeAt`] fires.
    Wake,
    /// An operator command, sent from Sentinel's own host.
    Command(SentinelCommand),
    /// A connection attempt succeeded.
    Connected(ConnSlot),
    /// A connection attempt failed, or a connection closed. The slot is free again.
    Disconnected(ConnSlot),
    /// A reply with its request's tag, or a message on the subscription.
    Reply(ConnSlot, RequestTag, Reply),
    /// A request from another Sentinel or a client.
    Request(IncomingConnSlot, Request),
    /// The peer closed an incoming connection. The slot is free again.
    Left(IncomingConnSlot),
}

/// An action that Sentinel asks its driver to perform.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Open this connection.
    Dial(ConnSlot),
    /// Send a request on an open connection.
    Send(ConnSlot, Request),
    /// Close a connection, whether it is open or still being opened.
    Close(ConnSlot),
    /// Reply on an incoming connection.
    Answer(IncomingConnSlot, RequestTag, Reply),
    /// Deliver [`Input::Wake`] at this time. This replaces any earlier wake-up.
    WakeAt(Time),
    /// Write the configuration file, which takes this long. The other effects follow the write.
    Write(Duration),
    /// Record a trace event.
    Note {
        /// The kind of event.
        what: SentinelEvent,
        /// The instance that the event concerns.
        about: InstanceId,
        /// Sentinel's `current_epoch`.
        epoch: u32,
    },
    /// The process crashes because of a bug in its release.
    Die,
}

/// The environment in which Sentinel handles an input.
pub struct Context<'a> {
    /// The current virtual time.
    pub now: Time,
    /// The source of random choices, used with the streams below.
    pub chooser: &'a mut RandomChooser,
    /// The random stream for tick times.
    pub tick_stream: StreamId,
    /// The random stream that desynchronises failover start times.
    pub desync_stream: StreamId,
    /// The random stream for disk latency.
    pub disk_stream: StreamId,
    /// The fields of the nodes' `INFO` replies.
    pub particulars: &'a StableInfoFieldsInterner,
    /// Hello messages in transit.
    pub hellos: &'a mut SentinelHelloInterner,
    /// The output buffer for effects, in order.
    pub effects: &'a mut Vec<Effect>,
}
