//! The fix for a container that nothing replaces, and that nothing restarts either.

use rebound_batch::Error;
use rebound_import::process::RestartPolicy;
use rebound_import::variation::Variation;
use rebound_trial::catalogue::FailoverKind;

use crate::outcome::DrillOutcome;
use crate::rehearsal::Rehearsal;
use crate::risk::{DrillRisk, RiskKind};

/// Measures a crash with a restart policy, if `risk` has one that lasts. Returns the fix if it helps.
pub(super) fn offer(risk: &DrillRisk, rehearsal: &Rehearsal<'_>) -> Result<Option<String>, Error> {
    let crash = FailoverKind::Crash;
    let servers = rehearsal.deployment.servers();
    let mut containers = servers.flat_map(|server| &server.container);
    let has_crash = risk.kind == RiskKind::NoRecovery && risk.is_shown_in(crash.name());
    if !has_crash || !containers.any(|facts| facts.restart == RestartPolicy::ByHand) {
        return Ok(None);
    }

    let change = Variation::RestartPolicy;
    let positions = rehearsal.positions(crash, std::slice::from_ref(&change));
    if positions.is_empty() {
        return Ok(None);
    }

    // A server without an AOF returns with old data, and its replicas copy that.
    let row = DrillOutcome::measure(crash, &positions, &rehearsal.settings)?;
    let harm = row
        .whole_harm()
        .filter(|harm| harm.outage().ends() && !harm.loses_old_data);
    Ok(harm.map(|harm| {
        format!(
            "Fix: {change} for each server in the Compose file. A crash then {}.",
            harm.describe()
        )
    }))
}
