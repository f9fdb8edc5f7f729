//! A benchmark of message throughput. Machines are noisy, so compare only results that were
//! measured back to back.

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use rebound_engine::{
    Distribution, Duration, PostFaultPhase, Probability, RunLimits, Scheduler, SimulatedSystem,
    StopReason, TieBreak, Time,
};
use rebound_net::{
    ConnId, ConnectionSide, HostId, LatencyLossProfile, MoreArrivalsHint, NetEvent, Network,
    NetworkNotification, TcpTimers,
};

const SERVER: HostId = HostId(0);

#[derive(Copy, Clone)]
struct Event(NetEvent);

impl From<NetEvent> for Event {
    fn from(event: NetEvent) -> Event {
        Event(event)
    }
}

/// A server that answers every request, and its clients, each with one connection.
struct Hosts {
    network: Network<u32>,
    connections: Vec<ConnId>,
    /// The number of pending connections or outstanding replies.
    awaited: usize,
}

impl Hosts {
    /// Receives the messages that arrived at one end of a connection. The server echoes them.
    fn take(&mut self, scheduler: &mut Scheduler<Event>, conn: ConnId, side: ConnectionSide) {
        while let Some((arrival, more)) = self.network.receive(scheduler, conn, side) {
            match (arrival, side) {
                (Ok((_, message)), ConnectionSide::Acceptor) => {
                    self.network
                        .send(scheduler, scheduler.now(), conn, side, &message);
                }
                (Ok(_), ConnectionSide::Initiator) => self.awaited -= 1,
                (Err(why), _) => panic!("a connection ended: {why:?}"),
            }
            if more == MoreArrivalsHint::No {
                break;
            }
        }
    }
}

impl SimulatedSystem for Hosts {
    type Event = Event;

    fn handle(&mut self, Event(event): Event, scheduler: &mut Scheduler<Event>) {
        match self.network.handle(scheduler, event) {
            Some(NetworkNotification::Arrivals(conn, side)) => self.take(scheduler, conn, side),
            Some(NetworkNotification::Connected(conn)) => {
                self.connections.push(conn);
                self.awaited -= 1;
            }
            Some(NetworkNotification::Accepted(_)) | None => {}
            Some(NetworkNotification::ConnectFailed(_, why)) => panic!("no connection: {why:?}"),
        }
    }

    fn enter(&mut self, _: PostFaultPhase, _: &mut Scheduler<Event>) {}

    fn settled(&self) -> bool {
        self.awaited == 0
    }

    fn backlog(&self) -> u64 {
        self.network.in_flight()
    }
}

/// Runs events until no connection or reply is pending.
fn settle(hosts: &mut Hosts, scheduler: &mut Scheduler<Event>) {
    let limits = RunLimits {
        heal_at: scheduler.now(),
        load_until: scheduler.now(),
        deadline: scheduler.now() + Duration::secs(60),
        max_events: u64::MAX,
        max_backlog: u64::MAX,
        max_memory: u64::MAX,
    };
    assert_eq!(scheduler.run(hosts, &limits), StopReason::Settled);
}

/// Returns a server with this many connected clients.
fn connected(clients: u32) -> (Hosts, Scheduler<Event>) {
    let mut scheduler = Scheduler::new(TieBreak::Fifo);
    let latency = Distribution::log_normal(Duration::micros(100), Duration::millis(1));
    let line = LatencyLossProfile {
        latency: latency.expect("a median below its percentile"),
        loss: Probability::per_million(0),
    };
    let names: Vec<_> = (0..=clients).map(|host| format!("host/{host}")).collect();
    let tcp = TcpTimers::default();
    let network = Network::new(&names, 1, vec![line], tcp, &mut scheduler.chooser);
    scheduler.reset(1);
    let mut hosts = Hosts {
        network,
        connections: Vec::new(),
        awaited: clients as usize,
    };
    for client in (1..=clients).map(HostId) {
        let network = &mut hosts.network;
        network.connect(&mut scheduler, Time::ZERO, client, SERVER, 0);
    }
    settle(&mut hosts, &mut scheduler);
    (hosts, scheduler)
}

/// A request and its reply over each connection; the throughput is messages.
fn requests(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("request and reply");
    for clients in [100, 10_000] {
        group.throughput(Throughput::Elements(2 * u64::from(clients)));
        group.bench_function(format!("{clients} connections"), |bench| {
            let (mut hosts, mut scheduler) = connected(clients);
            bench.iter(|| {
                let now = scheduler.now();
                hosts.awaited = hosts.connections.len();
                for conn in &hosts.connections {
                    let network = &mut hosts.network;
                    network.send(&mut scheduler, now, *conn, ConnectionSide::Initiator, &1);
                }
                settle(&mut hosts, &mut scheduler);
            });
        });
    }
    group.finish();
}

criterion_group!(benches, requests);
criterion_main!(benches);
