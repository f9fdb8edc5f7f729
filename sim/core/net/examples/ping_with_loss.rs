//! Two hosts ping each other over TCP while one segment in ten is lost: every ping arrives, some
//! of them 200 ms late, after a retransmission. The same seed always gives the same run.

use rebound_engine::{
    Distribution, Duration, PostFaultPhase, Probability, RunLimits, Scheduler, SimulatedSystem,
    StopReason, TieBreak, Time,
};
use rebound_net::{
    ConnectionSide, HostId, LatencyLossProfile, MoreArrivalsHint, NetEvent, Network,
    NetworkNotification, TcpTimers,
};

const SERVER: HostId = HostId(0);
const CLIENT: HostId = HostId(1);
const PINGS: u32 = 100;

#[derive(Copy, Clone)]
struct Event(NetEvent);

impl From<NetEvent> for Event {
    fn from(event: NetEvent) -> Event {
        Event(event)
    }
}

struct Hosts {
    network: Network<u32>,
    last: u32,
    late: u32,
}

impl SimulatedSystem for Hosts {
    type Event = Event;

    fn handle(&mut self, Event(event): Event, scheduler: &mut Scheduler<Event>) {
        let now = scheduler.now();
        match self.network.handle(scheduler, event) {
            // The client begins once it is connected.
            Some(NetworkNotification::Connected(conn)) => {
                self.network
                    .send(scheduler, now, conn, ConnectionSide::Initiator, &1);
            }
            Some(NetworkNotification::Arrivals(conn, side)) => {
                while let Some((arrival, more)) = self.network.receive(scheduler, conn, side) {
                    if let Ok((sent_at, message)) = arrival {
                        self.last = message;
                        self.late += u32::from(now.since(sent_at) > Duration::millis(100));
                        self.network
                            .send(scheduler, now, conn, side, &(message + 1));
                    }
                    if more == MoreArrivalsHint::No {
                        break;
                    }
                }
            }
            Some(NetworkNotification::Accepted(_)) | None => {}
            Some(NetworkNotification::ConnectFailed(_, why)) => panic!("no connection: {why:?}"),
        }
    }

    fn enter(&mut self, _: PostFaultPhase, _: &mut Scheduler<Event>) {}

    fn settled(&self) -> bool {
        self.last >= PINGS
    }

    fn backlog(&self) -> u64 {
        self.network.in_flight()
    }
}

fn run(seed: u64) -> (StopReason, Time, u32) {
    let mut scheduler = Scheduler::new(TieBreak::Fifo);
    let line = LatencyLossProfile {
        latency: Distribution::Constant(Duration::millis(1)),
        loss: Probability::per_million(100_000),
    };
    let names = ["server", "client"].map(String::from);
    let tcp = TcpTimers::default();
    let network = Network::new(&names, 1, vec![line], tcp, &mut scheduler.chooser);
    scheduler.reset(seed);
    let mut hosts = Hosts {
        network,
        last: 0,
        late: 0,
    };
    hosts
        .network
        .connect(&mut scheduler, Time::ZERO, CLIENT, SERVER, 0);
    let limits = RunLimits {
        heal_at: Time::ZERO,
        load_until: Time::ZERO,
        deadline: Time::ZERO + Duration::secs(600),
        max_events: 1_000_000,
        max_backlog: 1_000,
        max_memory: u64::MAX,
    };
    let stop = scheduler.run(&mut hosts, &limits);
    (stop, scheduler.now(), hosts.late)
}

fn main() {
    for seed in 1..=3 {
        let (stop, end, late) = run(seed);
        assert_eq!(stop, StopReason::Settled);
        assert_eq!(run(seed), (stop, end, late), "a seed is a run");
        println!("seed {seed}: {PINGS} pings by {end}, {late} of them retransmitted");
    }
}
