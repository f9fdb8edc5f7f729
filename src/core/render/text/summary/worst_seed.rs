//! The choice of the seed that a sweep recommends.

use std::cmp::Reverse;

use itertools::Itertools;
use rebound_sim::results::{Cause, CheckId, Harm, OwnedCause, Owner, SeedSeverity, SweepReport};

/// Returns the worst flagged seed. `fail_on` is the value of `--fail-on`.
pub fn of_sweep(report: &SweepReport, fail_on: Option<&[Owner]>) -> Option<u64> {
    if let Some(found) = &report.notable_runs.finding
        && found.harm.is_some()
        && fail_on.is_none_or(|owners| found.owner.may_be_among(owners))
    {
        return found.seed.parse().ok();
    }

    let causes = leading_causes(report.owners.iter(), fail_on);
    worst_of(&causes).or_else(|| estimate(report, &causes))
}

/// Returns the worst seed with a finding of `check`, unless an earlier release ran some of them.
pub fn of_check(check: CheckId, report: &SweepReport, fail_on: Option<&[Owner]>) -> Option<u64> {
    let causes = report.owners.iter().filter(|found| found.check == check);
    worst_of(&leading_causes(causes, fail_on))
}

/// Returns the causes that matter most. Those that `--fail-on` counts come first, and then those
/// with the worst kind of harm.
fn leading_causes<'a>(
    causes: impl Iterator<Item = &'a OwnedCause>,
    fail_on: Option<&[Owner]>,
) -> Vec<&'a OwnedCause> {
    let wanted = fail_on.unwrap_or(&Owner::ALL);
    causes.min_set_by_key(|found| (!found.owner.may_be_among(wanted), harm(found)))
}

fn harm(found: &OwnedCause) -> Harm {
    let cause = Cause::named(found.check, &found.cause);
    cause.map_or(found.check.description().harm, Cause::harm)
}

/// Returns the worst seed of equally important causes, if each of them has recorded its own.
fn worst_of(causes: &[&OwnedCause]) -> Option<u64> {
    let runs: Vec<(CheckId, &SeedSeverity)> = causes
        .iter()
        .map(|found| Some((found.check, found.worst.as_ref()?)))
        .collect::<Option<_>>()?;

    // Checks measure their harm in different units. Lost writes cannot be repaired, so they come
    // first. The other checks are compared by the outages of their runs.
    let &(leading, _) = runs.iter().min_by_key(|(check, run)| {
        (
            *check != CheckId::LostWrite,
            Reverse(run.severity.outage_ns),
            *check,
        )
    })?;

    let (_, worst) = runs
        .iter()
        .filter(|(check, _)| *check == leading)
        .min_by_key(|(_, run)| run.sort_key(leading))?;
    worst.seed.parse().ok()
}

/// Chooses a seed from an earlier release's result. That has only the extremes of all runs, whose
/// seeds may be clean, or lack the leading `causes`.
fn estimate(report: &SweepReport, causes: &[&OwnedCause]) -> Option<u64> {
    let flagged = &report.flagged_seeds;
    if let Some(commonest) = causes.iter().max_by_key(|found| found.runs)
        && commonest.runs < flagged.count
    {
        return commonest.first_seed.parse().ok();
    }

    let notable = &report.notable_runs;
    let loss = notable.loss.as_ref().map(|run| &run.seed);
    let chain = report.worst_seeds.first().filter(|run| run.max_chain > 1);
    let outage = notable.outage.as_ref().map(|run| &run.seed);
    let extreme = [loss, chain.map(|run| &run.seed), outage]
        .into_iter()
        .flatten()
        .find(|seed| flagged.count == report.seeds.done || flagged.first.contains(seed));
    extreme.or(flagged.first.first())?.parse().ok()
}

#[cfg(test)]
mod tests {
    use rebound_sim::results::RunSeverity;

    use super::*;

    fn found(seed: u64, owner: Owner, check: CheckId, figures: [u64; 3]) -> OwnedCause {
        let [findings, max_chain, outage_ns] = figures;
        let severity = RunSeverity {
            findings,
            max_chain,
            outage_ns,
        };
        OwnedCause {
            owner,
            check,
            cause: String::new(),
            runs: 2,
            first_seed: "0".to_owned(),
            worst: Some(SeedSeverity {
                seed: seed.to_string(),
                severity,
            }),
        }
    }

    fn choose(causes: &[OwnedCause], fail_on: Option<&[Owner]>) -> Option<u64> {
        worst_of(&leading_causes(causes.iter(), fail_on))
    }

    #[test]
    fn each_check_has_its_own_measure() {
        for (check, expected) in [
            (CheckId::LostWrite, 1),
            (CheckId::Bounce, 2),
            (CheckId::NoPrimary, 3),
        ] {
            let causes = [
                found(1, Owner::Servers, check, [9, 2, 2]),
                found(2, Owner::Servers, check, [2, 9, 2]),
                found(3, Owner::Servers, check, [2, 2, 9]),
            ];
            assert_eq!(choose(&causes, None), Some(expected), "{check:?}");
        }
    }

    #[test]
    fn only_fail_on_lets_the_owner_decide_before_the_harm() {
        let causes = [
            found(1, Owner::Scenario, CheckId::LostWrite, [1, 0, 1]),
            found(2, Owner::Client, CheckId::ErrorSurfaced, [1, 0, 9]),
            found(3, Owner::Servers, CheckId::Bounce, [1, 9, 2]),
            found(4, Owner::Servers, CheckId::NoPrimary, [1, 0, 5]),
        ];
        assert_eq!(choose(&causes, None), Some(1));
        assert_eq!(choose(&causes, Some(&[Owner::Client])), Some(2));
        assert_eq!(choose(&causes, Some(&[Owner::Servers])), Some(4));
    }
}
