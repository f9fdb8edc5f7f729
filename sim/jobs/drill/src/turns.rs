//! Names the server whose turn as the primary gave a drill its harm, and the settings that set it apart.

use itertools::Itertools;
use rebound_import::drill::{ServerTraits, TraitDifference, TraitName};
use rebound_import::variation::Variation;
use rebound_sim::results::Margin;
use rebound_trial::figures::FailoverFigures;

use crate::cause::{DecidingPrimary, RiskCause};
use crate::outcome::DrillOutcome;
use crate::rehearsal::Rehearsal;
use crate::sample::DrillSample;

/// The most differences that a sentence names.
const MAX_NAMED: usize = 3;

/// Adds to the causes of `row` the primaries that decide its loss and its outage.
pub(crate) fn add_deciding_primaries(row: &mut DrillOutcome, rehearsal: &Rehearsal<'_>) {
    let traits_in = |position| {
        let built = rehearsal.build(row.failover, &[Variation::Position(position)]);
        built.ok().map(|(built, _)| built.primary)
    };
    let decide = |is_worse, cause: &Option<RiskCause>| {
        let (worse, better) = contrasting_positions(&row.sample, is_worse)?;
        compare(
            worse,
            &traits_in(worse)?,
            &traits_in(better)?,
            cause.as_ref(),
        )
    };

    let of_loss = decide(loses_clearly_more, &row.causes.loss);
    let of_outage = decide(recovers_clearly_later, &row.causes.outage);
    row.causes.primary_of_loss = of_loss;
    row.causes.primary_of_outage = of_outage;
}

fn loses_clearly_more(harm: &FailoverFigures, other: &FailoverFigures) -> bool {
    if harm.loses_old_data || other.loses_old_data {
        return !other.loses_old_data;
    }

    // A crash loses its last few writes by chance, whichever server it strikes.
    let [span, other_span] = [harm, other].map(|harm| harm.lost_span_ns.unwrap_or(0));
    Margin::OUTAGE_OF_DRILLS.is_worse(span, other_span)
}

fn recovers_clearly_later(harm: &FailoverFigures, other: &FailoverFigures) -> bool {
    other.recovers_clearly_before(harm)
}

/// Returns a position that no other is worse than, and one that is clearly better with every seed.
fn contrasting_positions(
    sample: &DrillSample,
    is_worse: fn(&FailoverFigures, &FailoverFigures) -> bool,
) -> Option<(usize, usize)> {
    let positions = sample.runs.iter().map(|run| run.position).unique();
    let worst = positions.filter_map(|position| Some((position, sample.worst_in(position)?)));
    let worst = worst.collect_vec();

    for (position, harm) in &worst {
        if worst.iter().any(|(_, other)| is_worse(other, harm)) {
            continue;
        }

        let runs = || sample.runs.iter().filter(|run| run.position == *position);
        let mut others = worst.iter();
        let better = others.find(|(_, other)| runs().all(|run| is_worse(&run.harm, other)));
        if let Some((better, _)) = better {
            return Some((*position, *better));
        }
    }
    None
}

fn compare(
    position: usize,
    worse: &ServerTraits,
    better: &ServerTraits,
    cause: Option<&RiskCause>,
) -> Option<DecidingPrimary> {
    // Only its files decide what a server has after a restart, and they decide little else.
    let is_restart = matches!(cause, Some(RiskCause::Restart { .. }));
    let (likely, unlikely): (Vec<_>, Vec<_>) = worse
        .differences(better)
        .into_iter()
        .partition(|difference| is_about_files(&difference.name) == is_restart);
    let differences = if likely.is_empty() { unlikely } else { likely };
    if differences.is_empty() {
        return None;
    }

    let settings = differences.iter().filter_map(setting_of);
    Some(DecidingPrimary {
        server: worse.server.clone(),
        position,
        is_successor: worse.is_successor,
        settings: settings.map(str::to_owned).collect(),
        difference: describe(&differences, &worse.server, &better.server),
    })
}

fn setting_of(difference: &TraitDifference) -> Option<&str> {
    match &difference.name {
        TraitName::Setting(name) => Some(name),
        TraitName::Storage
        | TraitName::RestartRole
        | TraitName::RestartPolicy
        | TraitName::Version
        | TraitName::Sentinels => None,
    }
}

fn is_about_files(name: &TraitName) -> bool {
    match name {
        TraitName::Storage => true,
        TraitName::Setting(name) => {
            ["appendonly", "appendfsync", "save", "persistence"].contains(&name.as_str())
        }
        TraitName::RestartRole
        | TraitName::RestartPolicy
        | TraitName::Version
        | TraitName::Sentinels => false,
    }
}

fn describe(differences: &[TraitDifference], server: &str, other: &str) -> String {
    let (shown, secret): (Vec<_>, Vec<_>) = differences
        .iter()
        .take(MAX_NAMED)
        .partition(|difference| difference.phrases.is_some());
    let values_of = |index: usize| {
        let phrases = shown.iter().flat_map(|difference| &difference.phrases);
        phrases.map(|phrases| &phrases[index]).join(" and ")
    };

    let mut sentences = Vec::new();
    if !shown.is_empty() {
        sentences.push(format!(
            "{server} has {}, whereas {other} has {}.",
            values_of(0),
            values_of(1)
        ));
    }
    if !secret.is_empty() {
        let names = secret.into_iter().filter_map(setting_of).join("` and `");
        sentences.push(format!("{server} differs from {other} in `{names}`."));
    }
    if differences.len() > MAX_NAMED {
        sentences.push("They have further differences.".to_owned());
    }
    sentences.join(" ")
}

#[cfg(test)]
mod tests {
    use rebound_trial::figures::OutageLength;

    use super::*;
    use crate::sample::DrillRun;
    use crate::settings::SECOND;

    /// Each entry is a position and the seconds of its outage.
    fn contrast(runs: &[(usize, u64)]) -> Option<(usize, usize)> {
        let mut sample = DrillSample::default();
        for &(position, seconds) in runs {
            sample.runs.push(DrillRun {
                position,
                seed: 1,
                harm: FailoverFigures::new(None, OutageLength::Ns(seconds * SECOND)),
            });
        }
        contrasting_positions(&sample, recovers_clearly_later)
    }

    #[test]
    fn a_primary_is_blamed_only_for_the_worst_harm_and_only_if_no_seed_spares_it() {
        assert_eq!(contrast(&[(0, 6), (1, 40), (0, 7), (1, 41)]), Some((1, 0)));
        assert_eq!(contrast(&[(0, 40), (1, 6), (2, 200)]), Some((2, 0)));
        assert_eq!(contrast(&[(0, 6), (1, 40), (0, 7), (1, 6)]), None);
        assert_eq!(contrast(&[(0, 40), (1, 40)]), None);
    }
}
