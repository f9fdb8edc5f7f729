//! Finds what changes cost in the other drills, as assumed and at the extremes of each assumption.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;
use rebound_advice::remedy::Property;
use rebound_advice::rule::{HarmKind, only_delays, worsens};
use rebound_batch::Error;
use rebound_batch::pool::{Pool, ResultOrder};
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::figures::{FailoverFigures, OutageLength};

use super::AdviceTarget;
use super::change::{any_has, figures};
use super::runs::{AdviceRuns, ScreeningCase};
use crate::sensitivity::MAX_NODES;
use crate::settings::SECOND;
use rebound_advice::change::Change;

/// A change shifts all timing, so a result is worse only if this many unchanged runs all beat it.
const BASELINE_SEEDS: u64 = 3;

/// The cases that run together. They count against the budget, so the threads must not decide that.
const BATCH: usize = 8;

/// The drills that assumptions affect the most. In the first, a restart races with the failover.
const REVEALING_DRILLS: [FailoverKind; 3] = [
    FailoverKind::QuickRestart,
    FailoverKind::Crash,
    FailoverKind::RollingRestart,
];

/// The reason why changes that help are withheld.
#[derive(Clone)]
pub(crate) enum RemedyObjection {
    /// The run does not finish, so it may lose data.
    Unfinished(ScreeningCase),
    /// The answers before and after.
    Withheld(ScreeningCase, Box<[FailoverFigures; 2]>),
}

/// The result of the checks so far.
#[derive(Clone, Default)]
pub(crate) struct SafetyFindings {
    pub objection: Option<RemedyObjection>,
    /// True if the changes cure a disaster, beside which a longer outage that ends is no real price.
    pub may_add_delay: bool,
    /// True if the changes are meant to prevent a loss of old data.
    saves_old_data: bool,
    /// True if any of the `costs` is a real price, which the reader must weigh.
    pub is_trade_off: bool,
    /// The runs that get worse at an acceptable price, with their answers before and after.
    pub costs: Vec<(ScreeningCase, [FailoverFigures; 2])>,
    pub untried_drills: BTreeSet<&'static str>,
    pub untried_assumptions: BTreeSet<&'static str>,
}

enum CaseSafety {
    Safe,
    Untried,
    Unfinished,
    Worse(Box<[FailoverFigures; 2]>),
}

impl SafetyFindings {
    /// Begins the checks of changes against one `kind` of a drill's `harm`.
    pub(crate) fn new(kind: HarmKind, harm: &FailoverFigures) -> SafetyFindings {
        SafetyFindings {
            may_add_delay: kind.is_disaster(harm),
            saves_old_data: kind == HarmKind::Loss && harm.loses_old_data,
            ..SafetyFindings::default()
        }
    }

    /// Returns whether a new loss is a trade-off instead of an objection. To withhold the AOF for the
    /// writes of under a second would leave all data at risk.
    fn tolerates_loss(&self, after: &FailoverFigures) -> bool {
        let is_brief = after.lost_span_ns.is_some_and(|span| span < SECOND);
        self.saves_old_data && is_brief && !after.loses_old_data && after.outage().ends()
    }

    fn add(&mut self, case: &ScreeningCase, result: CaseSafety, changes: &[Change]) {
        match result {
            CaseSafety::Safe => {}
            CaseSafety::Untried => {
                match case.extreme {
                    Some((subject, _)) => self.untried_assumptions.insert(subject),
                    None => self.untried_drills.insert(case.drill.name()),
                };
            }
            CaseSafety::Unfinished => {
                self.objection = Some(RemedyObjection::Unfinished(case.clone()))
            }
            CaseSafety::Worse(answers) => {
                let [before, after] = &*answers;
                let figures = figures(changes, before, after);
                if figures.withholds() && !self.tolerates_loss(after) {
                    self.objection = Some(RemedyObjection::Withheld(case.clone(), answers));
                    return;
                }

                let pays_with_delay = self.may_add_delay && only_delays(before, after);
                self.is_trade_off |= !pays_with_delay && !figures.is_price_of_failover();
                self.costs.push((case.clone(), *answers));
            }
        }
    }
}

pub(crate) struct SafetyCheck {
    /// Each drill in each of its positions.
    as_assumed: Vec<ScreeningCase>,
    /// Each drill at each extreme, the most revealing drills first.
    at_extremes: Vec<ScreeningCase>,
}

impl SafetyCheck {
    pub(crate) fn new(runs: &AdviceRuns<'_>, drills: &[FailoverKind]) -> SafetyCheck {
        let mut as_assumed = Vec::new();
        let mut at_extremes = Vec::new();

        for &drill in drills {
            let Ok((built, notes)) = runs.rehearsal.build(drill, &[]) else {
                continue;
            };
            let case = |position, seed_offset, extreme| ScreeningCase {
                drill,
                position,
                seed_offset,
                extreme,
            };
            // A position is one way to meet the deployment, such as which pod is the primary.
            as_assumed.extend((0..built.positions).map(|position| case(position, 0, None)));

            // Most extremes change little, so a seed for each also samples the drill's races.
            let mut seed_offset = 0;
            for range in notes.ranges.iter().unique_by(|range| range.subject) {
                for extreme in &range.extremes {
                    seed_offset += 1;
                    at_extremes.push(case(
                        0,
                        seed_offset,
                        Some((range.subject.phrase(), extreme.clone())),
                    ));
                }
            }
        }

        // `extremes_for` takes the first cases of each extreme, so the revealing drills come first.
        at_extremes.sort_by_key(|case| {
            let rank = REVEALING_DRILLS
                .iter()
                .position(|drill| *drill == case.drill);
            rank.unwrap_or(REVEALING_DRILLS.len())
        });

        SafetyCheck {
            as_assumed,
            at_extremes,
        }
    }

