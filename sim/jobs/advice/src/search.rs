//! The search for a change that ends a harm, for `run`, `sweep`, `compare --suggest` and the drills.
//!
//! The diagnosis proposes candidates. Each is screened alone on a run that had the harm, and they are
//! combined if none suffices. The most promising are then confirmed on other runs. A
//! [`ChangeExperiment`] executes the runs, and the [`rule`](crate::rule) assesses them.

use crate::rule::{ChangeAssessment, ChangeEffect};

/// The most changes that a combination has before the needless ones are dropped.
const MAX_COMBINED: usize = 8;

/// The most proposals that are confirmed. A confirmation costs many times as much as a screening.
const MAX_CONFIRMATIONS: usize = 5;

/// One harm, and the runs that show what a change does to it.
pub trait ChangeExperiment {
    type Change: Clone + PartialEq;
    type Error;

    /// Returns the effect with which the search ends.
    fn goal(&self) -> ChangeEffect;

    /// Returns the changes for the harm that remains with `applied`, the most promising first.
    ///
    /// # Errors
    /// If a run fails.
    fn candidates(&mut self, applied: &[Self::Change]) -> Result<Vec<Self::Change>, Self::Error>;

    /// Returns whether a change is tried alone only if no other one removes most of the harm.
    fn is_last_resort(&self, change: &Self::Change) -> bool;

    /// Assesses changes on a few runs that had the harm. Returns `None` if they cannot be tried.
    ///
    /// # Errors
    /// If a run fails.
    fn screen(&mut self, changes: &[Self::Change])
    -> Result<Option<ChangeAssessment>, Self::Error>;

    /// Makes room for the screenings that drop needless changes from a combination, which has `size`
    /// changes. Returns `false` if they are beyond the budget.
    fn affords_simplifying(&mut self, _size: usize) -> bool {
        true
    }

    /// Assesses changes on runs that had no part in choosing them. Returns `None` if those cannot
    /// show that the changes are safe. Later screenings may use what the runs have shown.
    ///
    /// # Errors
    /// If a run fails.
    fn confirm(
        &mut self,
        changes: &[Self::Change],
    ) -> Result<Option<ChangeAssessment>, Self::Error>;
}

/// Changes that belong together, and their assessment.
#[derive(Clone, Debug)]
pub struct ChangeProposal<C> {
    pub changes: Vec<C>,
    pub assessment: ChangeAssessment,
}

/// Returns the best changes that pass their confirmation.
///
/// # Errors
/// If a run fails.
pub fn find<E: ChangeExperiment>(
    experiment: &mut E,
) -> Result<Option<ChangeProposal<E::Change>>, E::Error> {
    let mut confirmations: Vec<ChangeProposal<E::Change>> = Vec::new();
    let mut best: Option<ChangeProposal<E::Change>> = None;

    while confirmations.len() < MAX_CONFIRMATIONS {
        let proposals = screen_all(experiment, &confirmations, Breadth::UntilCured)?;
        let Some(proposal) = proposals.into_iter().next() else {
            break;
        };
        if !beats_best(proposal.assessment, best.as_ref()) {
            break;
        }

        let changes = proposal.changes;
        let assessment = experiment.confirm(&changes)?;
        let assessment = assessment.unwrap_or(ChangeAssessment::NO_GAIN);
        confirmations.push(ChangeProposal {
            changes,
            assessment,
        });

        if beats_best(assessment, best.as_ref()) {
            best = confirmations.last().cloned();
            if assessment.reaches(experiment.goal()) && !assessment.has_price {
                break;
            }
        }
    }

    Ok(best)
}

/// Returns all changes that pass their screening, the best first. The caller confirms them.
///
/// # Errors
/// If a run fails.
pub fn propose<E: ChangeExperiment>(
    experiment: &mut E,
) -> Result<Vec<ChangeProposal<E::Change>>, E::Error> {
    screen_all(experiment, &[], Breadth::All)
}

#[derive(Copy, Clone, PartialEq)]
enum Breadth {
    /// The screening ends at a change that no other one can beat.
    UntilCured,
    All,
}

fn beats_best<C>(assessment: ChangeAssessment, best: Option<&ChangeProposal<C>>) -> bool {
    assessment.beats(best.map_or(ChangeAssessment::NO_GAIN, |best| best.assessment))
}

/// Inserts a proposal before the first one that it beats. Of equal ones, the earlier is the smaller.
fn insert_by_rank<C>(proposals: &mut Vec<ChangeProposal<C>>, new: ChangeProposal<C>) {
    let beaten = proposals
        .iter()
        .position(|old| new.assessment.beats(old.assessment));
    proposals.insert(beaten.unwrap_or(proposals.len()), new);
}

