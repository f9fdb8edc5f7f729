//! An echo benchmark: the lower bound for any model on this network. Clients think and send, a
//! server echoes, and nothing is recorded.

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use rebound_engine::prefetch::{self, Stage};
use rebound_engine::{
    Distribution, Duration, PostFaultPhase, Probability, RandomChooser, RunLimits, Scheduler,
    SimulatedSystem, StreamId, TieBreak, Time,
};
use rebound_net::{
    ConnId, ConnectionSide, HostId, LatencyLossProfile, NetEvent, Network, NetworkNotification,
    TcpTimers,
};

/// The total commands per second, whatever the number of clients.
const LOAD: u64 = 20_000;

/// The number of events in one measurement.
const EVENTS: u64 = 100_000;

/// An event of two words, as in the model.
#[derive(Copy, Clone)]
struct Event(What, u64);

#[derive(Copy, Clone)]
#[repr(u64)]
enum What {
    Thought,
    Request,
    Reply,
    Syn,
    SynAnswered,
}

impl From<NetEvent> for Event {
    #[inline]
    fn from(event: NetEvent) -> Event {
        let (what, conn) = match event {
            NetEvent::Arrives(conn, ConnectionSide::Acceptor) => (What::Request, conn),
            NetEvent::Arrives(conn, ConnectionSide::Initiator) => (What::Reply, conn),
            NetEvent::SynArrives(conn) => (What::Syn, conn),
            NetEvent::SynAnswered(conn) => (What::SynAnswered, conn),
            NetEvent::SynGivenUp(_) | NetEvent::RetriesOver(..) => unreachable!("nothing is lost"),
        };
        Event(what, conn.index.into())
    }
}

impl Event {
    /// No connection ends, so every generation is zero.
    fn conn(self) -> ConnId {
        ConnId {
            index: self.1 as u32,
            generation: 0,
        }
    }
}

struct Echo {
    network: Network<u32>,
    think: Distribution,
    /// The think-time stream of each connection.
    thoughts: Vec<StreamId>,
}

impl Echo {
    /// Creates the clients and starts their connections.
    fn new(clients: u32, scheduler: &mut Scheduler<Event>) -> Echo {
        let latency = Distribution::log_normal(Duration::micros(120), Duration::micros(400));
        let line = LatencyLossProfile {
            latency: latency.expect("a median below its percentile"),
            loss: Probability::NEVER,
        };
        let names: Vec<_> = (0..=clients).map(|host| format!("host/{host}")).collect();
        let chooser = &mut scheduler.chooser;
        let mut echo = Echo {
            network: Network::new(&names, 1, vec![line], TcpTimers::default(), chooser),
            think: Distribution::exponential(Duration(Duration::secs(clients.into()).0 / LOAD)),
            thoughts: names[1..].iter().map(|name| chooser.stream(name)).collect(),
        };
        scheduler.reset(1);
        for client in (1..=clients).map(HostId) {
            (echo.network).connect(scheduler, Time::ZERO, client, HostId(0), 0);
        }
        echo
    }

    #[inline]
    fn think(&self, event: Event, scheduler: &mut Scheduler<Event>) {
        let stream = self.thoughts[event.1 as usize];
        let pause = scheduler.chooser.sample(stream, "think", &self.think);
        scheduler.schedule(scheduler.now() + pause, Event(What::Thought, event.1));
    }

    /// Runs [`EVENTS`] events.
    fn go_on(&mut self, scheduler: &mut Scheduler<Event>) {
        let limits = RunLimits {
            heal_at: Time::NEVER,
            load_until: Time::NEVER,
            deadline: Time::NEVER,
            max_events: scheduler.events() + EVENTS,
            max_backlog: u64::MAX,
            max_memory: u64::MAX,
        };
        scheduler.run(self, &limits);
        assert_eq!(scheduler.events(), limits.max_events);
    }
}

impl SimulatedSystem for Echo {
    type Event = Event;

    #[inline]
    fn handle(&mut self, event: Event, scheduler: &mut Scheduler<Event>) {
        let (network, conn, now) = (&mut self.network, event.conn(), scheduler.now());
        match event.0 {
            What::Thought => network.send(scheduler, now, conn, ConnectionSide::Initiator, &1),
            What::Request => {
                let request = network.receive_single(scheduler, conn, ConnectionSide::Acceptor);
                let (_, message) = request.expect("a request");
                network.send(scheduler, now, conn, ConnectionSide::Acceptor, &message);
            }
            What::Reply => {
                (network.receive_single(scheduler, conn, ConnectionSide::Initiator))
                    .expect("a reply");
                self.think(event, scheduler);
            }
            What::Syn => _ = network.handle(scheduler, NetEvent::SynArrives(conn)),
            What::SynAnswered => {
                let notice = network.handle(scheduler, NetEvent::SynAnswered(conn));
                assert_eq!(notice, Some(NetworkNotification::Connected(conn)));
                self.think(event, scheduler);
            }
        }
    }

    fn enter(&mut self, _: PostFaultPhase, _: &mut Scheduler<Event>) {}

    fn settled(&self) -> bool {
        false
    }

    fn backlog(&self) -> u64 {
        0
    }

    fn is_large(&self) -> bool {
        self.thoughts.len() >= 1_000
    }

    #[inline]
    fn prefetch(&self, event: Event, stage: Stage, chooser: &RandomChooser) {
        let (What::Thought, conn) = (event.0, event.conn()) else {
            return;
        };
        let thoughts = &self.thoughts[event.1 as usize];
        match stage {
            Stage::First => {
                self.network.prefetch(conn);
                prefetch::whole(thoughts);
            }
            Stage::Third => {
                self.network
                    .prefetch_sending(conn, ConnectionSide::Initiator, chooser);
                self.network
                    .prefetch_sending(conn, ConnectionSide::Acceptor, chooser);
                chooser.prefetch(*thoughts);
            }
            Stage::Second | Stage::Fourth | Stage::Fifth => {}
        }
    }
}

/// Throughput is in events.
fn echo(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("echo");
    group.throughput(Throughput::Elements(EVENTS));
    for clients in [200, 10_000] {
        group.bench_function(format!("{clients} clients"), |bench| {
            let mut scheduler = Scheduler::new(TieBreak::Fifo);
            let mut echo = Echo::new(clients, &mut scheduler);
            echo.go_on(&mut scheduler);
            bench.iter(|| echo.go_on(&mut scheduler));
        });
    }
    group.finish();
}

criterion_group!(benches, echo);
criterion_main!(benches);
