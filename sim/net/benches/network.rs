//! How fast messages pass through the network. Compare ratios within one sitting; machines are
//! noisy.

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use rebound_engine::{
    Agenda, Distribution, Duration, Limits, Odds, Phase, Stop, TieBreak, Time, World,
};
use rebound_net::{
    Arrival, ConnId, HostId, More, NetEvent, Network, Notice, PathProfile, Side, TcpTimers,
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
    /// Connections that are still being made, or replies that are still to come.
    awaited: usize,
}

impl Hosts {
    /// Takes what has arrived at an end; the server sends it back.
    fn take(&mut self, agenda: &mut Agenda<Event>, conn: ConnId, side: Side) {
        while let Some((arrival, more)) = self.network.take(agenda, conn, side) {
            match (arrival, side) {
                (Arrival::Message(parcel), Side::Acceptor) => {
                    let (_, &message) = self.network.read(parcel);
                    self.network
                        .send(agenda, agenda.now(), conn, side, &message);
                }
                (Arrival::Message(_), Side::Initiator) => self.awaited -= 1,
                (Arrival::Closed(why), _) => panic!("a connection ended: {why:?}"),
            }
            if more == More::No {
                break;
            }
        }
    }
}

impl World for Hosts {
    type Event = Event;

    fn handle(&mut self, Event(event): Event, agenda: &mut Agenda<Event>) {
        match self.network.handle(agenda, event) {
            Some(Notice::Arrivals(conn, side)) => self.take(agenda, conn, side),
            Some(Notice::Connected(conn)) => {
                self.connections.push(conn);
                self.awaited -= 1;
            }
            Some(Notice::Accepted(_)) | None => {}
            Some(Notice::ConnectFailed(_, why)) => panic!("no connection: {why:?}"),
        }
    }

    fn enter(&mut self, _: Phase, _: &mut Agenda<Event>) {}

    fn settled(&self) -> bool {
        self.awaited == 0
    }

    fn backlog(&self) -> u64 {
        self.network.in_flight()
    }
}

/// Lets time pass until nothing is awaited any more.
fn settle(hosts: &mut Hosts, agenda: &mut Agenda<Event>) {
    let limits = Limits {
        heal_at: agenda.now(),
        load_until: agenda.now(),
        deadline: agenda.now() + Duration::secs(60),
        max_events: u64::MAX,
        max_backlog: u64::MAX,
        max_memory: u64::MAX,
    };
    assert_eq!(agenda.run(hosts, &limits), Stop::Settled);
}

/// A server and this many clients that are connected with it.
fn connected(clients: u32) -> (Hosts, Agenda<Event>) {
    let mut agenda = Agenda::new(TieBreak::Fifo);
    let latency = Distribution::log_normal(Duration::micros(100), Duration::millis(1));
    let line = PathProfile {
        latency: latency.expect("a median below its percentile"),
        loss: Odds::per_million(0),
    };
    let names: Vec<_> = (0..=clients).map(|host| format!("host/{host}")).collect();
    let tcp = TcpTimers::default();
    let network = Network::new(&names, 1, vec![line], tcp, &mut agenda.chooser);
    agenda.reset(1);
    let mut hosts = Hosts {
        network,
        connections: Vec::new(),
        awaited: clients as usize,
    };
    for client in (1..=clients).map(HostId) {
        let network = &mut hosts.network;
        network.connect(&mut agenda, Time::ZERO, client, SERVER, 0);
    }
    settle(&mut hosts, &mut agenda);
    (hosts, agenda)
}

/// A request and its reply over each connection; the throughput is messages.
fn requests(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("request and reply");
    for clients in [100, 10_000] {
        group.throughput(Throughput::Elements(2 * u64::from(clients)));
        group.bench_function(format!("{clients} connections"), |bench| {
            let (mut hosts, mut agenda) = connected(clients);
            bench.iter(|| {
                let now = agenda.now();
                hosts.awaited = hosts.connections.len();
                for conn in &hosts.connections {
                    let network = &mut hosts.network;
                    network.send(&mut agenda, now, *conn, Side::Initiator, &1);
                }
                settle(&mut hosts, &mut agenda);
            });
        });
    }
    group.finish();
}

criterion_group!(benches, requests);
criterion_main!(benches);
