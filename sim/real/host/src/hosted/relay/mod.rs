//! Carries bytes between the servers' kernels and the simulated network.
//!
//! A socket belongs either to a connection between two servers ([`links`]), whose bytes pass
//! unchanged, or to a client ([`clients`]), whose messages are translated to and from RESP if it
//! is a modelled one.

mod atomicity;
mod blocked_pops;
mod client_connection;
mod clients;
mod failover_pings;
mod links;
mod operator;
mod replies;
pub(super) mod reshard;
mod sentinel_refusals;
mod stream_arrivals;
mod translation;

use std::sync::Arc;

use rebound_engine::Probability;
use rebound_kernel::{FileId, KernelOutput};
use rebound_net::{ConnectFailure, HostId};
use rebound_sim::client::ConnSlot;
use rebound_sim::real::{Context, Effect};
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::programs::sockets::HALF_CLOSE;
use rebound_sim::valkey::{Message, ReplOp};
use xxhash_rust::xxh3::xxh3_64;

pub(super) use self::blocked_pops::OtherBlockedClients;
use self::clients::ClientConnections;
use self::links::PeerLinks;
pub(super) use self::operator::{
    OperatorCommand, OperatorCommandSource, OperatorConnectionId, OperatorConnections,
};
pub(super) use self::replies::{DecodedReplyBatch, ReplyOutcome};
use super::launch::{RealServers, is_script_socket, owning_server};
use super::observe::Observers;
use crate::addresses;

/// The probability that a delivery is split across two reads.
const SPLIT_READ: Probability = Probability::per_million(10_000);

/// The bytes that a message has put into a server's socket.
pub(super) struct Delivery {
    pub(super) bytes: Vec<u8>,
    /// The change that they ask for, if they are a write of the model's clients.
    pub(super) write: Option<ReplOp>,
}

/// The network connections of all servers in one run.
pub(super) struct Relay {
    plan: Arc<Plan>,
    /// The connections between the servers' hosts, which scripts use too.
    pub(super) links: PeerLinks,
    pub(super) clients: ClientConnections,
}

impl Relay {
    pub(super) fn new(plan: &Arc<Plan>, servers: &RealServers) -> Relay {
        Relay {
            plan: Arc::clone(plan),
            links: PeerLinks::new(plan),
            clients: ClientConnections::new(plan, servers.len()),
        }
    }

    /// Returns the index of the server at the other end of a connection, if a server is there.
    pub(super) fn peer_of(&self, socket: FileId) -> Option<usize> {
        let peer = self.links.peer_of(socket)?;
        (!is_script_socket(peer)).then(|| owning_server(peer))
    }

    /// Returns whether the server at `index` has yet to answer a write of an external client, whose
    /// reply will not say if it wrote.
    pub(super) fn has_ambiguous_writes(&self, index: usize) -> bool {
        self.plan.visit.is_some() && self.clients.has_ambiguous_writes(index)
    }

    /// Holds back the output of the warm-up's connections until the world has made them again.
    pub(super) fn end_warm_up(&mut self) {
        self.links.detach_all();
    }

    /// Forgets the connections of the server at `index`, whose process is dead.
    pub(super) fn process_killed(&mut self, servers: &mut RealServers, index: usize) {
        self.clients.remove_all(index);
        self.links.remove_all(servers, index);
    }

    /// Queues a connection from `peer` at the listener of `host`, and returns the server's socket.
    /// `cookie` is the socket of a server that dials, or the connection slot of a client.
    pub(super) fn accept(
        &mut self,
        servers: &mut RealServers,
        host: HostId,
        peer: HostId,
        cookie: u32,
    ) -> Option<FileId> {
        let (index, port) = servers.listener_at(host)?;
        let from = match addresses::process_at(&self.plan, peer) {
            Some(id) => *servers[servers.index_of(id)].address.ip(),
            None => addresses::of_host(&self.plan, peer),
        };
        let mut open = || {
            servers[index]
                .kernel_mut()?
                .files
                .queue_incoming(port, from)
        };
        if self.plan.client_at(peer).is_none() {
            return self.links.accept(FileId(cookie), host, open);
        }
        let socket = open()?;
        self.clients.accept(servers, socket, peer, ConnSlot(cookie));
        Some(socket)
    }

    /// Completes a server's `connect`.
    pub(super) fn on_connected(
        &mut self,
        servers: &mut RealServers,
        socket: FileId,
        effects: &mut Vec<Effect>,
    ) {
        servers.with_files(socket, |files| files.complete_connect(socket));
        // A socket of the warm-up got its options before the world had its connection.
        if let Some(options) = servers.with_files(socket, |files| files.keepalive(socket)) {
            effects.push(Effect::Keepalive(socket.0.into(), Some(options)));
        }
        self.links.attach(socket, effects);
    }

