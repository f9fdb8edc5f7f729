//! A server: one event-loop turn at a time, inputs in, effects out.
//!
//! A turn is what Valkey's single thread does between two sleeps: it handles what is readable,
//! then timers that are due, then `beforeSleep` in its order. Each part lives in the module
//! named after what Valkey calls it.

mod alike;
mod blocked;
mod boot;
mod client;
mod clients_cron;
mod clock;
mod cluster;
mod cron;
mod epochs;
mod execute;
mod failover;
mod handshake;
mod history;
mod hold;
mod info;
mod interest;
mod interface;
mod invariants;
mod keys;
mod kill;
mod loading;
mod module;
mod payloads;
mod process;
mod replicas;
mod scripts;
mod shutdown;
mod snapshots;
mod stream;
mod sync;
mod traces;
mod unblock;
mod waiting;

use std::collections::VecDeque;
use std::sync::Arc;

pub use self::boot::Start;
pub use self::clock::Clock;
pub use self::cluster::{BusInput, ClusterMember, ClusterSpec, ClusterSurvey, Packets, Way};
pub use self::info::{ReplicaSurvey, ReplicationSurvey};
pub(crate) use self::interest::Interests;
pub use self::interface::{Chance, ConnSlot, Effect, Input, LinkNo, Turn};
pub use self::module::{Module, ModuleContext, Outcome};
pub use self::payloads::Payloads;
pub use self::snapshots::Snapshots;

use self::boot::Disk;
use self::client::{Blocked, Client};
use self::cluster::Cluster;
use self::handshake::PrimaryLink;
use self::hold::Hold;
use self::info::RunId;
use self::loading::Loading;
use self::replicas::{Backlog, Replica};
use self::shutdown::ShuttingDown;
use self::waiting::{BlockedLine, Line};
use super::address::{Addr, NodeId};
use super::command::Command;
use super::config::Config;
use super::data::Data;
use super::dropped::DroppedWrites;
use super::epoch::Epoch;
use super::message::{FailoverState, Message, Reply, Request, Tag};
use super::note::Note;
use super::pause::{PauseTable, Release};
use super::replication::{ReplId, StreamEntry};
use rebound_engine::{Duration, Time, memory, prefetch};
use rebound_net::HostId;

/// How far ahead a long turn prefetches the connections of its requests.
const REQUESTS_AHEAD: usize = 8;

/// A primary or a replica.
#[derive(Clone, Debug, Hash)]
pub struct Server {
    node: NodeId,
    /// What it knows of the cluster; none for a standalone server.
    cluster: Option<Box<Cluster>>,
    /// `primary_host` and `primary_port`; none for a primary.
    primary: Option<Addr>,
    link: PrimaryLink,
    /// `cached_primary`: what a partial resynchronization could go on from.
    cached: Option<(ReplId, u64)>,
    replid: ReplId,
    replid2: Option<ReplId>,
    second_replid_offset: u64,
    /// `primary_repl_offset`
    offset: u64,
    backlog: Backlog,
    replicas: Vec<Replica>,
    failover: failover::Failover,
    /// What the primary has announced about a failover to this node.
    hold: Hold,
    /// The replication id under which `PSYNC … FAILOVER` has promoted this node, as long as it
    /// has been a primary since.
    promoted_from: Option<ReplId>,
    /// What its redirects carry (epoch-redirect).
    redirect_epoch: Epoch,
    pause: PauseTable,
    clients: Vec<Client>,
    free: Vec<u32>,
    /// `postponed_clients`, first in first out.
    postponed: Line,
    /// `unblocked_clients`, first in first out.
    unblocked: Line,
    /// Clients in a blocking command.
    blocked: BlockedLine,
    /// Subscribers, by channel.
    subscribers: Interests,
    /// Who has said `WATCH`, by key.
    watched: Interests,
    /// Who is blocked in a module's command, by each of its keys.
    awaited: Interests,
    /// Lists and streams that have grown while somebody may wait for them (`ready_keys`).
    ready_keys: Vec<u32>,
    data: Data,
    disk: Disk,
    /// Its data are being loaded.
    loading: Option<Loading>,
    /// It is to end, and waits for its replicas.
    shutdown: Option<ShuttingDown>,
    /// What comes on the cluster bus while nobody accepts its connections.
    unaccepted: VecDeque<Input>,
    /// Stream that a pause of this node holds back, in order.
    held_stream: VecDeque<super::replication::StreamEntry>,
    /// `get_ack_from_replicas`
    getack_wanted: bool,
    /// `cronloops`
    cron_loops: u64,
    /// `replication_cron_loops`
    replication_cron_loops: u64,
    next_cron: Time,
    clock: Clock,
    /// Whose turn it is in `clientsCron`.
    clients_cron_place: usize,
    inbox: Vec<Input>,
    /// Slots closed in this turn, free at its end.
    closing: Vec<ConnSlot>,
    /// Commands that this turn has handled.
    handled: u32,
    /// What this turn takes in addition.
    stalled: Duration,
    /// `run_id`: random, and another one for each of the node's processes.
    run_id: RunId,
    /// Replication ids that this node has made.
    replids_made: u32,
    /// Messages that it has taken from publishers in the run.
    published: u32,
    /// What it had and has no more.
    dropped: DroppedWrites,
}

