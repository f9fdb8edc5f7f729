//! The time to the first rare finding, with aimed runs and with ordinary seeds.
//!
//! `cargo run --release -p rebound-batch --example rare -- [SCENARIOS [MAX_SEEDS]]`
//!
//! By default it takes the scenarios 0..60, and up to 100,000 ordinary seeds of each. Every time is
//! that of one thread. The aimed time includes the runs that decide the size of the default sample.

#[allow(dead_code, reason = "only the tests use the fixed scenarios")]
mod scenarios;

use std::error::Error;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rebound_batch::aim::{self, AimOptions};
use rebound_batch::pool::{Pool, ResultOrder, break_if};
use rebound_batch::sample::AimedSample;
use rebound_batch::{Seeds, available_threads};
use rebound_sim::ScenarioRunner;
use rebound_sim::results::{CheckId, RunReport};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::NoTrace;

/// The effort of a search, up to its first finding or else to its end.
struct Effort {
    runs: u64,
    time: Duration,
    has_found: bool,
}

struct Row {
    name: String,
    check: CheckId,
    aimed: Effort,
    ordinary: Effort,
}

fn has_finding(report: &RunReport, check: CheckId) -> bool {
    report.found().any(|name| name == check.name())
}

fn search_aimed(plan: &Arc<Plan>, check: CheckId) -> Result<Effort, rebound_batch::Error> {
    let began = Instant::now();
    let options = AimOptions {
        plan: Arc::clone(plan),
        version: plan.version,
        budget: AimedSample::of_sweep(plan, plan.version).aimed_budget,
        threads: 1,
    };

    let mut runs = 0;
    let finished = aim::search(&options, &mut |run| -> ControlFlow<()> {
        runs += 1;
        break_if(has_finding(run.report, check))
    })?;
    Ok(Effort {
        runs,
        time: began.elapsed(),
        has_found: finished.is_none(),
    })
}

fn search_ordinary(plan: &Arc<Plan>, check: CheckId, max_seeds: u64) -> Effort {
    let began = Instant::now();
    let mut runner = ScenarioRunner::new(Arc::clone(plan), plan.version).without_bounced_clients();
    let first = (0..max_seeds).find(|seed| has_finding(&runner.run(*seed, &mut NoTrace), check));
    Effort {
        runs: first.map_or(max_seeds, |seed| seed + 1),
        time: began.elapsed(),
        has_found: first.is_some(),
    }
}

/// Returns the median of the times. A search without a finding counts as `if_not_found` says.
fn median<'a>(
    efforts: impl Iterator<Item = &'a Effort>,
    if_not_found: fn(Duration) -> Duration,
) -> Duration {
    let time_of = |effort: &Effort| {
        if effort.has_found {
            effort.time
        } else {
            if_not_found(effort.time)
        }
    };
    let mut times: Vec<Duration> = efforts.map(time_of).collect();
    times.sort_unstable();
    times[times.len() / 2]
}

fn print(rows: &[Row]) {
    let cells = |effort: &Effort| {
        let mark = if effort.has_found { "" } else { "none in " };
        format!("{mark}{} | {:.1?}", effort.runs, effort.time)
    };
    println!("| Scenario | Check | Aimed runs | Time | Ordinary seeds | Time |");
    println!("|---|---|--:|--:|--:|--:|");
    for row in rows {
        let [aimed, ordinary] = [&row.aimed, &row.ordinary].map(cells);
        println!(
            "| {} | {} | {aimed} | {ordinary} |",
            row.name,
            row.check.name()
        );
    }

    let found = rows.iter().filter(|row| row.aimed.has_found).count();
    let confirmed = rows.iter().filter(|row| row.ordinary.has_found).count();
    println!(
        "\nOf {}, aimed runs found {found}, and ordinary seeds {confirmed}.",
        rows.len()
    );

    // Both rules favour the ordinary seeds.
    let aimed = median(rows.iter().map(|row| &row.aimed), |_| Duration::MAX);
    let ordinary = median(rows.iter().map(|row| &row.ordinary), |time| time);
    let ratio = ordinary.div_duration_f64(aimed);
    println!(
        "Median time to the first finding: {aimed:.1?} and {ordinary:.1?}, a ratio of {ratio:.0}."
    );
}

fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = std::env::args().skip(1);
    let numbers: Seeds = arguments.next().as_deref().unwrap_or("0..60").parse()?;
    let max_seeds: u64 = arguments.next().as_deref().unwrap_or("100000").parse()?;

    let pool = Pool::new(available_threads(), ResultOrder::OfJobs);
    let rows = pool.map(numbers.0, |number| {
        let scenario = scenarios::generate(number);
        let plan = Arc::new(scenario.plan);
        Ok(Row {
            name: plan.name.clone(),
            check: scenario.check,
            aimed: search_aimed(&plan, scenario.check)?,
            ordinary: search_ordinary(&plan, scenario.check, max_seeds),
        })
    })?;
    print(&rows);
    Ok(())
}
