//! The workload on `turmoil`: two servers are hosts, and the clients are tasks on a third one.
//!
//! Hosts sleep for whole milliseconds, so the workload runs in [slow motion](crate::slow_motion).
//! Latencies in `turmoil` are exponential, and messages move only between ticks. To keep the
//! workload as it is, a message carries its time, and the receiver waits until it is due. That is
//! exact if the network is never late, so a tick is as long as the shortest latency.
//!
//! All clients are on one host, since each host costs time at every tick: `turmoil` looks at all links
//! between hosts once for each host. There are 100,000 ticks.

use std::net::{Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;

use rebound_engine::Time;
use tokio::sync::Mutex;
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep, sleep_until};
use turmoil::Builder;
use turmoil::net::UdpSocket;

use crate::dice::OwnDice;
use crate::slow_motion::{slow, workload_time};
use crate::storm::{Answer, END, Node, SERVICE, SHORTEST_LATENCY, Storm};
use crate::tally::{Counts, Tally};

const PORT: u16 = 6379;

impl Node {
    fn host_name(self) -> &'static str {
        match self {
            Node::First => "first",
            Node::Second => "second",
        }
    }
}

/// The workload's time on a host. All hosts start together.
#[derive(Copy, Clone)]
struct Clock {
    start: Instant,
}

impl Clock {
    fn start() -> Clock {
        Clock {
            start: Instant::now(),
        }
    }

    fn now(self) -> Time {
        workload_time(self.start.elapsed())
    }

    async fn wait_until(self, time: Time) {
        sleep_until(self.start + slow(time.since(Time::ZERO))).await;
    }
}

/// A server's reply.
struct Reply {
    left: Time,
    answer: Answer,
}

impl Reply {
    const BYTES: usize = 9;

    fn to_bytes(&self) -> [u8; Reply::BYTES] {
        let mut bytes = [u8::from(self.answer == Answer::Served); Reply::BYTES];
        bytes[1..].copy_from_slice(&self.left.nanos().to_le_bytes());
        bytes
    }

    fn from_bytes([served, left @ ..]: [u8; Reply::BYTES]) -> Reply {
        Reply {
            left: Time(u64::from_le_bytes(left)),
            answer: if served == 1 {
                Answer::Served
            } else {
                Answer::Redirected
            },
        }
    }
}

struct Server {
    node: Node,
    clock: Clock,
    socket: UdpSocket,
    /// Held while the server handles a request. Waiters acquire it in FIFO order.
    work: Mutex<()>,
    tally: Arc<Tally>,
}

impl Server {
    async fn reply(&self, client: SocketAddr, arrives: Time) {
        self.clock.wait_until(arrives).await;
        self.tally.request();
        let working = self.work.lock().await;
        sleep(slow(SERVICE)).await;
        drop(working);
        let left = self.clock.now();
        let answer = self.node.answer(left);
        let reply = Reply { left, answer }.to_bytes();
        let sent = self.socket.send_to(&reply, client).await;
        sent.expect("a way to the client");
    }
}

async fn serve(node: Node, tally: Arc<Tally>) -> turmoil::Result {
    let server = Rc::new(Server {
        node,
        clock: Clock::start(),
        socket: UdpSocket::bind((Ipv4Addr::UNSPECIFIED, PORT)).await?,
        work: Mutex::new(()),
        tally,
    });
    loop {
        let mut arrives = [0; 8];
        let (_, client) = server.socket.recv_from(&mut arrives).await?;
        let arrives = Time(u64::from_le_bytes(arrives));
        let server = server.clone();
        spawn_local(async move { server.reply(client, arrives).await });
    }
}

struct Client {
    clock: Clock,
    socket: UdpSocket,
    dice: OwnDice,
}

impl Client {
    async fn ask(&mut self, server: SocketAddr) -> turmoil::Result<Answer> {
        let arrives = self.clock.now() + self.dice.journey().duration();
        let request = arrives.nanos().to_le_bytes();
        self.socket.send_to(&request, server).await?;
        let mut reply = [0; Reply::BYTES];
        self.socket.recv_from(&mut reply).await?;
        let Reply { left, answer } = Reply::from_bytes(reply);
        let arrives = left + self.dice.journey().duration();
        self.clock.wait_until(arrives).await;
        Ok(answer)
    }
}

async fn use_cluster(clock: Clock, dice: OwnDice, tally: Arc<Tally>) -> turmoil::Result {
    let addresses = Node::BOTH.map(|node| (turmoil::lookup(node.host_name()), PORT).into());
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).await?;
    let mut client = Client {
        clock,
        socket,
        dice,
    };
    let mut primary = Node::First;
    loop {
        sleep(slow(client.dice.thought())).await;
        tally.thought();
        loop {
            let answer = client.ask(addresses[primary as usize]).await?;
            tally.reply(answer);
            match answer {
                Answer::Served => break,
                Answer::Redirected => primary = primary.other(),
            }
        }
    }
}

async fn use_cluster_until_end(storm: Storm, tally: Arc<Tally>) -> turmoil::Result {
    let clock = Clock::start();
    for dice in OwnDice::of_clients(storm) {
        spawn_local(use_cluster(clock, dice, tally.clone()));
    }
    clock.wait_until(END).await;
    Ok(())
}

/// Runs the workload.
pub fn run(storm: Storm) -> Counts {
    let tick = slow(SHORTEST_LATENCY);
    let none = std::time::Duration::ZERO;
    let mut simulation = Builder::new()
        .rng_seed(storm.seed)
        .tick_duration(tick)
        .min_message_latency(none)
        .max_message_latency(none)
        // Each client has at most one message in flight, so the buffer never overflows.
        .udp_capacity(storm.clients as usize)
        .simulation_duration(slow(END.since(Time::ZERO)) + tick)
        .build();
    let tally = Arc::new(Tally::default());
    for node in Node::BOTH {
        let tally = tally.clone();
        simulation.host(node.host_name(), move || serve(node, tally.clone()));
    }
    simulation.client("clients", use_cluster_until_end(storm, tally.clone()));
    simulation.run().expect("the simulation runs");
    tally.counts()
}
