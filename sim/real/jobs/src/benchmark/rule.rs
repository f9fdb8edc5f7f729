//! Finds the rule of a modelled version that accounts for a change of the outage.

use rebound_pool::pool::Pool;
use rebound_sim::valkey::VersionRuleAccessor;
use rebound_trial::measure::Trial;

use super::{BenchmarkRow, execute};

/// The seeds that each rule is tried on. The right rule restores their outages almost exactly.
const SEEDS: usize = 8;

/// Returns the rule whose old value undoes most of the difference between two models, if one does.
pub(super) fn find_responsible(
    row: &BenchmarkRow,
    old: &Trial,
    new: &Trial,
    pool: &Pool,
) -> Option<&'static str> {
    if old.version.binaries().is_some() || new.version.binaries().is_some() {
        return None;
    }

    // `pace` is the client's retry interval, so the client cannot measure a smaller difference.
    let runs = (row.first_seed..).zip(&row.result.runs);
    let outages: Vec<(u64, u64, u64)> = runs
        .filter_map(|(seed, [old, new])| {
            Some((seed, old.sample()?.outage_ns, new.sample()?.outage_ns))
        })
        .filter(|(_, old, new)| old.abs_diff(*new) > row.result.criteria.pace.0)
        .take(SEEDS)
        .collect();
    let difference: u64 = outages.iter().map(|(_, old, new)| old.abs_diff(*new)).sum();

    // A rule may need others of its version, so a mixture that cannot run only rules itself out.
    let remainder_without = |rule: &VersionRuleAccessor| {
        let mixed = Trial {
            version: rule.swap_in(new.version, old.version),
            ..new.clone()
        };
        let mut remainder = 0;
        for (seed, old_outage, _) in &outages {
            let run = execute(&mixed, *seed).ok()?.run;
            remainder += run.sample()?.outage_ns.abs_diff(*old_outage);
            if remainder > difference / 2 {
                return None;
            }
        }
        (remainder < difference).then_some((remainder, rule.name))
    };

    let rules = VersionRuleAccessor::between(old.version, new.version);
    let remainders = pool.map(rules, |rule| Ok(remainder_without(rule))).ok()?;
    let (_, name) = remainders.into_iter().flatten().min()?;
    Some(name)
}