impl Server {
    /// A server that has not been started.
    pub fn new(node: NodeId) -> Server {
        Server {
            node,
            cluster: None,
            primary: None,
            link: PrimaryLink::default(),
            cached: None,
            replid: ReplId::default(),
            replid2: None,
            second_replid_offset: 0,
            offset: 0,
            backlog: Backlog::default(),
            replicas: Vec::new(),
            failover: failover::Failover::default(),
            hold: Hold::Nothing,
            promoted_from: None,
            redirect_epoch: Epoch::FIRST,
            pause: PauseTable::default(),
            clients: Vec::new(),
            free: Vec::new(),
            postponed: Line::default(),
            unblocked: Line::default(),
            blocked: BlockedLine::default(),
            subscribers: Interests::default(),
            watched: Interests::default(),
            awaited: Interests::default(),
            ready_keys: Vec::new(),
            data: Data::default(),
            disk: Disk::default(),
            loading: None,
            shutdown: None,
            unaccepted: VecDeque::new(),
            held_stream: VecDeque::new(),
            getack_wanted: false,
            cron_loops: 0,
            replication_cron_loops: 0,
            next_cron: Time::ZERO,
            clock: Clock::default(),
            clients_cron_place: 0,
            inbox: Vec::new(),
            closing: Vec::new(),
            handled: 0,
            stalled: Duration::ZERO,
            run_id: RunId::default(),
            replids_made: 0,
            published: 0,
            dropped: DroppedWrites::default(),
        }
    }

    /// A node of a cluster that has not been started.
    pub fn in_cluster(node: NodeId, spec: Arc<ClusterSpec>) -> Server {
        let mut server = Server::new(node);
        if spec.slots_move {
            server.data.keep_writes_by_key();
            server.disk.data.keep_writes_by_key();
        }
        server.cluster = Some(Box::new(Cluster::new(node, spec)));
        server
    }

    /// Puts something in the server's way, to be handled in its next turn.
    #[inline(always)]
    pub fn deliver(&mut self, input: Input) {
        self.inbox.push(input);
    }

    /// Makes room for a connection that the kernel has completed. `None` if `maxclients` is
    /// reached: the connection is to be closed.
    pub fn accept(&mut self, peer: HostId, config: &Config) -> Option<ConnSlot> {
        let open = self.clients.len() - self.free.len();
        (open <= config.maxclients as usize).then(|| self.open_slot(peer))
    }

    fn open_slot(&mut self, peer: HostId) -> ConnSlot {
        if let Some(index) = self.free.pop() {
            self.clients[index as usize].open(peer);
            return ConnSlot(index);
        }
        let mut client = Client::default();
        client.open(peer);
        self.clients.push(client);
        ConnSlot((self.clients.len() - 1) as u32)
    }

    /// Prefetches what it knows of a connection.
    #[inline(always)]
    pub fn prefetch(&self, slot: ConnSlot) {
        prefetch::element(&self.clients, slot.0 as usize);
    }

    /// Whether something is waiting to be handled.
    #[inline]
    pub fn has_input(&self) -> bool {
        !self.inbox.is_empty()
    }

    /// How much is waiting: for memory budgets.
    pub fn waiting(&self) -> usize {
        self.inbox.len() + self.postponed.len() + self.backlog.len()
    }

