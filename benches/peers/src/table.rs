//! The table of results and its notes.

use crate::Measured;

const NOTES: &str = "\
All libraries run the same model, and chance decides the same in it; only madsim draws its own
latencies. Building the model is part of a run. rebound-sim is Rebound's whole model on
rebound-engine: it runs the storm as a failover of two servers, and checks and hashes what happens.

nexosim runs on one thread. Two take many times as long: events hardly ever share a time.

madsim and turmoil simulate tasks and networks, which is more than events. Neither sleeps for less
than 1 ms, so they run the model in slow motion: 1 us takes 1 ms of virtual time.

turmoil has all clients on one host, and the model delays its messages. Its 100,000 ticks take their
time whatever happens in them, so that events cost less where there are more of them.";

/// Prints a line for each library. The first is the baseline.
pub fn print(measured: &[Measured]) {
    let reference = measured[0].cost();
    println!(
        "{:<16}{:>10}{:>10}{:>14}{:>8}",
        "library", "events", "ns/event", "events/s", "ratio"
    );
    for library in measured {
        let cost = library.cost();
        println!(
            "{:<16}{:>10}{:>10.0}{:>14.0}{:>8.1}",
            library.name,
            library.counts.events() / library.costs.len() as u64,
            cost,
            1e9 / cost,
            cost / reference,
        );
    }
    println!("\n{NOTES}");
}
