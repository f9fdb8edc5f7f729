//! Shows the loss of a server without a volume when no real server is installed.

use rebound_batch::Error;
use rebound_import::drill::approximate;
use rebound_trial::measure::{Trial, why_real_servers};

use crate::cause::{RestartSource, RiskCause};
use crate::outcome::DrillOutcome;

/// Returns the row of an approximation on the model, if the drill cannot run there, and the
/// approximation loses old data.
///
/// A modelled server can lose its data, but keeps its other files. That proves a loss, which would
/// otherwise be missing from the risks, but never a pass.
pub(crate) fn loss_without_volume(
    positions: &[(usize, Trial)],
    measure: impl Fn(&[(usize, Trial)]) -> Result<DrillOutcome, Error>,
) -> Result<Option<DrillOutcome>, Error> {
    let mut approximations = Vec::new();
    for (position, trial) in positions {
        if can_estimate(trial)
            && let Some(approximation) = approximate(trial)
        {
            approximations.push((*position, approximation));
        }
    }
    if approximations.is_empty() {
        return Ok(None);
    }

    let mut row = measure(&approximations)?;
    let Some(RiskCause::Restart { source, .. }) = &mut row.causes.loss else {
        return Ok(None);
    };
    *source = RestartSource::NoVolume;
    if !row.harm().is_some_and(|harm| harm.loses_old_data) {
        return Ok(None);
    }

    row.doubt(
        "The model shows the loss of a server without a volume, but only estimates the outage. \
         Pass --server to measure it.",
    );
    Ok(Some(row))
}

/// A node of a cluster also loses its identity, which changes both the loss and the recovery.
fn can_estimate(trial: &Trial) -> bool {
    let plan = &trial.plan;
    let lacks_server = trial.version.binaries().is_none() && why_real_servers(plan).is_some();
    lacks_server && plan.cluster.is_none() && RestartSource::of(plan, 0) == RestartSource::NoVolume
}