    /// Fails a server's `connect`.
    pub(super) fn connect_failed(
        &mut self,
        servers: &mut RealServers,
        socket: FileId,
        why: ConnectFailure,
    ) {
        servers.with_files(socket, |files| files.fail_connect(socket, why));
        self.links.remove(servers, socket);
    }

    /// Puts the bytes of a message into a server's socket.
    pub(super) fn deliver(
        &mut self,
        servers: &mut RealServers,
        observers: &Observers,
        socket: FileId,
        message: Message,
        context: &mut Context<'_>,
    ) -> Option<Delivery> {
        let (bytes, write) = if let Message::Request(request) = message
            && self.clients.contains(socket)
        {
            if let Some(external) = &mut context.external
                && request.command.call().is_some()
            {
                // A real client's request is passed on as it was written.
                let bytes = external.request_bytes(request);
                self.clients.add_request(socket, request, &bytes);
                (bytes, None)
            } else {
                let bytes = self
                    .clients
                    .encode_request(servers, socket, request, context)?;
                (bytes, translation::to_repl_op(request.command))
            }
        } else if self.clients.contains(socket) {
            if message == HALF_CLOSE {
                servers.with_files(socket, |files| files.end_input(socket));
                return None;
            }
            (self.clients.take_opaque_bytes(socket, context)?, None)
        } else {
            let bytes = self.links.on_message_arrived(
                servers,
                observers,
                socket,
                message,
                context.now,
                context.effects,
            )?;
            (bytes, None)
        };

        let stream = servers[owning_server(socket)].streams.reads;
        let splits =
            servers.clock.in_scenario() && context.chooser.happens(stream, "split", SPLIT_READ);
        // A second draw would shift the stream, so the bytes choose the place.
        let place = splits.then(|| xxh3_64(&bytes) as usize % bytes.len().max(1));
        servers.with_files(socket, |files| files.receive(socket, &bytes, place));
        Some(Delivery { bytes, write })
    }

    /// Turns the half-close of a connection that is no link into a close, because a client closes
    /// its own end in response. Returns any other output as it is.
    pub(super) fn close_if_client_sees_end(
        &self,
        servers: &mut RealServers,
        output: KernelOutput,
    ) -> KernelOutput {
        if let KernelOutput::HalfClosed(socket) = output
            && !self.links.contains(socket)
        {
            servers.with_files(socket, |files| files.finish(socket));
            return KernelOutput::Closed(socket);
        }
        output
    }

    /// Passes on what the server at `index` has done with a network socket.
    ///
    /// # Errors
    /// If it has written bytes that a client cannot be given.
    pub(super) fn send_output(
        &mut self,
        servers: &mut RealServers,
        observers: &mut Observers,
        index: usize,
        output: KernelOutput,
        replies: &mut DecodedReplyBatch,
        context: &mut Context<'_>,
    ) -> Result<(), String> {
        let effects = &mut *context.effects;
        match output {
            KernelOutput::Listening { port, up } => {
                servers[index].has_listened = true;
                let mut hosts = servers.hosts(index);
                if let Some((host, _)) = hosts.find(|(_, host_port)| *host_port == port) {
                    effects.push(Effect::Listen(host, up));
                }
            }
            KernelOutput::Connect { socket, to } => self.links.dial(servers, socket, to, effects),
            KernelOutput::Wrote { socket, bytes, .. } if self.clients.contains(socket) => {
                self.clients.send_output(socket, &bytes, replies, context)?;
                // A client that does not report its reads takes all output at once.
                if !self.clients.has_receive_window(socket, context) {
                    servers.with_files(socket, |files| files.acknowledge(socket, bytes.len()));
                }
            }
            KernelOutput::Wrote {
                socket,
                bytes,
                nodelay,
            } => {
                if context.external.is_some() && self.links.feeds_replica(socket) {
                    replies.add_replicated(socket, &bytes);
                }
                self.links
                    .send(servers, observers, socket, &bytes, nodelay, effects);
            }
            KernelOutput::Read { socket, count } if self.clients.contains(socket) => {
                self.clients.mark_read(socket, count);
            }
            KernelOutput::Read { socket, count } => {
                self.links
                    .acknowledge(servers, observers, socket, count, effects);
            }
            KernelOutput::Keepalive(socket, options) => {
                effects.push(Effect::Keepalive(socket.0.into(), options));
            }
            KernelOutput::HalfClosed(socket) => self.links.half_close(socket, effects),
            KernelOutput::Reset(socket) => effects.push(Effect::Abort(socket.0.into())),
            KernelOutput::Closed(socket) => {
                self.clients.remove(socket);
                self.links.remove(servers, socket);
                effects.push(Effect::Close(socket.0.into()));
            }
            KernelOutput::Disk(_)
            | KernelOutput::Log(_)
            | KernelOutput::Received { .. }
            | KernelOutput::DnsQuery { .. }
            | KernelOutput::Renamed
            | KernelOutput::Exited { .. } => {}
        }
        Ok(())
    }
}
