//! The workload on `madsim`: each client and each server is a node with an endpoint.
//!
//! No sleep in `madsim` is shorter than a millisecond, and an endpoint takes one such sleep to
//! send and one to receive. So the workload runs in [slow motion](crate::slow_motion), where that
//! is a microsecond. It is part of the latency, or of the service where a server sends.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use madsim::Config;
use madsim::net::Endpoint;
use madsim::runtime::Runtime;
use madsim::time::{Instant, sleep};
use rebound_engine::{Duration, Time};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use crate::dice::OwnDice;
use crate::slow_motion::{slow, workload_time};
use crate::storm::{Answer, END, LONGEST_LATENCY, Node, SERVICE, SHORTEST_LATENCY, Storm};
use crate::tally::{Counts, Tally};

/// The time that an endpoint takes to send or to receive.
const ENDPOINT: Duration = Duration::micros(1);
/// The share of the endpoints in a latency: three of the four sleeps of a round trip, halved.
const ENDPOINTS_IN_LATENCY: Duration = Duration::nanos(1_500);
const PORT: u16 = 6379;
/// The only message tag that this workload uses.
const TAG: u64 = 0;

impl Node {
    fn address(self) -> SocketAddr {
        SocketAddr::from((Ipv4Addr::new(10, 1, 0, 1 + self as u8), PORT))
    }
}

/// Queues the requests, because an endpoint does not keep waiting messages in order.
async fn receive(endpoint: Endpoint, queue: UnboundedSender<SocketAddr>, tally: Arc<Tally>) {
    loop {
        let (_, client) = endpoint.recv_from(TAG, &mut []).await.expect("a request");
        tally.request();
        queue.send(client).expect("the server works on");
    }
}

async fn reply(
    node: Node,
    endpoint: Endpoint,
    mut queue: UnboundedReceiver<SocketAddr>,
    start: Instant,
) {
    while let Some(client) = queue.recv().await {
        sleep(slow(SERVICE - ENDPOINT)).await;
        let answer = node.answer(workload_time(start.elapsed()) + ENDPOINT);
        let reply = [u8::from(answer == Answer::Served)];
        let sent = endpoint.send_to(client, TAG, &reply).await;
        sent.expect("a way to the client");
    }
}

/// Sleeps for the retransmission delay of a lost message, which the network does not model.
async fn wait_if_lost(dice: &mut OwnDice) {
    let lost_time = dice.journey().lost_time;
    if lost_time > Duration::ZERO {
        sleep(slow(lost_time)).await;
    }
}

async fn ask(endpoint: &Endpoint, node: Node, dice: &mut OwnDice) -> Answer {
    wait_if_lost(dice).await;
    let sent = endpoint.send_to(node.address(), TAG, &[]).await;
    sent.expect("a way to the server");
    let mut reply = [0];
    endpoint.recv_from(TAG, &mut reply).await.expect("a reply");
    wait_if_lost(dice).await;
    if reply == [1] {
        Answer::Served
    } else {
        Answer::Redirected
    }
}

async fn use_cluster(mut dice: OwnDice, tally: Arc<Tally>) {
    let endpoint = Endpoint::bind((Ipv4Addr::UNSPECIFIED, PORT))
        .await
        .expect("a free port");
    let mut primary = Node::First;
    loop {
        sleep(slow(dice.thought())).await;
        tally.thought();
        loop {
            let answer = ask(&endpoint, primary, &mut dice).await;
            tally.reply(answer);
            match answer {
                Answer::Served => break,
                Answer::Redirected => primary = primary.other(),
            }
        }
    }
}

/// Runs the workload.
pub fn run(storm: Storm) -> Counts {
    let mut config = Config::default();
    config.net.send_latency =
        slow(SHORTEST_LATENCY - ENDPOINTS_IN_LATENCY)..slow(LONGEST_LATENCY - ENDPOINTS_IN_LATENCY);
    let runtime = Runtime::with_seed_and_config(storm.seed, config);
    let tally = Arc::new(Tally::default());
    runtime.block_on(async {
        let start = Instant::now();
        for node in Node::BOTH {
            let host = runtime.create_node().ip(node.address().ip()).build();
            let tally = tally.clone();
            host.spawn(async move {
                let endpoint = Endpoint::bind(node.address()).await.expect("a free port");
                let (arrived, queue) = unbounded_channel();
                madsim::task::spawn(receive(endpoint.clone(), arrived, tally));
                reply(node, endpoint, queue, start).await;
            });
        }
        for (number, dice) in (0_u16..).zip(OwnDice::of_clients(storm)) {
            let [high, low] = number.to_be_bytes();
            let host = runtime.create_node().ip([10, 2, high, low].into()).build();
            host.spawn(use_cluster(dice, tally.clone()));
        }
        sleep(slow(END.since(Time::ZERO))).await;
    });
    tally.counts()
}
