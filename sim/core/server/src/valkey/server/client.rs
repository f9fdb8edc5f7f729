//! A server's state for one accepted connection (`client`), and `CLIENT KILL`.

use std::collections::VecDeque;

use super::output_buffers::OutputBufferUsage;
use super::wait_queue::WaitQueueTicket;
use super::{ConnSlot, Effect, EventLoopTurn, PrimaryLinkId, Server};
use crate::valkey::{
    Addr, ClientType, Command, ExternalRequestId, HashSlot, Request, RequestTag, SetSlot, WriteId,
};
use rebound_engine::Time;
use rebound_net::HostId;

/// The operation in which a client is blocked.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum BlockingOperation {
    #[default]
    No,
    /// A postponed command (`BLOCKED_POSTPONE`), which will pass all gates again.
    Postponed(Request),
    /// A postponed command that is about to be run again.
    Released(Request),
    /// A command that was forwarded to another node.
    Forwarded,
    /// `BLPOP`.
    List {
        tag: RequestTag,
        key: u32,
        write: WriteId,
        until: Time,
    },
    /// `XREAD BLOCK`.
    Stream {
        tag: RequestTag,
        key: u32,
        until: Time,
    },
    /// `WAIT`, or a `CLUSTER SETSLOT` that waits for the replicas.
    Wait {
        tag: RequestTag,
        replicas: u8,
        offset: u64,
        until: Time,
        /// The arguments of `CLUSTER SETSLOT`, which runs again after the wait.
        setslot: Option<(HashSlot, SetSlot)>,
    },
}

/// An accepted connection.
#[derive(Clone, Debug, Default, Hash)]
#[repr(C)] // What each request needs comes first, up to the tag of `blocked`.
pub(super) struct ServerClient {
    /// `lastinteraction`, or `None` until there is traffic or `clientsCron` visits the connection.
    pub(super) last_interaction: Option<Time>,
    /// The replication offset after the connection's last write (`woff`).
    pub(super) write_offset: u64,
    /// The host of the client, even if another node forwards its commands.
    pub(super) peer: Option<HostId>,
    pub(super) subscriptions: u32,
    /// The client has sent `CLIENT CAPA redirect`.
    pub(super) capa: bool,
    /// The client has sent `READONLY`.
    pub(super) readonly: bool,
    pub(super) in_multi: bool,
    pub(super) closing: bool,
    /// Requests pipelined behind the blocked one.
    pub(super) input: VecDeque<Request>,
    pub(super) blocked: BlockingOperation,
    /// The client's position in the wait queue that `blocked` implies.
    pub(super) ticket: WaitQueueTicket,
    pub(super) queue: Vec<(RequestTag, Command)>,
    pub(super) output: OutputBufferUsage,
    /// The end of a limited hold of the stated rule, until the client has no command left.
    pub(super) held_until: Option<Time>,
    /// The blocked module command, which is called again when a key is ready.
    pub(super) blocked_call: Option<ExternalRequestId>,
    /// The connection on which the node forwards the client's commands.
    pub(super) forward_link: Option<PrimaryLinkId>,
    /// The address that a replica announces.
    pub(super) announced_addr: Option<Addr>,
    /// The number of nodes that have forwarded the connection's current command.
    pub(super) forwarded_hops: u16,
    /// The client has sent `ASKING` for the next command.
    pub(super) asking: bool,
    /// The latest command was admitted to a slot that is being imported.
    pub(super) uses_imported_slot: bool,
    /// A command could not be queued, so EXEC aborts.
    pub(super) dirty_exec: bool,
    /// The client has sent `HELLO 3`.
    pub(super) resp3: bool,
    /// The client watches at least one key.
    pub(super) watches: bool,
    /// A watched key has changed (`CLIENT_DIRTY_CAS`).
    pub(super) dirty_cas: bool,
    /// The client has sent `AUTH`.
    pub(super) authenticated: bool,
    /// The client has sent `REPLCONF capa dual-channel`.
    pub(super) dual_channel: bool,
    /// The client's `REPLCONF version` implies the RDB version of this server.
    pub(super) has_same_rdb_version: bool,
    /// The client has sent `REPLCONF version`, as replicas do from 8.0 on.
    pub(super) has_sent_version: bool,
    /// The replicas have acknowledged the client's pending `CLUSTER SETSLOT` (`replication_done`).
    pub(super) is_setslot_replicated: bool,
    /// The client is a replica.
    pub(super) replica: bool,
    /// The client's last reply is an `-UNBLOCKED` of this turn, after which the connection closes.
    pub(super) has_unsent_unblock: bool,
}

impl ServerClient {
    pub(super) fn open(&mut self, peer: HostId) {
        debug_assert!(self.peer.is_none());
        self.peer = Some(peer);
    }

    pub(super) fn close(&mut self) {
        // The buffers are kept, so that the next connection in this slot reuses their memory.
        let mut queue = std::mem::take(&mut self.queue);
        let mut input = std::mem::take(&mut self.input);
        queue.clear();
        input.clear();

        *self = ServerClient {
            queue,
            input,
            ..ServerClient::default()
        };
    }

    pub(super) fn is_open(&self) -> bool {
        self.peer.is_some()
    }

    /// Returns whether new requests have to wait.
    #[inline]
    pub(super) fn is_waiting(&self) -> bool {
        !matches!(self.blocked, BlockingOperation::No)
    }

    pub(super) fn unpostpone(&mut self) {
        if let BlockingOperation::Postponed(request) = self.blocked {
            self.blocked = BlockingOperation::Released(request);
        }
    }

    /// Discards a transaction, but not its watched keys (see `Server::discard_transaction`).
    pub(super) fn discard(&mut self) {
        self.in_multi = false;
        self.dirty_exec = false;
        self.dirty_cas = false;
        self.queue.clear();
    }

    /// `getClientType` (8.0.1, networking.c).
    fn kind(&self) -> ClientType {
        if self.replica {
            ClientType::Replica
        } else if self.subscriptions > 0 {
            ClientType::PubSub
        } else {
            ClientType::Normal
        }
    }
}

impl Server {
    /// `CLIENT KILL TYPE` (8.0.1, networking.c `clientKillCommand`) closes every connection of a
    /// type, except the caller's and the operator's, and returns their number. Their postponed or
    /// blocked commands never run, even if the same transaction continues with `CLIENT UNPAUSE`.
    ///
    /// `freeClient` drops unwritten output, so a blocked client never sees the `-UNBLOCKED` of a
    /// `REPLICAOF` in the same transaction. The model still sends other replies of this turn.
    pub(super) fn client_kill(
        &mut self,
        caller: ConnSlot,
        kind: ClientType,
        turn: &mut EventLoopTurn<'_>,
    ) -> u32 {
        let mut killed = 0;
        for index in 0..self.clients.len() as u32 {
            let slot = ConnSlot(index);
            let client = &mut self.clients[index as usize];
            let spared = slot == caller || slot == ConnSlot::OPERATOR;
            if spared || !client.is_open() || client.kind() != kind {
                continue;
            }

            if std::mem::take(&mut client.has_unsent_unblock) {
                let is_reply =
                    |effect: &Effect| matches!(effect, Effect::Send(to, _) if *to == slot);
                if let Some(position) = turn.effects.iter().rposition(is_reply) {
                    turn.effects.remove(position);
                }
            } else if client.closing {
                continue;
            }

            killed += 1;
            client.input.clear();
            client.discard();
            let is_replica = client.replica;
            self.stop_waiting(slot);
            self.subscribers.remove(slot);
            self.close_asap(slot);
            if is_replica {
                self.replica_lost(slot);
            }
        }
        killed
    }
}