    /// Bytes that it takes: the keys, in memory and on disk, the stream, and what waits.
    pub fn memory(&self) -> u64 {
        let waiting = self.postponed.len() + self.unblocked.len() + self.blocked.len();
        let stream = self.backlog.len() + self.held_stream.len();
        self.data.memory()
            + self.disk.data.memory()
            + self.dropped.memory()
            + memory::of_list::<StreamEntry>(stream)
            + memory::of_list::<Input>(self.inbox.len())
            + memory::of_list::<Client>(self.clients.len())
            + memory::of_list::<ConnSlot>(waiting + self.subscribers.len() + self.watched.len())
    }

    /// When the server must wake even if nothing comes: its next timer.
    #[inline(always)]
    pub fn next_wake(&self) -> Time {
        if let Some(loading) = self.loading {
            return loading.until;
        }
        if self
            .cluster
            .as_ref()
            .is_some_and(|cluster| cluster.is_awake())
        {
            return Time::ZERO;
        }
        let mut next = self.next_cron;
        if let Some(cluster) = &self.cluster {
            next = next.min(cluster.next_migration_step());
        }
        for replica in &self.replicas {
            next = next.min(replica.next_step());
        }
        next.min(self.blocked.next_deadline())
    }

    /// One turn of the event loop. Returns how long it takes.
    #[inline]
    pub fn turn(&mut self, turn: &mut Turn<'_>) -> Duration {
        let before = self.history();
        self.handled = 0;
        for index in 0..self.inbox.len() {
            if let Input::Request(slot, request) = self.inbox[index] {
                if let Some(Input::Request(later, _)) = self.inbox.get(index + REQUESTS_AHEAD) {
                    self.prefetch(*later);
                }
                self.read_request(slot, request, turn);
            } else {
                self.handle(self.inbox[index], turn);
            }
        }
        self.inbox.clear();
        self.finish_turn(before, turn)
    }

    /// The turn after a sleep that a signal has ended, be it the one that lets a stopped process go
    /// on: `epoll_wait` fails with `EINTR`, and `aeProcessEvents` (8.0.1, ae.c) looks at the timers
    /// before it hears what has come meanwhile. Returns how long it takes.
    pub fn turn_without_input(&mut self, turn: &mut Turn<'_>) -> Duration {
        let before = self.history();
        self.handled = 0;
        self.finish_turn(before, turn)
    }

    #[inline(always)]
    fn finish_turn(&mut self, before: invariants::History, turn: &mut Turn<'_>) -> Duration {
        self.time_events(turn);
        self.before_sleep(turn);
        self.assert_invariants(before, turn.now);
        let handled = turn.config.service_time.times(u64::from(self.handled));
        turn.config.turn_time + handled + std::mem::take(&mut self.stalled)
    }

    #[inline(never)]
    fn handle(&mut self, input: Input, turn: &mut Turn<'_>) {
        match input {
            Input::Request(slot, request) => self.read_request(slot, request, turn),
            Input::Closed(slot, _) => {
                self.import_lost(slot, turn);
                self.free_client(slot);
            }
            Input::LinkConnected(link)
            | Input::LinkFailed(link, _)
            | Input::LinkMessage(link, _)
            | Input::LinkClosed(link)
                if self.exports_by(link) =>
            {
                self.export_input(input, turn);
            }
            Input::LinkConnected(link) => self.link_connected(link, turn),
            Input::LinkFailed(link, why) => self.link_failed(link, why, turn),
            Input::LinkMessage(link, message) => {
                self.handled += 1;
                self.link_message(link, message, turn);
            }
            Input::LinkClosed(link) => self.link_lost(link, turn),
            Input::Bus(..) if self.loads_from_disk() => self.unaccepted.push_back(input),
            Input::Bus(peer, input) => {
                self.handled += 1;
                self.bus_input(peer, input, turn);
            }
        }
    }

    /// Timers that are due (`serverCron`, and the ends of saving and loading, which a child
    /// process or the loading loop would report).
    #[inline(always)]
    fn time_events(&mut self, turn: &mut Turn<'_>) {
        match self.loading {
            Some(loading) if loading.until > turn.now => return,
            Some(_) => self.finish_loading(turn),
            None => {}
        }
        if !self.replicas.is_empty() {
            self.advance_snapshots(turn);
        }
        if self.next_cron <= turn.now {
            self.server_cron(turn);
        }
    }

