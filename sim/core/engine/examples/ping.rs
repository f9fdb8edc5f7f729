//! Two peers ping each other over a link that loses one message in ten, until one of them has
//! received a hundred pings. The same seed always gives the same run.

use rebound_engine::{
    Distribution, Duration, PostFaultPhase, Probability, RunLimits, Scheduler, SimulatedSystem,
    StopReason, StreamId, TieBreak, Time,
};

#[derive(Copy, Clone)]
enum Event {
    /// The ping reaches a peer.
    Arrives { at: usize },
    /// A peer's last ping timed out.
    Timeout { at: usize, sent: u64 },
}

struct Peers {
    latency: Distribution,
    lost: StreamId,
    delay: StreamId,
    heard: [u64; 2],
    sent: [u64; 2],
    lost_pings: u64,
}

impl Peers {
    fn ping(&mut self, from: usize, scheduler: &mut Scheduler<Event>) {
        self.sent[from] += 1;
        let now = scheduler.now();
        // Both values are always drawn, so that changing the loss rate shifts no other draw.
        let delay = scheduler.chooser.sample(self.delay, "delay", &self.latency);
        if scheduler
            .chooser
            .happens(self.lost, "lost", Probability::per_million(100_000))
        {
            self.lost_pings += 1;
        } else {
            scheduler.schedule(now + delay, Event::Arrives { at: 1 - from });
        }
        let sent = self.sent[from];
        scheduler.schedule(
            now + Duration::millis(50),
            Event::Timeout { at: from, sent },
        );
    }
}

impl SimulatedSystem for Peers {
    type Event = Event;

    fn handle(&mut self, event: Event, scheduler: &mut Scheduler<Event>) {
        match event {
            Event::Arrives { at } => {
                self.heard[at] += 1;
                self.ping(at, scheduler);
            }
            // Nothing was sent since, so no answer came.
            Event::Timeout { at, sent } if sent == self.sent[at] => self.ping(at, scheduler),
            Event::Timeout { .. } => {}
        }
    }

    fn enter(&mut self, _: PostFaultPhase, _: &mut Scheduler<Event>) {}

    fn settled(&self) -> bool {
        self.heard.iter().any(|heard| *heard >= 100)
    }

    fn backlog(&self) -> u64 {
        0
    }
}

fn run(seed: u64) -> (StopReason, Time, [u64; 2], u64) {
    let mut scheduler = Scheduler::new(TieBreak::Fifo);
    let mut peers = Peers {
        latency: Distribution::Uniform {
            low: Duration::micros(100),
            high: Duration::micros(900),
        },
        lost: scheduler.chooser.stream("line/lost"),
        delay: scheduler.chooser.stream("line/delay"),
        heard: [0; 2],
        sent: [0; 2],
        lost_pings: 0,
    };
    scheduler.reset(seed);
    peers.ping(0, &mut scheduler);
    let limits = RunLimits {
        heal_at: Time::ZERO,
        load_until: Time::ZERO,
        deadline: Time::ZERO + Duration::secs(60),
        max_events: 1_000_000,
        max_backlog: 1_000,
        max_memory: u64::MAX,
    };
    let stop = scheduler.run(&mut peers, &limits);
    (stop, scheduler.now(), peers.heard, peers.lost_pings)
}

fn main() {
    for seed in 1..=3 {
        let (stop, end, heard, lost) = run(seed);
        assert_eq!(stop, StopReason::Settled);
        assert_eq!(run(seed), (stop, end, heard, lost), "a seed is a run");
        println!("seed {seed}: over at {end}, {heard:?} pings heard, {lost} lost");
    }
}
