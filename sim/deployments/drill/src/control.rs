//! The control run, which has the deployment and the clients of the drills, but no fault.
//!
//! A harm that it shows is in every drill too, and would otherwise be one risk for each of them.

use std::sync::Arc;

use rebound_batch::explain::{ExplainedOutage, OutagePhaseCause};
use rebound_batch::{Error, trials, unless_refused};
use rebound_engine::Duration;
use rebound_import::drill::{START, approximate};
use rebound_sim::scenario::draft::{RunPhase, ScenarioDraft};
use rebound_sim::scenario::steps::{self, StepSpec};
use rebound_trial::catalogue::FailoverIntent;
use rebound_trial::measure::{MeasuredTrial, Trial};

use crate::cause::{RiskCause, main_phase};
use crate::preparation::PreparedDrill;
use crate::rehearsal::Rehearsal;
use crate::settings::{FIRST_SEED, SECOND};

/// A harm that the clients suffer without any fault.
pub struct StandingHarm {
    pub(crate) symptom: StandingSymptom,
    /// True if a healthy primary was replaced too.
    pub(crate) has_failover: bool,
    /// True if a node could have served the clients, but they reached another one.
    pub(crate) is_misrouted: bool,
    /// The obstacle of the outage, if there is one.
    pub(crate) cause: Option<RiskCause>,
}

/// The worst thing that a control run shows.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum StandingSymptom {
    /// Acknowledged writes are lost, or are only on a server that will discard them.
    LostWrites,
    /// Some client is not served to the end.
    LastingOutage,
    /// Servers refuse some requests, but each client finds one that serves it.
    Refusals,
}

/// Runs the deployment of `drills` without a fault, and returns its harm, if it has any.
///
/// # Errors
/// If the run is interrupted.
pub fn find_standing_harm(
    rehearsal: &Rehearsal<'_>,
    drills: &[PreparedDrill],
) -> Result<Option<StandingHarm>, Error> {
    // `started_scripts` has made this run with a deployment's scripts.
    let notes = rehearsal.notes;
    if rehearsal.options.has_scripts || notes.is_on_other_service || notes.has_guessed_settings {
        return Ok(None);
    }
    let mut fitting = drills.iter().flat_map(|(_, prepared)| prepared);
    let Some(control) = fitting.next().and_then(|(trial, _)| without_fault(trial)) else {
        return Ok(None);
    };

    rehearsal.settings.check_interrupt()?;
    // The rows report a server that refuses a setting.
    let measured = unless_refused(trials::measure(&control, FIRST_SEED))?;
    Ok(measured.as_ref().and_then(StandingHarm::of))
}

/// Returns the part of `drill` that precedes its fault, in a form that can run.
pub(crate) fn without_fault(drill: &Trial) -> Option<Trial> {
    let mut scenario = ScenarioDraft::of(&drill.plan);
    let mut setup = steps::read(&drill.plan);
    setup.retain(StepSpec::sets_running_values);
    scenario.set_timeline(&setup);
    scenario.set_phase(RunPhase::FaultsUntil, Duration::secs(1));
    scenario.set_phase(RunPhase::LoadUntil, Duration::secs(START));
    // With unknowns, a run does not count its lost writes.
    scenario.document_mut().as_object_mut()?.remove("unknowns");

    let control = Trial {
        plan: Arc::new(scenario.validate(&drill.plan.path).ok()?),
        version: drill.version,
        intent: FailoverIntent {
            moves_primary: false,
            arbitrary_length: None,
            ..drill.intent
        },
    };
    if control.obstacle().is_none() {
        return Some(control);
    }

    let on_model = approximate(&control)?;
    on_model.obstacle().is_none().then_some(on_model)
}

/// Returns the phases in which the deployment kept a client from being served, if there are any. A
/// slow network or a client's own delay is no defect.
fn part_of_deployment(outage: &ExplainedOutage) -> Option<ExplainedOutage> {
    let mut part = outage.clone();
    part.phases.retain(|phase| {
        matches!(
            phase.cause,
            OutagePhaseCause::NoPrimary | OutagePhaseCause::StaleClient
        )
    });
    (!part.phases.is_empty()).then_some(part)
}

impl StandingHarm {
    fn of(measured: &MeasuredTrial) -> Option<StandingHarm> {
        let run = &measured.runs[0];
        if !run.is_complete() {
            return None;
        }

        // An outage that lasts is a harm whatever its phases say. Only its cause may be missing.
        let lasting = run
            .outages
            .iter()
            .find(|outage| !outage.ended && outage.since_ns < START * SECOND / 2);
        let outages = run.outages.iter().filter_map(part_of_deployment);
        let outage = outages.max_by_key(|outage| outage.until_ns - outage.since_ns);
        let phase = outage
            .as_ref()
            .or(lasting)
            .and_then(|outage| main_phase(outage, 0..u64::MAX));

        let has_failover = !run.events.promotions.is_empty();
        let loses_writes =
            measured.figures.loses_writes() || measured.figures.harm.writes_at_risk > 0;

        let symptom = if lasting.is_some() {
            StandingSymptom::LastingOutage
        } else if has_failover {
            // Needless failovers are one risk already, whichever drills show them.
            return None;
        } else if loses_writes {
            StandingSymptom::LostWrites
        } else if outage.is_some() {
            StandingSymptom::Refusals
        } else {
            return None;
        };

        Some(StandingHarm {
            symptom,
            has_failover,
            is_misrouted: phase.is_none_or(|phase| phase.cause == OutagePhaseCause::StaleClient),
            cause: phase.map(RiskCause::of_phase),
        })
    }
}
