//! The workload on `rebound-engine`: a world with small events and one random stream per client.

use rebound_engine::{
    PostFaultPhase, RunLimits, Scheduler, SimulatedSystem, StopReason, TieBreak, Time,
};

use crate::dice::Dice;
use crate::storm::{Answer, END, Node, Server, Storm};
use crate::tally::Counts;

/// A client's index.
type ClientId = u32;

#[derive(Copy, Clone)]
enum Event {
    ThoughtEnds(ClientId),
    RequestArrives(ClientId),
    ReplyArrives(ClientId, Answer),
}

struct Client {
    dice: Dice,
    /// The server that the client believes is the primary.
    primary: Node,
}

struct Cluster {
    clients: Vec<Client>,
    servers: [Server; 2],
    counts: Counts,
}

impl Cluster {
    fn think(&mut self, id: ClientId, sched: &mut Scheduler<Event>) {
        let thought = self.clients[id as usize].dice.thought(&mut sched.chooser);
        sched.schedule(sched.now() + thought, Event::ThoughtEnds(id));
    }

    /// Schedules the arrival of a client's request or reply that is sent at `leaves`.
    fn send(&mut self, leaves: Time, id: ClientId, event: Event, sched: &mut Scheduler<Event>) {
        let journey = self.clients[id as usize].dice.journey(&mut sched.chooser);
        sched.schedule(leaves + journey.duration(), event);
    }
}

impl SimulatedSystem for Cluster {
    type Event = Event;

    fn handle(&mut self, event: Event, sched: &mut Scheduler<Event>) {
        let now = sched.now();
        match event {
            Event::ThoughtEnds(id) => {
                self.counts.thoughts += 1;
                self.send(now, id, Event::RequestArrives(id), sched);
            }
            Event::RequestArrives(id) => {
                self.counts.requests += 1;
                let server = self.clients[id as usize].primary as usize;
                let (answer, leaves) = self.servers[server].take(now);
                self.send(leaves, id, Event::ReplyArrives(id, answer), sched);
            }
            Event::ReplyArrives(id, answer) => {
                self.counts.reply(answer);
                match answer {
                    Answer::Served => self.think(id, sched),
                    Answer::Redirected => {
                        let client = &mut self.clients[id as usize];
                        client.primary = client.primary.other();
                        self.send(now, id, Event::RequestArrives(id), sched);
                    }
                }
            }
        }
    }

    fn enter(&mut self, _: PostFaultPhase, _: &mut Scheduler<Event>) {}

    /// The run has no settling phase after the load ends.
    fn settled(&self) -> bool {
        true
    }

    fn backlog(&self) -> u64 {
        0
    }
}

/// Runs the workload.
pub fn run(storm: Storm) -> Counts {
    let mut sched = Scheduler::new(TieBreak::Fifo);
    let clients = (0..storm.clients).map(|client| Client {
        dice: Dice::of_client(client, &mut sched.chooser),
        primary: Node::First,
    });
    let mut cluster = Cluster {
        clients: clients.collect(),
        servers: Node::BOTH.map(Server::new),
        counts: Counts::default(),
    };
    sched.reset(storm.seed);
    for id in 0..storm.clients {
        cluster.think(id, &mut sched);
    }
    let limits = RunLimits {
        heal_at: END,
        load_until: END,
        deadline: END,
        max_events: u64::MAX,
        max_backlog: u64::MAX,
        max_memory: u64::MAX,
    };
    let stop = sched.run(&mut cluster, &limits);
    assert_eq!(stop, StopReason::Settled, "only the time limits a run");
    cluster.counts
}
