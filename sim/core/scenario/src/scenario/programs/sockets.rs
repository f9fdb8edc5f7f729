//! The part of the interface to programs that concerns TCP itself, and not requests and replies.

use rebound_client::ConnSlot;
use rebound_engine::Time;
use rebound_net::{CloseReason, ConnectFailure, ConnectionSide, TcpKeepalive, TcpTimeLimits};
use rebound_server::valkey::Message;

/// The segment that stands for the FIN of a half-close. The network's own FIN ends both directions.
pub const HALF_CLOSE: Message = Message::Bytes { len: 0, sum: 0 };

/// The checksum that marks a segment as a question or an answer in a TLS handshake.
const HANDSHAKE_SUM: u32 = u32::MAX;

/// Returns the segment for a part of a TLS handshake that needs an answer, or for that answer.
pub fn handshake_message(bytes: &[u8]) -> Message {
    Message::Bytes {
        len: bytes.len() as u32,
        sum: HANDSHAKE_SUM,
    }
}

/// Returns whether a message is from [`handshake_message`].
pub fn is_handshake_message(message: Message) -> bool {
    matches!(message, Message::Bytes { sum, .. } if sum == HANDSHAKE_SUM)
}

/// A program's end of a connection. Connections between programs are numbered from zero, in the order
/// in which they were opened.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ProgramEndpoint {
    /// The number is that of its [`ConnSlot`].
    ToServer(u32),
    ToPeer(u32),
    FromPeer(u32),
}

impl ProgramEndpoint {
    /// Returns one end of a connection between programs.
    pub fn of_peers(number: u32, side: ConnectionSide) -> ProgramEndpoint {
        match side {
            ConnectionSide::Initiator => ProgramEndpoint::ToPeer(number),
            ConnectionSide::Acceptor => ProgramEndpoint::FromPeer(number),
        }
    }

    /// Returns the other end, if that belongs to a program.
    pub fn peer(self) -> Option<ProgramEndpoint> {
        match self {
            ProgramEndpoint::ToServer(_) => None,
            ProgramEndpoint::ToPeer(number) => Some(ProgramEndpoint::FromPeer(number)),
            ProgramEndpoint::FromPeer(number) => Some(ProgramEndpoint::ToPeer(number)),
        }
    }

    /// Returns the slot of a connection to a server.
    pub fn slot(self) -> Option<ConnSlot> {
        match self {
            ProgramEndpoint::ToServer(number) => Some(ConnSlot(number)),
            ProgramEndpoint::ToPeer(_) | ProgramEndpoint::FromPeer(_) => None,
        }
    }
}

/// Something that a program's kernel does at a [`ProgramEndpoint`].
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum EndpointAction {
    SetKeepalive(Option<TcpKeepalive>),
    SetTimeLimits(TcpTimeLimits),
    /// It lets a real server send this many more bytes.
    OpenWindow(usize),
    Send(Message),
    /// It has sent a part of a TLS handshake, which the server's process must answer.
    AwaitHandshake,
    Close,
    Abort,
}

/// Something that reaches an end of a connection between programs.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum PeerArrival {
    Accepted,
    Connected(Result<(), ConnectFailure>),
    /// The oldest segment that the other end has sent.
    Segment,
    Closed(CloseReason),
}

/// The reaction of a program's kernel to a SYN.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum SynResponse {
    Accept,
    Refuse,
    /// The listener's backlog is full.
    Drop,
}

/// The progress of the bytes that an end has sent.
#[derive(Copy, Clone, Debug)]
pub struct DeliveryProgress {
    /// All writes before this time have reached the other end's kernel.
    pub delivered_before: Time,
    /// True if the other end is a server that has read all of those.
    pub is_read: bool,
}

/// The means to ask the network for the progress of an end.
pub type DeliveryQuery<'a> = &'a mut dyn FnMut(ProgramEndpoint) -> DeliveryProgress;
