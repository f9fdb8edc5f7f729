//! The gaps that keep a run from showing that a finding is gone.

use std::sync::Arc;

use rebound_scenario::results::{CheckId, Harm, JudgedExtent, RunReport, Verdict};
use rebound_scenario::scenario::Plan;

/// A reason why a run can miss a finding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EvidenceGap {
    /// The action of a step that did not take effect.
    FailedStep(Arc<str>),
    /// A finding which says that the run was cut short, or escaped its checks.
    Finding(CheckId),
}

/// Returns the gaps of a run, those of its steps first.
pub fn evidence_gaps(run: &RunReport) -> Vec<EvidenceGap> {
    let failed = run.steps.iter().filter(|step| step.failed());
    let checks = run.found().filter_map(CheckId::named);
    let inconclusive = checks.filter(|check| check.is_inconclusive());

    failed
        .map(|step| EvidenceGap::FailedStep(step.action.clone()))
        .chain(inconclusive.map(EvidenceGap::Finding))
        .collect()
}

/// Returns whether every step of a run took effect, and nothing stopped it or escaped its checks.
/// A flagged run's verdict does not tell.
pub fn is_conclusive(run: &RunReport) -> bool {
    run.verdict_among_seeds() != Verdict::Inconclusive && evidence_gaps(run).is_empty()
}

/// Returns whether a run of `plan` shows that `check` has nothing to find. A run whose failover
/// never happened, or whose check was off, has no finding either, but shows nothing.
pub fn rules_out(check: CheckId, plan: &Plan, run: &RunReport) -> bool {
    let can_find =
        plan.has_check(check) && (run.real_servers.is_some() || !check.needs_real_servers());

    // That check is silent about a long outage if another one has flagged the run.
    let hides_outage = check == CheckId::LongOutage
        && (run.harm.as_ref()).is_some_and(|harm| harm.has(Harm::LongOutage));

    can_find
        && !hides_outage
        && is_conclusive(run)
        && JudgedExtent::of_run(check, run) == JudgedExtent::Whole
        && !run.found().any(|name| name == check.name())
}

/// Returns the first gap of a changed run that the `original` run lacks. Less harm then proves nothing.
/// A gap that both runs have, such as a step that always fails, does not concern the change.
pub fn added_gap<'g>(
    original: &[EvidenceGap],
    changed: &'g [EvidenceGap],
) -> Option<&'g EvidenceGap> {
    changed.iter().find(|gap| !original.contains(gap))
}
