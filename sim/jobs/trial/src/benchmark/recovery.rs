//! The state in which a run leaves the servers, according to the checks of `rebound run`.
//!
//! `no-primary` and `two-primaries` know which nodes serve a shard. An empty node that has left the
//! cluster, for example, calls itself a primary and serves nothing.

use std::sync::Arc;

use rebound_engine::Duration;
use rebound_scenario::results::{CheckId, RunReport};
use rebound_scenario::scenario::Plan;

use crate::facts::ServerOutcome;

/// The checks that decide whether the servers have recovered.
pub(super) const RECOVERY_CHECKS: [CheckId; 2] = [CheckId::NoPrimary, CheckId::TwoPrimaries];

/// The findings that a report keeps for each cause. The period that lasts to the end comes last.
pub(super) const KEPT_FINDINGS: u64 = 1_000;

/// Returns `plan` with those checks on and without their tolerances, because a run of the benchmark
/// may end within them. Checks do not change the trace.
pub(super) fn with_strict_checks(plan: &Plan) -> Arc<Plan> {
    let mut plan = plan.clone();
    plan.checks.no_primary.enabled = true;
    plan.checks.no_primary.allowed_for = Duration::ZERO;
    plan.checks.two_primaries.enabled = true;
    plan.checks.two_primaries.allowed_for = Duration::ZERO;
    Arc::new(plan)
}

/// Returns the state of the shards at the end of a run [with strict checks](with_strict_checks).
pub(super) fn final_state(report: &RunReport) -> ServerOutcome {
    let lasts_to_end = |check: CheckId| {
        let findings = report.findings.iter();
        findings
            .filter(|finding| finding.check == check)
            .filter_map(|finding| finding.data.as_ref()?.period)
            .any(|(_, until)| until.0 >= report.virtual_ns)
    };

    if lasts_to_end(CheckId::NoPrimary) {
        ServerOutcome::NoPrimary
    } else if lasts_to_end(CheckId::TwoPrimaries) {
        ServerOutcome::TwoPrimaries
    } else {
        ServerOutcome::Recovered
    }
}