    /// Returns each extreme in the most revealing drill that `changes` alter, or in three drills if
    /// they set a threshold. All drills would take several times as long as the table.
    fn extremes_for(&self, runs: &AdviceRuns<'_>, changes: &[Change]) -> Vec<ScreeningCase> {
        let hash = |case, changes| runs.light_trial(case, changes).map(|trial| trial.plan.hash);
        let altered = self
            .as_assumed
            .iter()
            .filter(|case| hash(case, changes) != hash(case, &[]))
            .map(|case| case.drill)
            .collect_vec();
        let limit = if any_has(changes, Property::SetsThreshold) {
            REVEALING_DRILLS.len()
        } else {
            1
        };

        let mut uses = BTreeMap::<String, usize>::new();
        let mut cases = Vec::new();
        for case in &self.at_extremes {
            if let Some((_, extreme)) = &case.extreme
                && altered.contains(&case.drill)
            {
                let count = uses.entry(extreme.to_string()).or_default();
                *count += 1;
                if *count <= limit {
                    cases.push(case.clone());
                }
            }
        }
        cases
    }

    /// Checks `changes` against `target` in all cases, up to the first objection.
    pub(super) fn run(
        &self,
        runs: &AdviceRuns<'_>,
        target: AdviceTarget<'_>,
        changes: &[Change],
    ) -> Result<SafetyFindings, Error> {
        let cases = [self.as_assumed.clone(), self.extremes_for(runs, changes)].concat();
        let pool = Pool::new(runs.rehearsal.settings.threads, ResultOrder::OfJobs);

        let mut findings = SafetyFindings::new(target.kind, target.harm);
        for batch in cases.chunks(BATCH) {
            let results = pool.map(batch, |case| check(runs, case, changes))?;
            for (case, result) in batch.iter().zip(results) {
                findings.add(case, result, changes);
                if findings.objection.is_some() {
                    return Ok(findings);
                }
            }
        }
        Ok(findings)
    }
}

fn check(
    runs: &AdviceRuns<'_>,
    case: &ScreeningCase,
    changes: &[Change],
) -> Result<CaseSafety, Error> {
    // A light trial is the drill on the model, with one slow client in each group.
    let is_large = |case| {
        let trial = runs.light_trial(case, changes);
        trial.is_some_and(|trial| trial.plan.nodes.len() > MAX_NODES)
    };
    let as_assumed = case.as_assumed();
    if case.extreme.is_some() && (is_large(&as_assumed) || is_large(case)) {
        return Ok(CaseSafety::Untried);
    }

    let trials = runs
        .light_trial(case, &[])
        .zip(runs.light_trial(case, changes));
    let Some((unchanged, changed)) = trials else {
        return Ok(CaseSafety::Untried);
    };
    if unchanged.plan.hash == changed.plan.hash {
        return Ok(CaseSafety::Safe);
    }

    // A run that does not finish is blamed on the changes if the unchanged run does finish.
    let Some(after) = runs.screen(&changed, case.seed_offset)? else {
        return Ok(match runs.screen(&unchanged, case.seed_offset)? {
            Some(_) => CaseSafety::Unfinished,
            None => CaseSafety::Untried,
        });
    };

    // `before` starts harmless, so a harmless result needs no unchanged run. It then takes the
    // worst figures of one unchanged run after another, until they are as bad as `after`.
    let mut before = FailoverFigures::new(Some(0), OutageLength::Ns(0));
    let mut offsets = case.seed_offset..case.seed_offset + BASELINE_SEEDS;
    while worsens(&before, &after) {
        let Some(offset) = offsets.next() else {
            return Ok(CaseSafety::Worse(Box::new([before, after])));
        };
        let Some(harm) = runs.screen(&unchanged, offset)? else {
            return Ok(CaseSafety::Untried);
        };
        before = before.worst(&harm);
    }
    Ok(CaseSafety::Safe)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn loss(span_ns: u64, loses_old_data: bool) -> FailoverFigures {
        FailoverFigures {
            lost_span_ns: Some(span_ns),
            loses_old_data,
            ..FailoverFigures::new(None, OutageLength::Ns(0))
        }
    }

    #[test]
    fn only_old_data_is_worth_a_brief_loss_in_another_drill() {
        let of_old = SafetyFindings::new(HarmKind::Loss, &loss(60 * SECOND, true));
        assert!(of_old.tolerates_loss(&loss(SECOND / 2, false)));
        assert!(!of_old.tolerates_loss(&loss(SECOND / 2, true)));
        assert!(!of_old.tolerates_loss(&loss(2 * SECOND, false)));

        let of_recent = SafetyFindings::new(HarmKind::Loss, &loss(9 * SECOND, false));
        assert!(!of_recent.tolerates_loss(&loss(SECOND / 2, false)));
    }
}
