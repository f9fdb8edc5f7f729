//! Finds the drawn commands that hang both builds. Each such run would take ten seconds, and show no
//! difference. This precedes the seeds, because no seed may depend on another.

use rebound_generate::setup::{BuildInputs, ValkeyRelease};
use rebound_pool::Error;
use rebound_sim::results::{CheckId, FindingDetail};
use rebound_sim::trace::ExchangeOutcome;
use rebound_sim::valkey::Behaviour;

use super::AuditOptions;
use super::evidence::execute;
use super::setups::load;

/// The most commands that are removed, which bounds the time that this takes.
const MAX_REMOVED: usize = 3;

/// Returns the name of the first command in which `build` loops without end.
fn hanging_command(
    inputs: &BuildInputs,
    release: ValkeyRelease,
    build: &'static Behaviour,
) -> Result<Option<String>, Error> {
    let Ok(plan) = load(&inputs.hang_probe(release), "probe.json") else {
        return Ok(None);
    };
    let run = execute(&plan, build, 0)?;
    let crashes = run
        .finding_symptoms()
        .filter(|symptom| symptom.check() == Some(CheckId::ServerCrash));
    let loops = crashes
        .filter_map(|crash| run.finding_with_symptom(crash)?.data.as_ref())
        .any(|data| data.details.contains(&FindingDetail::EndlessLoop));
    if !loops {
        return Ok(None);
    }

    let unanswered = run
        .history
        .exchanges
        .iter()
        .find(|exchange| !matches!(exchange.outcome, ExchangeOutcome::Answered(_)));
    Ok(unanswered.map(|exchange| exchange.name.clone()))
}

/// Removes those commands from `inputs`, and returns their names. Without a baseline, a hang is a
/// finding, so nothing is removed.
pub(super) fn remove_shared(
    inputs: &mut BuildInputs,
    release: ValkeyRelease,
    options: &AuditOptions,
) -> Result<Vec<String>, Error> {
    let mut removed = Vec::new();
    while let Some(baseline) = options.baseline
        && options.scenarios.is_empty()
        && removed.len() < MAX_REMOVED
        && let Some(name) = hanging_command(inputs, release, options.server)?
        && hanging_command(inputs, release, baseline)?.as_ref() == Some(&name)
    {
        inputs.remove_command(&name);
        removed.push(name);
    }
    Ok(removed)
}
