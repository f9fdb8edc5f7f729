//! Facts about the commands of external clients that their traffic shows and the trace does not.

use std::ops::Range;

use rebound_client::ClientId;
use rebound_engine::Time;
use rebound_server::valkey::{Addr, CommandKind, HashSlot, NodeId};

use crate::scenario::Plan;

/// The command table of a real server.
pub trait CommandCatalog {
    /// Returns `None` if the server has no such command.
    fn describe(&self, words: &[&[u8]]) -> Option<CatalogedRequest>;
}

/// A request, as a [`CommandCatalog`] describes it.
pub struct CatalogedRequest {
    pub is_write: bool,
    pub is_read: bool,
    /// The indices of its keys among its words, or `None` if the table cannot locate them.
    pub keys: Option<Vec<usize>>,
}

/// The evidence in a real server's reply that the request changed data.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum WriteEvidence {
    /// The reply proves a change.
    Certain,
    /// The reply has a result, as that of a script that has only read may have too.
    Likely,
    /// The reply is nil, zero or empty, as that of an `HSET` that replaces a value is too.
    Unlikely,
}

impl WriteEvidence {
    /// Returns true if the reply to a command of this kind says whether it changed data.
    pub fn is_in_reply(kind: CommandKind) -> bool {
        use CommandKind as Kind;
        let is_plain = matches!(
            kind,
            Kind::Set
                | Kind::MSet
                | Kind::Incr
                | Kind::IncrBy
                | Kind::DecrBy
                | Kind::Del
                | Kind::GetDel
                | Kind::PExpire
                | Kind::Persist
                | Kind::LPush
                | Kind::RPush
                | Kind::LPop
                | Kind::RPop
                | Kind::LMove
                | Kind::XAdd
        );
        is_plain
            || (kind.is_blocking_pop() && !matches!(kind, Kind::XReadBlock | Kind::XReadGroupBlock))
    }
}

/// A request that a real server has answered, and that may have changed data.
#[derive(Copy, Clone, Debug)]
pub struct PossibleWrite {
    /// The evidence in its reply.
    pub evidence: WriteEvidence,
    /// The slot of its first key, in a cluster.
    pub slot: Option<HashSlot>,
    /// The most by which it can have raised the node's change count, if there is a limit.
    pub max_changes: Option<u64>,
}

impl PossibleWrite {
    /// Describes a request.
    pub fn new(evidence: WriteEvidence, slot: Option<HashSlot>) -> PossibleWrite {
        PossibleWrite {
            evidence,
            slot,
            max_changes: None,
        }
    }
}

/// The reason that a client had no open command.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum StallReason {
    /// It had stopped consuming.
    NeverResumed,
    /// It could not connect.
    NoConnection,
    /// Its commands failed until it ended.
    NeverRecovered,
}

/// An outage in which a client had no open command.
#[derive(Clone, Debug)]
pub struct ClientStall {
    /// The cause of its `stuck-client` finding, if it lasts long enough for one.
    pub cause: StallReason,
    /// The client, number and kind of the last command before it.
    pub command: (ClientId, u32, CommandKind),
    /// The time of the failure with which it began.
    pub since: Time,
    /// Its end, or the last time at which it could have ended.
    pub until: Time,
    /// True if the client recovered.
    pub has_ended: bool,
    /// The first time in it at which the client's process had a write served.
    pub writable_at: Option<Time>,
    /// The explanation, in full sentences.
    pub description: String,
    /// True if the command that waits never reached the wire, so that `command` only resembles it.
    pub is_unsent: bool,
    /// True if `command` had no part in it, and only stands for the client.
    pub is_stand_in: bool,
}

impl ClientStall {
    /// Describes a stall from which the client did not recover.
    pub fn new(
        cause: StallReason,
        command: (ClientId, u32, CommandKind),
        [since, until]: [Time; 2],
        description: String,
    ) -> ClientStall {
        ClientStall {
            cause,
            command,
            since,
            until,
            has_ended: false,
            writable_at: None,
            is_stand_in: false,
            is_unsent: matches!(cause, StallReason::NoConnection),
            description,
        }
    }

    /// Returns true if the client never recovered, or could have for longer than `stuck-client`
    /// allows.
    pub fn is_stuck(&self, plan: &Plan) -> bool {
        let healed = plan
            .limits
            .heal_at
            .min(self.writable_at.unwrap_or(Time::NEVER));
        // A program may stop its consumers once the load has ended.
        let until = self.until.min(plan.limits.load_until);
        !self.has_ended || until.since(self.since.max(healed)) > plan.checks.stuck_client.within
    }
}

/// A resend after a redirect, as the wire shows it.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct ObservedHop {
    /// The node that redirected.
    pub from: NodeId,
    /// The kind of redirect, such as `MOVED`.
    pub code: &'static str,
    /// The address in the redirect.
    pub named: Addr,
    /// The node that received the resend. The trace's hop leads there.
    pub receiver: Addr,
    pub route: HopRoute,
    /// False if the resend may as well have been a new, identical command.
    pub is_certain: bool,
    /// The place of `ASKING` in the resend, if the redirect was `ASK`.
    pub asking: Option<AskingPlace>,
}

/// The place of `ASKING` in a command or a transaction.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum AskingPlace {
    Absent,
    Before,
    /// The node only queues it there, and redirects the commands that follow it.
    InsideTransaction,
}

/// The way in which a client has acted on a redirect.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum HopRoute {
    Followed,
    /// It sent the command to another node than the named one, or to the same node again.
    Diverted,
    /// It diverted the command once, got the same redirect, and followed that. Libraries take a
    /// redirected command out of its pipeline in this way, so the hop is no part of a bounce.
    Restarted,
}

/// A command that was still waiting when its client was served again in the same role and shard.
#[derive(Copy, Clone, Debug)]
pub struct OvertakenCommand {
    pub client: ClientId,
    /// Its number within the client.
    pub number: u32,
    pub kind: CommandKind,
    /// The first owner of its slot, or `None` if any node can serve it.
    pub shard: Option<NodeId>,
    /// The time at which the client was served again, which ended its outage.
    pub overtaken_at: Time,
    /// True if a reply arrived after that.
    pub is_answered: bool,
}

/// An outage in which messages were published, and a subscriber did not get them.
#[derive(Clone, Debug)]
pub struct SubscriberSilence {
    pub client: ClientId,
    /// The first owner of the channel's slot, or `None` if any node can serve it.
    pub shard: Option<NodeId>,
    pub period: Range<Time>,
    pub has_ended: bool,
    /// The nodes at which the client was subscribed meanwhile, in order of time.
    pub subscriptions: Vec<(Range<Time>, NodeId)>,
    /// The node that accepted the last of those messages.
    pub publishing_node: Option<NodeId>,
}
