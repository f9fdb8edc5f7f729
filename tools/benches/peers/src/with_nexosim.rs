//! The workload on `nexosim`: each client and each server is a model.
//!
//! A client schedules the events of its messages on itself. When its request arrives, it calls the
//! server through a requestor port, which returns the reply and its send time at once.

use std::ops::Add;

use nexosim::model::{BuildContext, Context, Model, ProtoModel, schedulable};
use nexosim::ports::{EventSinkReader, EventSource, Output, SinkState, UniRequestor, event_queue};
use nexosim::simulation::{Mailbox, SimInit, SimulationError};
use nexosim::time::MonotonicTime;
use rebound_engine::{Duration, Time};
use serde::{Deserialize, Serialize};

use crate::dice::OwnDice;
use crate::storm::{Answer, END, Node, Server, Storm};
use crate::tally::Counts;

/// The start of the run on the library's clock.
const START: MonotonicTime = MonotonicTime::EPOCH;

fn std_duration(span: Duration) -> std::time::Duration {
    std::time::Duration::from_nanos(span.as_nanos())
}

/// A server's response to a request that has just arrived.
#[derive(Copy, Clone)]
struct Reply {
    answer: Answer,
    /// The time until the reply is sent.
    leaves_in: Duration,
}

#[derive(Serialize, Deserialize)]
struct ServerModel(Server);

#[Model]
impl ServerModel {
    async fn take(&mut self, _: (), cx: &Context<Self>) -> Reply {
        let since_start = cx.time().duration_since(START);
        let now = Time(since_start.as_nanos() as u64);
        let (answer, leaves) = self.0.take(now);
        Reply {
            answer,
            leaves_in: leaves.since(now),
        }
    }
}

#[derive(Serialize, Deserialize)]
struct Client {
    servers: [UniRequestor<(), Reply>; 2],
    report: Output<Counts>,
    /// The server that the client believes is the primary.
    primary: Node,
    counts: Counts,
}

/// The random streams are not part of a client's state, because they cannot be serialised.
#[Model(type Env = OwnDice)]
impl Client {
    #[nexosim(init)]
    async fn init(&mut self, cx: &Context<Self>, dice: &mut OwnDice) {
        self.think(cx, dice);
    }

    fn think(&mut self, cx: &Context<Self>, dice: &mut OwnDice) {
        // The library cannot schedule an event at the current time.
        let thought = dice.thought().max(Duration::nanos(1));
        cx.schedule_event(std_duration(thought), schedulable!(Self::thought_ends), ())
            .expect("a thought takes time");
    }

    fn send(&mut self, cx: &Context<Self>, dice: &mut OwnDice) {
        let journey = std_duration(dice.journey().duration());
        cx.schedule_event(journey, schedulable!(Self::request_arrives), ())
            .expect("a journey takes time");
    }

    #[nexosim(schedulable)]
    fn thought_ends(&mut self, _: (), cx: &Context<Self>, dice: &mut OwnDice) {
        self.counts.thoughts += 1;
        self.send(cx, dice);
    }

    #[nexosim(schedulable)]
    async fn request_arrives(&mut self, _: (), cx: &Context<Self>, dice: &mut OwnDice) {
        self.counts.requests += 1;
        let reply = self.servers[self.primary as usize].send(()).await;
        let arrives_in = std_duration(reply.leaves_in + dice.journey().duration());
        cx.schedule_event(arrives_in, schedulable!(Self::reply_arrives), reply.answer)
            .expect("a journey takes time");
    }

    #[nexosim(schedulable)]
    fn reply_arrives(&mut self, answer: Answer, cx: &Context<Self>, dice: &mut OwnDice) {
        self.counts.reply(answer);
        match answer {
            Answer::Served => self.think(cx, dice),
            Answer::Redirected => {
                self.primary = self.primary.other();
                self.send(cx, dice);
            }
        }
    }

    async fn report(&mut self) {
        self.report.send(self.counts).await;
    }
}

struct ProtoClient {
    client: Client,
    dice: OwnDice,
}

impl ProtoModel for ProtoClient {
    type Model = Client;

    fn build(self, _: &mut BuildContext<Self>) -> (Client, OwnDice) {
        (self.client, self.dice)
    }
}

/// Runs the workload.
pub fn run(storm: Storm) -> Counts {
    simulate(storm).expect("the simulation runs")
}

fn simulate(storm: Storm) -> Result<Counts, SimulationError> {
    // Events hardly ever share a time, so more threads would only wait for each other.
    let mut bench = SimInit::with_num_threads(1);
    let (sink, mut reports) = event_queue(SinkState::Enabled);
    let mut report = EventSource::new();
    let mailboxes = Node::BOTH.map(|_| Mailbox::new());
    for (number, dice) in OwnDice::of_clients(storm).enumerate() {
        let mailbox = Mailbox::new();
        let mut client = Client {
            servers: [0, 1].map(|node| UniRequestor::new(ServerModel::take, &mailboxes[node])),
            report: Output::default(),
            primary: Node::First,
            counts: Counts::default(),
        };
        client.report.connect_sink(sink.clone());
        report = report.connect(Client::report, &mailbox);
        bench = bench.add_model(
            ProtoClient { client, dice },
            mailbox,
            format!("client {number}").as_str(),
        );
    }
    for (node, mailbox) in Node::BOTH.into_iter().zip(mailboxes) {
        bench = bench.add_model(
            ServerModel(Server::new(node)),
            mailbox,
            format!("server {node:?}").as_str(),
        );
    }
    let report = report.register(&mut bench);
    let mut simulation = bench.init(START)?;
    simulation.step_until(std_duration(END.since(Time::ZERO)))?;
    simulation.process_event(&report, ())?;
    let reports = std::iter::from_fn(|| reports.try_read());
    Ok(reports.fold(Counts::default(), Counts::add))
}
