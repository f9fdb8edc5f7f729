//! The connections from the scenario's clients to real servers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rebound_kernel::FileId;
use rebound_net::HostId;
use rebound_sim::client::ConnSlot;
use rebound_sim::real::Context;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{Command, MessageId, ReplicationStatus, Request, ServerEvent};

use super::blocked_pops::{OtherBlockedClients, count_blocked_pops, shows_pause};
use super::client_connection::ServerSideClientConnection;
use super::replies::DecodedReplyBatch;
use super::translation::{can_write, command_words};
use crate::hosted::launch::{RealServers, owning_server};
use crate::hosted::reply_count::SurplusReply;
use crate::resp::encode;

/// The requests that one process has yet to answer.
#[derive(Clone, Debug, Default)]
struct OpenRequests {
    /// The number of those that can write.
    writes: usize,
    /// The connections whose `BLPOP` it has read, and has either blocked or postponed.
    waiting_pops: BTreeSet<FileId>,
}

/// The client connections of all servers in one run.
pub(crate) struct ClientConnections {
    plan: Arc<Plan>,
    connections: BTreeMap<FileId, Box<ServerSideClientConnection>>,
    /// By the index of the server.
    open_requests: Vec<OpenRequests>,
    /// The number of the last message that a client has published.
    last_message: MessageId,
}

impl ClientConnections {
    pub(super) fn new(plan: &Arc<Plan>, server_count: usize) -> ClientConnections {
        ClientConnections {
            plan: Arc::clone(plan),
            connections: BTreeMap::new(),
            open_requests: vec![OpenRequests::default(); server_count],
            last_message: MessageId(0),
        }
    }

    pub(super) fn contains(&self, socket: FileId) -> bool {
        self.connections.contains_key(&socket)
    }

    /// Returns whether the server at `index` has yet to answer a client's write.
    pub(crate) fn has_open_writes(&self, index: usize) -> bool {
        self.open_requests[index].writes > 0
    }

    pub(super) fn has_ambiguous_writes(&self, index: usize) -> bool {
        self.has_open_writes(index)
            && self.connections.iter().any(|(socket, connection)| {
                owning_server(*socket) == index && connection.has_ambiguous_writes()
            })
    }

    /// Adds the connection that a server has got from `client`.
    pub(super) fn accept(
        &mut self,
        servers: &mut RealServers,
        socket: FileId,
        client: HostId,
        slot: ConnSlot,
    ) {
        let server = &servers[owning_server(socket)];
        let mut connection = ServerSideClientConnection::new(socket, server.node(), client, slot);
        // Real clients authenticate themselves.
        if let Some(login) = &server.access.client_login
            && !connection.is_external(&self.plan)
        {
            let bytes = encode(login);
            connection.add_auth(&bytes);
            servers.with_files(socket, |files| files.receive(socket, &bytes, None));
        }
        self.connections.insert(socket, Box::new(connection));
    }

    /// Forgets a connection that its server has closed.
    pub(super) fn remove(&mut self, socket: FileId) {
        if let Some(connection) = self.connections.remove(&socket) {
            self.open_requests[owning_server(socket)].writes -= connection.open_writes();
        }
    }

    /// Forgets the connections of the server at `index`.
    pub(super) fn remove_all(&mut self, index: usize) {
        self.connections
            .retain(|socket, _| owning_server(*socket) != index);
        self.open_requests[index] = OpenRequests::default();
    }

    /// Encodes a request of the model's clients that has arrived at a server.
    pub(super) fn encode_request(
        &mut self,
        servers: &RealServers,
        socket: FileId,
        request: Request,
        context: &Context<'_>,
    ) -> Option<Vec<u8>> {
        let server = &servers[owning_server(socket)];
        if !server.is_running() {
            return None;
        }

        let command = request.command;
        let value_size = server.config.value_size as usize;
        self.last_message.0 += u32::from(matches!(command, Command::Publish(_)));
        let bytes = encode(&command_words(
            &self.plan,
            value_size,
            context.now,
            command,
            self.last_message,
        )?);
        self.add_request(socket, request, &bytes);
        Some(bytes)
    }

    /// Records the delivery of the bytes that complete a request.
    pub(super) fn add_request(&mut self, socket: FileId, request: Request, bytes: &[u8]) {
        if let Some(connection) = self.connections.get_mut(&socket) {
            connection.add_request(request, self.last_message, bytes);
            self.open_requests[owning_server(socket)].writes +=
                usize::from(can_write(request.command));
        }
    }

