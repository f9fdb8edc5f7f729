//! A preliminary run that chooses the shards of a large cluster to show in detail.

use rebound_batch::Error;
use rebound_batch::verify::RunSpec;
use rebound_sim::results::RunReport;
use rebound_sim::trace::NoTrace;
use rebound_view::ClusterFocus;

/// Executes `case`. Returns its report and, if it has a large cluster, the shards to show.
///
/// # Errors
/// Fails if the model panics.
pub fn run(case: &RunSpec) -> Result<(RunReport, Option<ClusterFocus>), Error> {
    let Some(mut focus) = ClusterFocus::new(&case.plan) else {
        return Ok((case.run(&mut NoTrace)?, None));
    };
    let report = case.run(&mut focus)?;
    focus.rank(&report);
    Ok((report, Some(focus)))
}

/// Returns the shards to show. It executes `case` only if that has a large cluster.
///
/// # Errors
/// Fails if the model panics.
pub fn of(case: &RunSpec) -> Result<Option<ClusterFocus>, Error> {
    if ClusterFocus::new(&case.plan).is_none() {
        return Ok(None);
    }
    Ok(run(case)?.1)
}