/// Returns the accepted candidates and their combination, the best first. It leaves out those that
/// have been through their confirmation.
fn screen_all<E: ChangeExperiment>(
    experiment: &mut E,
    confirmations: &[ChangeProposal<E::Change>],
    breadth: Breadth,
) -> Result<Vec<ChangeProposal<E::Change>>, E::Error> {
    let mut proposals: Vec<ChangeProposal<E::Change>> = Vec::new();
    let mut has_ordinary_cure = false;
    let confirmation_of = |changes: &[E::Change]| {
        let found = confirmations.iter().find(|done| done.changes == changes);
        found.map(|done| done.assessment)
    };

    for change in experiment.candidates(&[])? {
        let is_last_resort = experiment.is_last_resort(&change);
        if is_last_resort && has_ordinary_cure {
            continue;
        }

        let changes = vec![change];
        let Some(mut assessment) = experiment.screen(&changes)? else {
            continue;
        };
        // A confirmation has seen more runs, so the screening cannot claim more than it has.
        if let Some(confirmed) = confirmation_of(&changes) {
            assessment.effect = assessment.effect.min(confirmed.effect);
            assessment.has_price |= confirmed.has_price;
            assessment.adds_worse_harm |= confirmed.adds_worse_harm;
        }
        if !assessment.is_accepted() {
            continue;
        }

        has_ordinary_cure |= !is_last_resort && assessment.reaches(ChangeEffect::Most);
        let proposal = ChangeProposal {
            changes,
            assessment,
        };
        insert_by_rank(&mut proposals, proposal);

        let is_unbeatable = assessment.reaches(ChangeEffect::Complete) && !assessment.has_price;
        if is_unbeatable && breadth == Breadth::UntilCured {
            break;
        }
    }

    // No further change makes a fix of a trade-off.
    let best = proposals
        .first()
        .filter(|best| best.assessment.is_offered());
    let has_reached_goal = best.is_some_and(|best| best.assessment.reaches(experiment.goal()));
    if !has_reached_goal && let Some(combination) = combine(experiment, best)? {
        insert_by_rank(&mut proposals, combination);
    }

    proposals.retain(|proposal| confirmation_of(&proposal.changes).is_none());
    Ok(proposals)
}

/// Adds one change after another to `start`, and returns the result if it beats `start`.
///
/// One mistake can hide the effect of fixing another, as when a client that times out sooner then
/// waits for a connection to the same node. A change without a gain therefore stays until the end.
fn combine<E: ChangeExperiment>(
    experiment: &mut E,
    start: Option<&ChangeProposal<E::Change>>,
) -> Result<Option<ChangeProposal<E::Change>>, E::Error> {
    let mut changes = start.map_or(Vec::new(), |start| start.changes.clone());
    let mut seen = changes.clone();
    let mut best = start.cloned();

    while changes.len() < MAX_COMBINED {
        let mut candidates = experiment.candidates(&changes)?;
        candidates.retain(|change| !seen.contains(change));
        let Some((next, others)) = candidates.split_first() else {
            break;
        };
        seen.push(next.clone());
        changes.push(next.clone());

        let mut screened = experiment.screen(&changes)?;
        if screened.is_some_and(|found| found.effect == ChangeEffect::StopsService)
            && let Some((partner, together)) = restore_service(experiment, &changes, others)?
        {
            seen.push(partner.clone());
            changes.push(partner);
            screened = Some(together);
        }

        let Some(assessment) = screened.filter(|found| found.reaches(ChangeEffect::NoGain)) else {
            changes.pop();
            continue;
        };
        if beats_best(assessment, best.as_ref()) {
            best = Some(ChangeProposal {
                changes: changes.clone(),
                assessment,
            });
            if assessment.reaches(experiment.goal()) {
                break;
            }
        }
    }

    let Some(best) = best.filter(|best| best.changes.len() > 1) else {
        return Ok(None);
    };
    // A combination is never offered with a part that may do nothing.
    if !experiment.affords_simplifying(best.changes.len()) {
        return Ok(None);
    }
    let needed = drop_needless(experiment, best)?;
    Ok(Some(needed).filter(|needed| needed.changes.len() > 1))
}

/// Returns the first of `others` with which `changes` are accepted, although they stop the service by
/// themselves. A primary that requires a replica, for example, may need a second one.
fn restore_service<E: ChangeExperiment>(
    experiment: &mut E,
    changes: &[E::Change],
    others: &[E::Change],
) -> Result<Option<(E::Change, ChangeAssessment)>, E::Error> {
    for other in others {
        let together = [changes, std::slice::from_ref(other)].concat();
        if let Some(assessment) = experiment.screen(&together)?
            && assessment.is_accepted()
        {
            return Ok(Some((other.clone(), assessment)));
        }
    }
    Ok(None)
}