    /// See [`ServerSideClientConnection::take_opaque_bytes`].
    pub(super) fn take_opaque_bytes(
        &mut self,
        socket: FileId,
        context: &mut Context<'_>,
    ) -> Option<Vec<u8>> {
        self.connections
            .get_mut(&socket)?
            .take_opaque_bytes(context)
    }

    /// Returns whether a client reports its reads. Any other takes whatever arrives.
    pub(super) fn has_receive_window(&self, socket: FileId, context: &Context<'_>) -> bool {
        context.external.as_ref().is_some_and(|external| {
            self.connections.get(&socket).is_some_and(|connection| {
                connection.is_external(&self.plan) && external.has_receive_window(connection.slot)
            })
        })
    }

    /// Records that a server has read `bytes` bytes from a client.
    pub(super) fn mark_read(&mut self, socket: FileId, bytes: usize) {
        if let Some(connection) = self.connections.get_mut(&socket) {
            connection.mark_read(bytes);
        }
        self.track_pop(socket);
    }

    /// See [`ServerSideClientConnection::send_output`].
    pub(super) fn send_output(
        &mut self,
        socket: FileId,
        bytes: &[u8],
        replies: &mut DecodedReplyBatch,
        context: &mut Context<'_>,
    ) -> Result<(), String> {
        if let Some(connection) = self.connections.get_mut(&socket) {
            let answered_writes = connection.send_output(&self.plan, bytes, replies, context)?;
            self.open_requests[owning_server(socket)].writes -= answered_writes;
        }
        self.track_pop(socket);
        Ok(())
    }

    /// See [`ServerSideClientConnection::take_surplus`].
    pub(crate) fn take_surplus(&mut self, socket: FileId) -> Option<(HostId, SurplusReply)> {
        self.connections.get_mut(&socket)?.take_surplus()
    }

    /// See [`ServerSideClientConnection::postpone`].
    pub(crate) fn postpone(
        &mut self,
        socket: FileId,
        replication: ReplicationStatus,
    ) -> Option<ServerEvent> {
        self.connections.get_mut(&socket)?.postpone(replication)
    }

    /// Tracks whether the connection waits in a `BLPOP` that is not yet known to block.
    fn track_pop(&mut self, socket: FileId) {
        let Some(connection) = self.connections.get(&socket) else {
            return;
        };
        let waiting_pops = &mut self.open_requests[owning_server(socket)].waiting_pops;
        if connection.waiting_pop().is_some() && !connection.blocked {
            waiting_pops.insert(socket);
        } else {
            waiting_pops.remove(&socket);
        }
    }

    /// Returns whether the server at `index` has read a `BLPOP` that is not yet known to block.
    pub(crate) fn has_waiting_pops(&mut self, index: usize) -> bool {
        let waiting_pops = &mut self.open_requests[index].waiting_pops;
        waiting_pops.retain(|socket| self.connections.contains_key(socket));
        !waiting_pops.is_empty()
    }

    /// Marks the waiting pops of the server at `index` as blocked, if its reply to `INFO clients`
    /// counts all of them. Returns their events.
    pub(crate) fn confirm_pops(
        &mut self,
        index: usize,
        info: &str,
        others: OtherBlockedClients,
        replication: ReplicationStatus,
    ) -> Vec<ServerEvent> {
        let waiting_pops = &mut self.open_requests[index].waiting_pops;
        let connections = (self.connections.iter())
            .filter(|(socket, _)| owning_server(**socket) == index)
            .map(|(_, connection)| &**connection);
        let known = connections.clone().filter(|connection| connection.blocked);
        let are_counted =
            count_blocked_pops(info, connections, others) >= known.count() + waiting_pops.len();

        // An external client's pop may have no timeout and many keys, so it can escape that count.
        let is_presumed = |socket: &FileId| {
            let pop = self
                .connections
                .get(socket)
                .and_then(|connection| connection.waiting_pop());
            pop.is_some_and(|pop| pop.command.call().is_some()) && !shows_pause(info, replication)
        };

        let blocked: Vec<FileId> = waiting_pops
            .extract_if(.., |socket| are_counted || is_presumed(socket))
            .collect();
        blocked
            .into_iter()
            .filter_map(|socket| {
                self.connections
                    .get_mut(&socket)?
                    .record_blocked(replication)
            })
            .collect()
    }
}
