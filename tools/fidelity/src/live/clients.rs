//! Runs the simulator's client logic over real TCP connections. Their requests are encoded as RESP,
//! and the replies are decoded into their inputs.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::rc::Rc;

use rebound_engine::{RandomChooser, Time};
use rebound_host::reply::{Resp, answer, topology};
use rebound_host::resp::{RespDecoder, encode};
use rebound_net::{CloseReason, ConnId, ConnectFailure, HostId, TcpEvent};
use rebound_sim::client::{
    Client, ClientEvent, ClientId, ClientRandomStreams, ClientSpec, CommandOutcome, ConnSlot,
    Context, Effect, Input, WaitReason,
};
use rebound_sim::scenario::LIVE_FALLBACK;
use rebound_sim::scenario::request::request;
use rebound_sim::trace::Event;
use rebound_sim::valkey::{
    Addr, ClusterSlotsReplies, Command, NodeId, RedirectLoopGuard, ReplicationStatus, Reply,
    Request, RequestTag, WriteId,
};
use rebound_sim::world::client_specs;
use tokio::net::TcpStream;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::AbortHandle;

use super::command_log::InFlightCommandTable;
use super::context::LiveRunState;
use super::lost_writes::{FinalNodeData, LostWriteDetector};
use super::net::relay::{collect, deliver, write_all};

struct LiveConnection {
    number: u32,
    /// The node at the other end, or `None` for a Sentinel.
    to: Option<NodeId>,
    out: UnboundedSender<Vec<u8>>,
    task: AbortHandle,
    /// Requests without a reply yet, oldest first.
    open_requests: std::collections::VecDeque<Request>,
}

/// A model client with its connections and random streams.
struct LiveClient {
    client: Client,
    group: usize,
    slots: BTreeMap<u32, LiveConnection>,
    streams: ClientRandomStreams,
}

/// The mutable state of all clients.
struct LiveClientsState {
    ports: Vec<LiveClient>,
    chooser: RandomChooser,
    next_write: WriteId,
    topologies: ClusterSlotsReplies,
    connections: u32,
    ops: InFlightCommandTable,
    lost_writes: LostWriteDetector,
    open: u64,
}

/// All clients of a live run.
pub struct LiveClients {
    context: Rc<LiveRunState>,
    specs: Vec<ClientSpec>,
    shared: RefCell<LiveClientsState>,
}

impl LiveClients {
    /// Creates the plan's clients. They make the random choices of the model's run with this seed.
    pub fn new(context: Rc<LiveRunState>, seed: u64) -> Rc<LiveClients> {
        let plan = context.plan.clone();
        let specs = client_specs(&plan, RedirectLoopGuard::AsLibrary);

        let mut chooser = RandomChooser::default();
        let ports = (0..plan.clients()).map(|number| {
            let (group, _place) = plan.group_of(number);
            let mut client = Client::new(ClientId(number));
            client.reset(plan.start_of(ClientId(number)));
            LiveClient {
                client,
                group,
                slots: BTreeMap::new(),
                streams: ClientRandomStreams::new(
                    &plan.client_name(ClientId(number)),
                    &mut chooser,
                ),
            }
        });
        let ports = ports.collect();

        chooser.reset(seed);
        if let Some(choices) = &plan.choices {
            // The seed decides the choices that the plan leaves open, as in the model's run, but
            // the scenario's own choices take their defaults.
            chooser.follow(choices, LIVE_FALLBACK);
        }

        Rc::new(LiveClients {
            specs,
            shared: RefCell::new(LiveClientsState {
                ports,
                chooser,
                next_write: WriteId(0),
                topologies: ClusterSlotsReplies::default(),
                connections: 0,
                ops: InFlightCommandTable::new(&context.plan),
                lost_writes: LostWriteDetector::default(),
                open: 0,
            }),
            context,
        })
    }

    /// Schedules each client's arrival.
    pub fn begin(self: &Rc<LiveClients>) {
        for number in 0..self.context.plan.clients() {
            let at = {
                let shared = &mut *self.shared.borrow_mut();
                let port = &shared.ports[number as usize];
                let between = self.context.plan.groups[port.group].arrive;
                port.streams.arrival(between, &mut shared.chooser)
            };
            self.wake_at(ClientId(number), at, Input::Start);
        }
    }

