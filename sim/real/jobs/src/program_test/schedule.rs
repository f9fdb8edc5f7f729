//! The choice and the order of a test's runs.
//!
//! A moment is a stage of one kind of request. A run covers its moment for the symptom of its
//! failover, because a program has one error path for all failovers with that symptom.

use std::collections::BTreeSet;

use rebound_engine::CompactSort;
use rebound_sim::scenario::programs::requests::{RequestRisk, RequestStage};
use rebound_trial::catalogue::{FailoverKind, RequestSymptom};

use super::combination::{Combination, ControlRequests};

/// The error path and the moment that a run covers.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct CoveredPath<'a> {
    symptom: RequestSymptom,
    /// Present if no other failover has the same symptom.
    failover: Option<&'static str>,
    request: &'a str,
    stage: &'static str,
}

impl<'a> Combination<'a> {
    fn symptom(&self) -> RequestSymptom {
        self.failover.properties().symptom
    }

    fn path(&self) -> CoveredPath<'a> {
        let symptom = self.symptom();
        CoveredPath {
            symptom,
            failover: (symptom == RequestSymptom::Unique).then(|| self.failover.name()),
            request: &self.kind.pattern,
            stage: self.stage.into(),
        }
    }

    /// Returns false if the program cannot tell its moment from the start of a request.
    fn is_distinct(&self) -> bool {
        if self.has_own_timeline() || self.precedes_program {
            return true;
        }

        let fails_primary = self.symptom() <= RequestSymptom::Silence;
        match self.stage {
            RequestStage::BeforeExecution => true,
            // A lost reply differs from a lost request only if that has changed the data.
            RequestStage::BeforeReply => {
                self.failover.properties().drops_reply || (fails_primary && self.kind.may_write())
            }
            // Only these replies leave the program with something that a fault can take away.
            RequestStage::AfterReply => {
                (fails_primary && self.kind.may_pop())
                    || self.kind.example.risk == RequestRisk::Subscribes
            }
        }
    }

    /// Returns whether it has one of the moments at which a retry of a write can go wrong. The effect
    /// of a retry differs from one write to the next, so no write can stand for the others.
    fn is_critical(&self) -> bool {
        let is_at_regular_write = self.kind.may_write() && !self.is_at_start();
        if self.failover == FailoverKind::Crash {
            is_at_regular_write && self.stage != RequestStage::AfterReply
        } else if self.failover == FailoverKind::LostReply {
            self.kind.may_write()
        } else {
            self.failover.properties().drops_reply && is_at_regular_write
        }
    }
}

/// Returns the combinations of a failover that can add coverage, the most revealing first.
pub(super) fn of_failover(
    program: usize,
    failover: FailoverKind,
    control: &ControlRequests,
) -> Vec<Combination<'_>> {
    let mut all = Combination::all(program, failover, control);
    all.retain(Combination::is_distinct);
    for (index, combination) in all.iter_mut().enumerate() {
        combination.is_fixed =
            index == 0 || combination.precedes_program || combination.is_critical();
    }
    all
}

/// Returns the runs of all programs, the fixed ones first. The programs take turns, so that a limited
/// number of runs is spread over them.
pub(super) fn of_programs(controls: &[ControlRequests]) -> Vec<Combination<'_>> {
    let mut turns = Vec::new();
    for (program, control) in controls.iter().enumerate() {
        let (fixed, further) = of_program(program, control);
        turns.extend(fixed.into_iter().map(|combination| (0, combination)));
        turns.extend((1..).zip(further));
    }

    turns.compact_sort_by_key(|(turn, _)| *turn);
    turns
        .into_iter()
        .map(|(_, combination)| combination)
        .collect()
}

/// Returns the fixed runs of a program, and its further ones. Of those, the ones that cover a new
/// path come first. The rest try a covered path in another failover, each failover in turn.
fn of_program(
    program: usize,
    control: &ControlRequests,
) -> (Vec<Combination<'_>>, Vec<Combination<'_>>) {
    let mut fixed = Vec::new();
    let mut candidates = Vec::new();
    for &failover in &control.failovers {
        let (own_fixed, own_further): (Vec<_>, Vec<_>) = of_failover(program, failover, control)
            .into_iter()
            .partition(|combination| combination.is_fixed);
        fixed.extend(own_fixed);
        candidates.extend(own_further.into_iter().enumerate());
    }

    candidates.compact_sort_by_key(|(_, combination)| {
        (
            combination.is_at_start(),
            combination.stage == RequestStage::AfterReply,
            !combination.kind.may_write(),
            combination.symptom(),
            combination.stage != RequestStage::BeforeReply,
        )
    });

    let placed = fixed.iter().filter(|one| !one.precedes_program);
    let mut covered: BTreeSet<_> = placed.map(Combination::path).collect();
    let (new, mut rest): (Vec<_>, Vec<_>) = candidates.into_iter().partition(|(_, combination)| {
        combination.symptom() != RequestSymptom::Indirect && covered.insert(combination.path())
    });
    rest.compact_sort_by_key(|(turn, combination)| (!combination.kind.may_write(), *turn));

    let further = new.into_iter().chain(rest);
    (fixed, further.map(|(_, combination)| combination).collect())
}