    /// `beforeSleep` (8.0.1, server.c:1595), as far as the model has its steps:
    /// `clusterBeforeSleep`, `blockedBeforeSleep`, GETACK, `updateFailoverStatus`, output,
    /// closing.
    #[inline(always)]
    fn before_sleep(&mut self, turn: &mut Turn<'_>) {
        if self.loading.is_none() {
            self.work_before_sleep(turn);
        }
        while let Some(slot) = self.closing.pop() {
            turn.effects.push(Effect::Close(slot));
            self.release_slot(slot);
        }
    }

    #[inline(always)]
    fn work_before_sleep(&mut self, turn: &mut Turn<'_>) {
        if self.cluster.is_some() {
            self.cluster_before_sleep(turn);
        }
        if !self.blocked.is_empty() || !self.unblocked.is_empty() {
            self.blocked_before_sleep(turn);
        }
        if self.getack_wanted && !self.pause.replicas() {
            self.send_getack();
        }
        if self.failover.state != FailoverState::NoFailover {
            self.update_failover_status(turn);
        }
        if !self.replicas.is_empty() {
            self.flush_replicas(turn);
        }
    }

    /// Marks a connection to be closed at the end of the turn, after what was sent.
    fn close_asap(&mut self, slot: ConnSlot) {
        let client = &mut self.clients[slot.0 as usize];
        if client.is_open() && !client.closing {
            client.closing = true;
            self.closing.push(slot);
        }
    }

    /// `freeClient`: the connection is gone; its command, if it was postponed, never runs.
    fn free_client(&mut self, slot: ConnSlot) {
        let client = &self.clients[slot.0 as usize];
        if !client.is_open() || client.closing {
            return;
        }
        if client.replica {
            self.replica_lost(slot);
        }
        self.release_slot(slot);
    }

    /// A client waits for nothing any more, wherever it stood.
    fn stop_waiting(&mut self, slot: ConnSlot) {
        let client = &mut self.clients[slot.0 as usize];
        match std::mem::take(&mut client.blocked) {
            Blocked::No => {}
            Blocked::Postponed(_) => self.postponed.leave(client.place),
            Blocked::Released(_) => self.unblocked.leave(client.place),
            blocked @ (Blocked::List { .. } | Blocked::Stream { .. } | Blocked::Wait { .. }) => {
                self.blocked.leave(client.place, blocked);
                if client.blocked_call.take().is_some() {
                    self.awaited.forget(slot);
                }
            }
        }
    }

    fn release_slot(&mut self, slot: ConnSlot) {
        self.stop_waiting(slot);
        let client = &mut self.clients[slot.0 as usize];
        if client.subscriptions > 0 {
            self.subscribers.forget(slot);
        }
        if client.watches {
            self.watched.forget(slot);
        }
        client.close();
        self.free.push(slot.0);
    }

    #[inline(always)]
    fn reply(&mut self, slot: ConnSlot, tag: Tag, reply: Reply, turn: &mut Turn<'_>) {
        self.clients[slot.0 as usize].last_interaction = Some(turn.now);
        turn.effects
            .push(Effect::Send(slot, Message::Reply { tag, reply }));
    }

    /// Runs postponed clients again if a change of the pause table says so
    /// (`unblockPostponedClients`, 8.0.1, networking.c:4508): all of them, first in first out,
    /// in this turn's `beforeSleep`.
    fn release(&mut self, release: Release, turn: &mut Turn<'_>) {
        match release {
            Release::Keep => {}
            Release::Postponed => {
                self.apply_held_stream(turn);
                if self.postponed.is_empty() {
                    return;
                }
                let commands = self.postponed.len() as u32;
                turn.effects.push(Effect::Note(Note::Released { commands }));
                while let Some(slot) = self.postponed.pop() {
                    let client = &mut self.clients[slot.0 as usize];
                    client.unpostpone();
                    client.place = self.unblocked.join(slot);
                }
            }
        }
    }

    /// The operator's command, as a request on the operator's own connection.
    pub fn operator(&mut self, tag: Tag, command: Command) {
        self.deliver(Input::Request(ConnSlot::OPERATOR, Request { tag, command }));
    }

    /// The replication offset.
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// The failover state.
    pub fn failover_state(&self) -> FailoverState {
        self.failover.state
    }

    /// The primary, if the node is a replica.
    pub fn primary(&self) -> Option<Addr> {
        self.primary
    }

    /// The replication id, and the second one.
    pub fn replids(&self) -> (ReplId, Option<ReplId>) {
        (self.replid, self.replid2)
    }
}