    /// Tells every client to issue no new commands.
    pub fn drain(self: &Rc<LiveClients>) {
        for number in 0..self.context.plan.clients() {
            self.pass_input(ClientId(number), Input::Drain, None);
        }
    }

    /// Returns the number of commands that were issued and have not ended.
    pub fn open_commands(&self) -> u64 {
        self.shared.borrow().open
    }

    /// Reads which of the clients' writes each node still has.
    pub async fn surviving_writes(&self) -> Vec<FinalNodeData> {
        let written = std::mem::take(&mut self.shared.borrow_mut().lost_writes);
        written.read(&self.context).await
    }

    /// Returns what a client's oldest open command waits for, and a description of that.
    pub fn waits(&self, client: ClientId) -> (Option<WaitReason>, String) {
        let shared = self.shared.borrow();
        let oldest = shared.ports[client.0 as usize].client.oldest_open();
        oldest.map_or((None, "has ended".to_owned()), |pending| {
            let reason = pending.reason(self.context.now(), &self.context.plan.addresses);
            (Some(pending.waits), reason)
        })
    }

    fn wake_at(self: &Rc<LiveClients>, id: ClientId, at: Time, input: Input) {
        let due = self.context.instant(at);
        let clients = self.clone();
        tokio::task::spawn_local(async move {
            tokio::time::sleep_until(due.into()).await;
            clients.pass_input(id, input, None);
        });
    }

    /// Passes an input to a client and applies its effects. `last` is the real reply that the input
    /// was decoded from.
    fn pass_input(self: &Rc<LiveClients>, id: ClientId, input: Input, last: Option<&Resp>) {
        let now = self.context.now();
        // Effects are applied only once the shared state is released, because they borrow it again.
        let mut effects = Vec::new();
        {
            let shared = &mut *self.shared.borrow_mut();
            let port = &mut shared.ports[id.0 as usize];
            let mut context = Context {
                now,
                chooser: &mut shared.chooser,
                workload_stream: port.streams.workload,
                policy_stream: port.streams.policy,
                next_write: &mut shared.next_write,
                addresses: &self.context.plan.addresses,
                topologies: &shared.topologies,
                effects: &mut effects,
            };
            port.client
                .handle(&self.specs[port.group], input, &mut context);
        }

        for effect in effects {
            match effect {
                Effect::Dial(slot, addr) => self.dial(id, slot, addr),
                Effect::Send(slot, request) => self.send(id, slot, request),
                Effect::Close(slot) => {
                    if let Some(connection) = self.forget(id, slot) {
                        connection.task.abort();
                    }
                }
                Effect::WakeAt(at) => self.wake_at(id, at, Input::Wake),
                Effect::Note(event) => self.trace_event(id, now, event, last),
            }
        }
    }

    fn trace_event(&self, id: ClientId, now: Time, event: ClientEvent, last: Option<&Resp>) {
        let shared = &mut *self.shared.borrow_mut();
        if let ClientEvent::Issued { .. } = event {
            shared.open += 1;
        } else if let ClientEvent::Ended {
            outcome, writes, ..
        } = event
        {
            shared.open -= 1;
            if outcome == CommandOutcome::Served {
                shared.lost_writes.served(now, writes);
            }
        }
        shared.ops.observe(&self.context, id, now, event, last);
        self.context.record(now, Event::Client(id, event));
    }

    /// Starts a task that connects to `addr`, and registers the connection in the client's slot.
    fn dial(self: &Rc<LiveClients>, id: ClientId, slot: ConnSlot, addr: Addr) {
        let Some(listener) = self.context.resolve_listener(addr) else {
            // As in the model, an unresolvable name fails at once, but after the current input.
            let clients = self.clone();
            tokio::task::spawn_local(async move {
                let failed = Input::ConnectFailed(slot, ConnectFailure::TimedOut);
                clients.pass_input(id, failed, None);
            });
            return;
        };

        let (out, from_client) = tokio::sync::mpsc::unbounded_channel();
        let number = {
            let mut shared = self.shared.borrow_mut();
            shared.connections += 1;
            shared.connections
        };
        let conn = conn_id(number);
        let from = self.context.plan.client_host(id);
        let event = Event::Net(TcpEvent::Dialled {
            conn,
            from,
            to: listener.0,
        });
        self.context.record(self.context.now(), event);

        let key = LiveClientConnectionId { id, slot, number };
        let task = connect(self.clone(), key, listener, from_client);
        let task = tokio::task::spawn_local(task).abort_handle();
        let connection = LiveConnection {
            number,
            to: self.context.plan.addresses.node(addr),
            out,
            task,
            open_requests: std::collections::VecDeque::new(),
        };
        self.shared.borrow_mut().ports[id.0 as usize]
            .slots
            .insert(slot.0, connection);
    }

