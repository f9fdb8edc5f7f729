//! Runs a deployment's own scripts without a fault, before any drill relies on them.

use rebound_batch::{Error, trials};
use rebound_import::drill::START;
use rebound_import::scripts::StartedContainers;
use rebound_sim::real::launcher_for;
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::measure::MeasuredTrial;

use crate::control::without_fault;
use crate::rehearsal::Rehearsal;
use crate::settings::{FIRST_SEED, SECOND};

/// The drill whose beginning is run. It fits every deployment.
const DRILL: FailoverKind = FailoverKind::Crash;

fn run(rehearsal: &Rehearsal<'_>) -> Result<Option<MeasuredTrial>, Error> {
    let positions = rehearsal.positions(DRILL, &[]);
    let control = positions
        .first()
        .and_then(|(_, trial)| without_fault(trial));
    control
        .map(|control| trials::measure(&control, FIRST_SEED))
        .transpose()
}

/// Returns the settings with which the scripts start the processes.
///
/// # Errors
/// If a script does not start its process.
pub fn find_settings(rehearsal: &Rehearsal<'_>) -> Result<StartedContainers, Error> {
    run(rehearsal)?;

    let launcher = rehearsal
        .settings
        .servers
        .and_then(|servers| launcher_for(servers).ok()?);
    Ok(match (launcher, rehearsal.build(DRILL, &[])) {
        (Some(launcher), Ok((drill, _))) => {
            StartedContainers::new(&drill, &launcher.scripted_settings())
        }
        (None, _) | (_, Err(_)) => StartedContainers::default(),
    })
}

/// Requires that each client is served before the drills' faults would begin.
///
/// # Errors
/// If one is not, because every row would then show that outage.
pub fn require_service(rehearsal: &Rehearsal<'_>) -> Result<(), Error> {
    let Some(measured) = run(rehearsal)? else {
        return Ok(());
    };

    let mut outages = measured.runs[0].outages.iter();
    let Some(outage) = outages.find(|outage| !outage.ended && outage.since_ns < START * SECOND / 2)
    else {
        return Ok(());
    };
    let reason = match outage.phases.last() {
        Some(phase) => format!(": {}", phase.why),
        None => String::new(),
    };
    Err(Error::Process(format!(
        "with the scripts, {} is not served even without a fault{reason}",
        outage.group
    )))
}