/// Drops each change without which the result is no worse, the largest first.
fn drop_needless<E: ChangeExperiment>(
    experiment: &mut E,
    mut proposal: ChangeProposal<E::Change>,
) -> Result<ChangeProposal<E::Change>, E::Error> {
    for index in (0..proposal.changes.len()).rev() {
        let mut fewer = proposal.changes.clone();
        let dropped = fewer.remove(index);

        // A last resort may only finish the work of an ordinary change that helps by itself.
        let leaves_last_resorts = fewer.iter().all(|change| experiment.is_last_resort(change));
        if leaves_last_resorts && !experiment.is_last_resort(&dropped) {
            let alone = experiment.screen(std::slice::from_ref(&dropped))?;
            if alone.is_some_and(ChangeAssessment::is_accepted) {
                continue;
            }
        }

        if !fewer.is_empty()
            && let Some(assessment) = experiment.screen(&fewer)?
            && !proposal.assessment.beats(assessment)
        {
            proposal = ChangeProposal {
                changes: fewer,
                assessment,
            };
        }
    }
    Ok(proposal)
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use rebound_trial::figures::{FailoverFigures, OutageLength};

    use super::*;
    use crate::rule::{ChangedFigures, HarmAmounts};

    /// Changes are letters, and capitals are last resorts. The functions return what remains of a
    /// harm of 100. The change `x` stops the service, unless it comes with `y`.
    struct LetterExperiment {
        candidates: &'static str,
        screened: fn(&str) -> u64,
        confirmed: fn(&str) -> u64,
    }

    fn assess(changes: &[char], remaining: fn(&str) -> u64) -> ChangeAssessment {
        let mut after = FailoverFigures::default();
        if changes.contains(&'x') && !changes.contains(&'y') {
            after.write_outage = Some(OutageLength::NeverEnds);
        }
        let figures = ChangedFigures {
            before: &FailoverFigures::default(),
            after: &after,
            enables_failover: false,
        };
        figures.assess(HarmAmounts {
            before: 100,
            after: remaining(&changes.iter().collect::<String>()),
            noise: 0,
        })
    }

    impl ChangeExperiment for LetterExperiment {
        type Change = char;
        type Error = Infallible;

        fn goal(&self) -> ChangeEffect {
            ChangeEffect::Complete
        }

        fn candidates(&mut self, _: &[char]) -> Result<Vec<char>, Infallible> {
            Ok(self.candidates.chars().collect())
        }

        fn is_last_resort(&self, change: &char) -> bool {
            change.is_uppercase()
        }

        fn screen(&mut self, changes: &[char]) -> Result<Option<ChangeAssessment>, Infallible> {
            Ok(Some(assess(changes, self.screened)))
        }

        fn confirm(&mut self, changes: &[char]) -> Result<Option<ChangeAssessment>, Infallible> {
            Ok(Some(assess(changes, self.confirmed)))
        }
    }

    fn found(
        candidates: &'static str,
        screened: fn(&str) -> u64,
        confirmed: fn(&str) -> u64,
    ) -> Option<String> {
        let mut experiment = LetterExperiment {
            candidates,
            screened,
            confirmed,
        };
        let proposal = find(&mut experiment).unwrap()?;
        Some(proposal.changes.iter().collect())
    }

    #[test]
    fn a_change_that_was_lucky_in_its_screening_gives_way_to_the_next() {
        let confirmed = |changes: &str| if changes == "b" { 0 } else { 100 };
        assert_eq!(found("abc", |_| 0, confirmed).as_deref(), Some("b"));
        assert_eq!(found("abc", |_| 0, |_| 100), None);
    }

    #[test]
    fn two_changes_that_hide_each_other_are_found_without_a_third() {
        let remaining = |changes: &str| {
            let has_both = changes.contains('a') && changes.contains('c');
            if has_both { 0 } else { 100 }
        };
        assert_eq!(found("abcd", remaining, remaining).as_deref(), Some("ac"));
    }

    #[test]
    fn a_change_that_stops_the_service_is_found_only_with_one_that_restores_it() {
        let remaining = |changes: &str| if changes.contains('x') { 0 } else { 100 };
        assert_eq!(found("xab", remaining, remaining), None);
        assert_eq!(found("xay", remaining, remaining).as_deref(), Some("xy"));
    }

    #[test]
    fn a_partial_gain_is_found_if_nothing_is_better() {
        let remaining = |changes: &str| if changes.contains('b') { 60 } else { 100 };
        assert_eq!(found("abc", remaining, remaining).as_deref(), Some("b"));
    }

    #[test]
    fn a_last_resort_finishes_an_ordinary_cure_and_does_not_replace_it() {
        let remaining = |changes: &str| match changes {
            _ if changes.contains('Z') => 0,
            _ if changes.contains('a') => 5,
            _ => 100,
        };
        assert_eq!(found("abZ", remaining, remaining).as_deref(), Some("aZ"));
        assert_eq!(found("bZ", remaining, remaining).as_deref(), Some("Z"));
    }
}
