//! Compares how fast discrete-event libraries run the same workload.
//!
//! `cargo run --release -- [CLIENTS] [ROUNDS]`, in the directory of this package: its Cargo
//! configuration sets a flag that `madsim` needs.

#![forbid(unsafe_code)]

#[cfg(not(madsim))]
compile_error!(
    "madsim needs `--cfg madsim`: build in the directory of this package, and without RUSTFLAGS"
);

mod dice;
mod slow_motion;
mod storm;
mod table;
mod tally;
mod with_engine;
mod with_madsim;
mod with_model;
mod with_nexosim;
mod with_turmoil;

use std::ops::RangeInclusive;
use std::process::ExitCode;
use std::time::Instant;

use storm::Storm;
use tally::Counts;

const USAGE: &str = "usage: cargo run --release -- [CLIENTS] [ROUNDS]";
/// With fewer clients, the totals of the libraries can be further apart by chance.
const CLIENTS: RangeInclusive<u32> = 50..=10_000;
const ROUNDS: RangeInclusive<u32> = 1..=1_000;

/// A library and its implementation of the workload.
struct Library {
    name: &'static str,
    run: fn(Storm) -> Counts,
    /// The percentage by which its totals may differ from those of the first library.
    tolerance: u64,
}

/// The tolerance for a library that gets the random values of the first one.
const SAME_DRAWS: u64 = 1;
/// The tolerance for a library that draws its own losses. With 50 clients, the number of redirects
/// depends on about a hundred of them.
const OWN_DRAWS: u64 = 50;

/// The first entry is the baseline.
const LIBRARIES: [Library; 5] = [
    Library {
        name: "rebound-engine",
        run: with_engine::run,
        tolerance: SAME_DRAWS,
    },
    Library {
        name: "rebound-sim",
        run: with_model::run,
        tolerance: OWN_DRAWS,
    },
    Library {
        name: "nexosim 1.0.0",
        run: with_nexosim::run,
        tolerance: SAME_DRAWS,
    },
    Library {
        name: "madsim 0.2.34",
        run: with_madsim::run,
        tolerance: SAME_DRAWS,
    },
    Library {
        name: "turmoil 0.7.2",
        run: with_turmoil::run,
        tolerance: SAME_DRAWS,
    },
];

/// The measurements of one library.
struct Measured {
    name: &'static str,
    /// The totals of all rounds.
    counts: Counts,
    /// Nanoseconds per event in each round.
    costs: Vec<f64>,
}

impl Measured {
    fn run(&mut self, library: &Library, storm: Storm) {
        let start = Instant::now();
        let counts = (library.run)(storm);
        let nanos = start.elapsed().as_nanos() as f64;
        self.costs.push(nanos / counts.events() as f64);
        self.counts = self.counts + counts;
    }

    /// Returns the nanoseconds per event in the median round.
    fn cost(&self) -> f64 {
        let mut costs = self.costs.clone();
        costs.sort_by(f64::total_cmp);
        let middle = costs.len() / 2;
        if costs.len().is_multiple_of(2) {
            f64::midpoint(costs[middle - 1], costs[middle])
        } else {
            costs[middle]
        }
    }
}

/// Interleaves the libraries, so that a temporary slowdown of the machine affects all of them.
fn measure(clients: u32, rounds: u32) -> Vec<Measured> {
    let mut measured = LIBRARIES.map(|library| Measured {
        name: library.name,
        counts: Counts::default(),
        costs: Vec::new(),
    });
    for round in 1..=rounds {
        eprintln!("round {round} of {rounds}");
        let storm = Storm {
            clients,
            seed: u64::from(round),
        };
        for (library, measured) in LIBRARIES.iter().zip(&mut measured) {
            measured.run(library, storm);
        }
    }
    measured.into()
}

/// Reads a number from the command line.
fn number(
    name: &str,
    argument: Option<String>,
    default: u32,
    allowed: RangeInclusive<u32>,
) -> Result<u32, String> {
    let Some(text) = argument else {
        return Ok(default);
    };
    let number = text.parse().ok().filter(|number| allowed.contains(number));
    number.ok_or_else(|| {
        let (least, most) = allowed.into_inner();
        format!("{name} is \"{text}\": expected a number from {least} to {most}\n{USAGE}")
    })
}

fn compare(mut arguments: impl Iterator<Item = String>) -> Result<(), String> {
    let clients = number("CLIENTS", arguments.next(), 100, CLIENTS)?;
    let rounds = number("ROUNDS", arguments.next(), 5, ROUNDS)?;
    if let Some(more) = arguments.next() {
        return Err(format!("\"{more}\" is one argument too many\n{USAGE}"));
    }
    let measured = measure(clients, rounds);
    let (reference, others) = measured.split_first().expect("there are libraries");
    for (other, library) in others.iter().zip(&LIBRARIES[1..]) {
        let compared = reference.counts.compare(&other.counts, library.tolerance);
        compared.map_err(|totals| {
            let (one, another) = (reference.name, other.name);
            format!("{one} and {another} ran different workloads: {totals}")
        })?;
    }
    println!("{clients} clients, median of {rounds} rounds\n");
    table::print(&measured);
    Ok(())
}

fn main() -> ExitCode {
    match compare(std::env::args().skip(1)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("error: {why}");
            ExitCode::FAILURE
        }
    }
}