    fn send(&self, id: ClientId, slot: ConnSlot, asked: Request) {
        let shared = &mut *self.shared.borrow_mut();
        let Some(connection) = shared.ports[id.0 as usize].slots.get_mut(&slot.0) else {
            return;
        };
        let cluster = self.context.plan.cluster.as_ref();
        match request(asked.command, cluster, |addr| {
            self.context.real_address(addr)
        }) {
            Ok(words) => {
                if let Some(to) = connection.to {
                    shared.ops.sent(id, to, &words);
                }
                shared.lost_writes.sent(self.context.now(), asked.command);
                connection.open_requests.push_back(asked);
                // A closed connection is reported separately.
                let _ = connection.out.send(encode(&words));
            }
            Err(why) => {
                let name = asked.command.kind().name();
                self.context
                    .fail(format!("a client cannot send {name}: {}", why.reason()));
            }
        }
    }

    fn forget(&self, id: ClientId, slot: ConnSlot) -> Option<LiveConnection> {
        self.shared.borrow_mut().ports[id.0 as usize]
            .slots
            .remove(&slot.0)
    }

    /// Returns whether the connection still occupies its slot.
    fn is_current(
        &self,
        LiveClientConnectionId { id, slot, number }: LiveClientConnectionId,
    ) -> bool {
        let shared = self.shared.borrow();
        let connection = shared.ports[id.0 as usize].slots.get(&slot.0);
        connection.is_some_and(|connection| connection.number == number)
    }

    /// Reports to the client that a connection has closed or failed.
    fn report_closed(self: &Rc<LiveClients>, key: LiveClientConnectionId, input: Input) {
        if self.is_current(key) {
            self.forget(key.id, key.slot);
            self.pass_input(key.id, input, None);
        }
    }

    /// Passes each complete reply to the client.
    fn decode_replies(
        self: &Rc<LiveClients>,
        key: LiveClientConnectionId,
        decoder: &mut RespDecoder,
    ) {
        loop {
            match decoder.next_frame() {
                Ok(Some(reply)) => self.reply(key, &reply),
                Ok(None) => return,
                Err(why) => {
                    let why = format!("a server sent a client an invalid reply: {why}");
                    return self.context.fail(why);
                }
            }
        }
    }

    /// Decodes a reply and passes it to the client.
    fn reply(self: &Rc<LiveClients>, key: LiveClientConnectionId, reply: &Resp) {
        if !self.is_current(key) {
            return;
        }
        let LiveClientConnectionId { id, slot, .. } = key;
        let pushed = matches!(reply, Resp::Array(items) if items.len() >= 3
            && matches!(items[0].text().as_deref(), Some("message" | "pmessage")));

        let (request, to) = {
            let mut shared = self.shared.borrow_mut();
            let Some(connection) = shared.ports[id.0 as usize].slots.get_mut(&slot.0) else {
                return;
            };
            let request = if pushed {
                // The model's servers put this tag on pushed messages.
                Some(Request {
                    tag: RequestTag::PUSHED,
                    command: Command::Ping,
                })
            } else {
                connection.open_requests.pop_front()
            };
            (request, connection.to)
        };
        let Some(request) = request else {
            return self.report_unknown(id, format!("received {} without a request", reply.json()));
        };

        // A real reply does not carry the node's replication status, so use the last polled one.
        let status = to.map_or_else(ReplicationStatus::default, |to| {
            self.context.node(to).status.get()
        });
        let address = |host: &str, port| self.context.plan_address(host, port);
        let table = if request.command == Command::ClusterSlots {
            topology(reply, address)
        } else {
            None
        };
        let decoded = match table {
            Some(table) => Ok(Reply::Topology(
                self.shared.borrow_mut().topologies.intern(table),
            )),
            None => answer(request.command.kind(), reply, status, address),
        };

        match decoded {
            Ok(decoded) => {
                self.pass_input(id, Input::Reply(slot, request.tag, decoded), Some(reply))
            }
            // Real Sentinels publish more kinds of event than the model's.
            Err(_) if pushed && to.is_none() => {}
            Err(unknown) => {
                let name = request.command.kind().name();
                self.report_unknown(id, format!("{name} got the reply {}", unknown.0));
                // The client needs some reply, or it would wait forever.
                self.pass_input(id, Input::Reply(slot, request.tag, Reply::Nil), Some(reply));
            }
        }
    }

