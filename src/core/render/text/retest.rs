//! The sentences about kept seeds that were retested, independent of the output format.

use itertools::Itertools;
use rebound_batch::check::RetestedSeed;

use super::format::{count, grouped, join_with_or};

/// Returns the totals, such as `Findings under 9.1: 2 gone, 0 remaining, 0 new`.
pub fn totals(seeds: &[RetestedSeed]) -> String {
    let sum = |list: fn(&RetestedSeed) -> &Vec<String>| {
        grouped(seeds.iter().map(|seed| list(seed).len() as u64).sum())
    };
    let mut text = format!(
        "Findings under {}: {} gone, {} remaining, {} new",
        seeds.iter().map(|seed| &seed.version).unique().join(", "),
        sum(|seed| &seed.gone),
        sum(|seed| &seed.remaining),
        sum(|seed| &seed.new),
    );

    if seeds.iter().any(|seed| !seed.replaced.is_empty()) {
        text += &format!(", {} replaced by a worse harm", sum(|seed| &seed.replaced));
    }

    let doubtful = seeds.iter().filter(|seed| seed.doubt.is_some()).count();
    if doubtful > 0 {
        text += &format!("; {} not fully judged", count(doubtful as u64, "seed"));
    }
    text
}

/// Says what "gone" rests on, if any finding is. It names only the runs that every such seed had.
pub fn limits(seeds: &[RetestedSeed]) -> Option<String> {
    let fixed: Vec<&RetestedSeed> = seeds.iter().filter(|it| !it.gone.is_empty()).collect();
    let other_seeds = fixed.iter().map(|seed| seed.other_seeds).min()?;

    let others = count(other_seeds, "other seed");
    let mut runs = vec!["the kept seed"];
    if fixed.iter().all(|seed| seed.ran_schedule) {
        runs.push("its schedule");
    }
    if other_seeds > 0 {
        runs.push(&others);
    }
    let runs = join_with_or(&runs);
    Some(format!(
        "A finding is gone if it is not in {runs}. Any change shifts the timing, so a rare one \
         may only have moved."
    ))
}
