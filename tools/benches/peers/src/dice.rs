//! A client's random draws: its think times, and the latency and loss of its messages.
//!
//! Every library gets the same values at the same cost. One lost message stalls a client for 200
//! ms, so runs with different values would differ by several per cent and could not be compared
//! closely.

use std::sync::LazyLock;

use rebound_engine::{Distribution, Duration, RandomChooser, StreamId};

use crate::storm::{
    LONGEST_LATENCY, MEAN_THOUGHT, ONE_LOST_IN, RETRANSMISSION, SHORTEST_LATENCY, Storm,
};

static THOUGHT: LazyLock<Distribution> = LazyLock::new(|| Distribution::exponential(MEAN_THOUGHT));

/// The delay of one message.
#[derive(Copy, Clone, Debug)]
pub struct Journey {
    /// The latency without loss.
    latency: Duration,
    /// The retransmission delay, or zero if the message was not lost.
    pub lost_time: Duration,
}

impl Journey {
    /// Returns the total delay.
    pub fn duration(self) -> Duration {
        self.latency + self.lost_time
    }
}

/// A client's random streams. They are separate so that one extra redirect in a library does not
/// shift all later draws.
#[derive(Copy, Clone, Debug)]
pub struct Dice {
    thoughts: StreamId,
    journeys: StreamId,
}

impl Dice {
    /// Creates the streams of the client with this number.
    pub fn of_client(client: u32, chooser: &mut RandomChooser) -> Dice {
        Dice {
            thoughts: chooser.stream(format!("client/{client}/thoughts")),
            journeys: chooser.stream(format!("client/{client}/journeys")),
        }
    }

    /// Draws a think time.
    pub fn thought(self, chooser: &mut RandomChooser) -> Duration {
        chooser.sample(self.thoughts, "think", &THOUGHT)
    }

    /// Draws the delay of the next request or reply.
    pub fn journey(self, chooser: &mut RandomChooser) -> Journey {
        let latencies = (LONGEST_LATENCY - SHORTEST_LATENCY).as_nanos() + 1;
        let [lost, latency] =
            chooser.two_below(self.journeys, ["lost", "latency"], [ONE_LOST_IN, latencies]);
        Journey {
            latency: SHORTEST_LATENCY + Duration::nanos(latency),
            lost_time: if lost == 0 {
                RETRANSMISSION
            } else {
                Duration::ZERO
            },
        }
    }
}

/// Streams with their own chooser, for clients that share no state.
pub struct OwnDice {
    chooser: RandomChooser,
    dice: Dice,
}

impl OwnDice {
    /// Returns the streams of each client of a run.
    pub fn of_clients(storm: Storm) -> impl Iterator<Item = OwnDice> {
        (0..storm.clients).map(move |client| {
            let mut chooser = RandomChooser::default();
            let dice = Dice::of_client(client, &mut chooser);
            chooser.reset(storm.seed);
            OwnDice { chooser, dice }
        })
    }

    /// See [`Dice::thought`].
    pub fn thought(&mut self) -> Duration {
        self.dice.thought(&mut self.chooser)
    }

    /// See [`Dice::journey`].
    pub fn journey(&mut self) -> Journey {
        self.dice.journey(&mut self.chooser)
    }
}