    fn report_unknown(&self, id: ClientId, what: String) {
        let name = self.context.plan.client_name(id);
        let entry = (self.context.now(), format!("{name}: {what}"));
        self.context.unknown.borrow_mut().push(entry);
    }
}

/// Identifies a connection. The number tells apart successive connections in one slot.
#[derive(Copy, Clone)]
struct LiveClientConnectionId {
    id: ClientId,
    slot: ConnSlot,
    number: u32,
}

/// Returns a connection's ID in trace records.
fn conn_id(number: u32) -> ConnId {
    ConnId {
        index: number,
        generation: 0,
    }
}

/// Runs a client's connection along its emulated path to the process at `port` on host `to`.
async fn connect(
    clients: Rc<LiveClients>,
    key: LiveClientConnectionId,
    (to, port): (HostId, u16),
    mut outgoing: UnboundedReceiver<Vec<u8>>,
) {
    let context = &clients.context;
    let LiveClientConnectionId { id, slot, number } = key;
    let from = context.plan.client_host(id);
    let route = context.path_between((from, to));
    let [forward, backward] = route.lanes();

    route.handshake().await;
    let stream = if context.paths.refuses_connections(to) {
        None
    } else {
        TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await.ok()
    };
    let Some(stream) = stream else {
        let why = ConnectFailure::Refused;
        let event = Event::Net(TcpEvent::ConnectFailed { from, to, why });
        context.record(context.now(), event);
        clients.report_closed(key, Input::ConnectFailed(slot, why));
        return;
    };
    // Disable Nagle's algorithm, so that each write is sent at once.
    let _ = stream.set_nodelay(true);

    // Register the connection, so that a fault can reset it.
    let reset = context.paths.open((from, to));
    let conn = conn_id(number);
    let event = Event::Net(TcpEvent::Connected { conn, from, to });
    context.record(context.now(), event);
    if clients.is_current(key) {
        clients.pass_input(id, Input::Connected(slot), None);
    }

    // In each direction, one future takes in the bytes, and another delivers them when due.
    let (outwards, sent) = unbounded_channel();
    let (inwards, received) = unbounded_channel();
    let enqueue = async {
        while let Some(bytes) = outgoing.recv().await {
            if outwards.send(forward.send(bytes, ())).is_err() {
                return;
            }
        }
    };
    let write = deliver(forward, sent, async |chunk, _| {
        write_all(&stream, &chunk.bytes).await
    });
    let read = collect(backward, (Vec::new(), &stream), inwards, async |_| ());
    let mut decoder = RespDecoder::default();
    let decode = deliver(backward, received, async |chunk, _| {
        decoder.push(&chunk.bytes);
        clients.decode_replies(key, &mut decoder);
        Ok(())
    });

    let sending = async { tokio::join!(enqueue, write) };
    let receiving = async { tokio::join!(read, decode) };
    let reason = tokio::select! {
        biased;
        () = reset.notified() => CloseReason::Reset,
        _ = receiving => CloseReason::Fin,
        // The client has dropped the connection, or a write has failed.
        _ = sending => CloseReason::Reset,
    };

    if reason == CloseReason::Reset {
        // With a linger time of zero, closing the socket sends RST instead of FIN.
        let _ = stream.set_zero_linger();
        // The reset reaches each end after that direction's latency.
        let server = async {
            forward.pass().await;
            drop(stream);
        };
        let client = async {
            backward.pass().await;
            clients.report_closed(key, Input::Closed(slot, reason));
        };
        tokio::join!(server, client);
    } else {
        clients.report_closed(key, Input::Closed(slot, reason));
    }
}
