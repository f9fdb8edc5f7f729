//! The table of results and its notes.

use crate::Measured;

const NOTES: &str = "\
An event is the end of a think time, or the arrival of a request or a reply. Setup is part of a run.

All libraries but rebound-sim run the same small model with the same random values; only madsim
draws its own latencies. rebound-sim runs the storm on two Valkey servers over TCP, with its own
random values, and checks and hashes what happens. Its other events, such as replication, are timed
but not counted.

nexosim runs on one thread. Two take many times as long: events hardly ever share a time.

madsim and turmoil simulate tasks and networks, which is more than events. Neither sleeps for less
than 1 ms, so they run the model in slow motion: 1 us takes 1 ms of virtual time.

turmoil has all clients on one host, and the model delays its messages. Its 100,000 ticks take their
time whatever happens in them, so that events cost less where there are more of them.";

/// Prints a line for each library. The first is the baseline.
pub fn print(measured: &[Measured]) {
    let reference = measured[0].cost();
    println!(
        "{:<16}{:>10}{:>11}{:>10}{:>14}{:>8}",
        "library", "events", "redirects", "ns/event", "events/s", "ratio"
    );
    for library in measured {
        let (cost, rounds) = (library.cost(), library.costs.len() as u64);
        println!(
            "{:<16}{:>10}{:>11}{:>10.0}{:>14.0}{:>8.1}",
            library.name,
            library.counts.events() / rounds,
            library.counts.redirects / rounds,
            cost,
            1e9 / cost,
            cost / reference,
        );
    }
    println!("\n{NOTES}");
}
