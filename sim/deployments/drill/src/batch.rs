//! Runs the selected drills as one batch of trials.

use std::path::Path;

use itertools::Itertools;
use rebound_batch::trials::{TrialBatch, TrialOutline, TrialProgress};
use rebound_batch::{Error, ProgressListener, Seeds};
use rebound_import::drill::DrillError;
use rebound_sim::valkey::Behaviour;
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::judge::{JUDGE_VERSION, TrialResult};
use rebound_trial::measure::Trial;
use serde::{Deserialize, Serialize};

use crate::cause::{RestartSource, RiskCause};
use crate::outcome::DrillOutcome;
use crate::preparation::PreparedDrill;
use crate::rehearsal::Rehearsal;
use crate::settings::RehearsalSettings;
use crate::{estimate, libraries, turns, worse_case};

/// The rest of the report follows from the inputs, so a checkpoint stores none of it.
#[derive(Serialize, Deserialize)]
struct DrillOutline;

#[derive(Serialize, Deserialize)]
struct DrillRow {
    outcome: DrillOutcome,
}

impl TrialOutline for DrillOutline {
    type Row = DrillRow;

    const KIND: &str = "rebound.init-state";
    const JOB: &str = "rehearsal";
    const PARTS: &str = "drills";

    fn has_failed(row: &DrillRow) -> bool {
        row.outcome.result() == Some(TrialResult::Failed)
    }
}

/// Runs a drill, and says so if it used the `installed` server.
fn measure(
    drill: FailoverKind,
    positions: &[(usize, Trial)],
    installed: Option<&Behaviour>,
    settings: &RehearsalSettings,
) -> Result<DrillOutcome, Error> {
    let outcome = DrillOutcome::measure(drill, positions, settings);
    let is_real = positions
        .iter()
        .any(|(_, trial)| trial.version.binaries().is_some());
    let used_server = if is_real { installed } else { None };

    match (outcome, used_server) {
        (Ok(mut outcome), Some(server)) if outcome.figures.is_some() => {
            outcome.notes.push(format!(
                "It needs real servers, and ran on {} from PATH. If yours differ, pass --server.",
                server.name
            ));
            Ok(outcome)
        }
        // The user has not chosen this server, which may lack one of the settings.
        (Err(Error::Process(why)), Some(_)) => {
            let why = format!("It needs --server, and the one in PATH failed: {why}");
            Ok(DrillOutcome::not_run(
                drill,
                Some(TrialResult::Inconclusive),
                &why,
            ))
        }
        (outcome, _) => outcome,
    }
}

/// Returns the row of a drill that fits, from all the `positions` that can run.
fn run_drill(
    drill: FailoverKind,
    positions: &[(usize, Trial)],
    installed: Option<&Behaviour>,
    rehearsal: &Rehearsal<'_>,
) -> Result<DrillOutcome, Error> {
    let settings = &rehearsal.settings;
    let run = |trials: &[(usize, Trial)]| measure(drill, trials, installed, settings);
    if let Some(row) = estimate::loss_without_volume(positions, run)? {
        return Ok(row);
    }

    // One primary may need real servers, which must not cost the figures of the others.
    let (runnable, blocked): (Vec<_>, Vec<_>) = positions
        .iter()
        .cloned()
        .partition(|(_, trial)| trial.obstacle().is_none());
    if runnable.is_empty() {
        return run(positions);
    }

    let mut row = run(&runnable)?;
    let (_, first) = &runnable[0];
    if row.unavoidable.outage && libraries::has_cure_in_recipe(drill, &first.plan, rehearsal, run)?
    {
        row.find_outage_avoidable(settings);
    }

    row.worse_case = worse_case::find(&row, rehearsal)?;
    let mut row = libraries::doubt_pass(row, rehearsal, run)?;
    turns::add_deciding_primaries(&mut row, rehearsal)?;

    if let Some((_, trial)) = blocked.first()
        && let Some(why) = trial.obstacle()
    {
        let server = &trial.plan.nodes[0].name;
        row.doubt(&format!(
            "It did not run with {server} as the primary. {why}"
        ));
    }
    Ok(row)
}

/// Returns a row only for a harm that the hosts or the volumes decide.
fn run_despite_guesses(
    drill: FailoverKind,
    positions: &[(usize, Trial)],
    installed: Option<&Behaviour>,
    rehearsal: &Rehearsal<'_>,
) -> Result<DrillOutcome, Error> {
    let loses_volume = positions
        .iter()
        .any(|(_, trial)| RestartSource::of(&trial.plan, 0) == RestartSource::NoVolume);
    if loses_volume || drill.stops().is_host_loss() {
        let run =
            |trials: &[(usize, Trial)]| measure(drill, trials, installed, &rehearsal.settings);
        let row = match estimate::loss_without_volume(positions, run)? {
            Some(row) => row,
            None => run(positions)?,
        };
        let mut causes = row.causes.loss.iter().chain(&row.causes.outage);
        if causes.any(RiskCause::needs_no_setting) {
            return Ok(row);
        }
    }

    let why = "Its figures would rest on guessed settings.";
    Ok(DrillOutcome::not_run(
        drill,
        Some(TrialResult::Inconclusive),
        why,
    ))
}

fn empty_batch(
    rehearsal: &Rehearsal<'_>,
    drills: &[PreparedDrill],
    installed: Option<&Behaviour>,
) -> TrialBatch<DrillOutline> {
    let settings = &rehearsal.settings;
    let fitting = drills.iter().flat_map(|(_, prepared)| prepared);
    let hash = fitting.fold(0, |hash, (trial, _)| hash ^ trial.plan.hash);

    // What a checkpoint must have in common with this command in order to be resumed.
    let position = settings.pinned.map(|_| rehearsal.options.position);
    let inputs = [
        (
            "--seeds and --position",
            serde_json::json!((settings.seeds, position)).to_string(),
        ),
        (
            "--drill",
            drills.iter().map(|(drill, _)| drill.name()).join(","),
        ),
        ("deployment", format!("{hash:032x}")),
        (
            "limits",
            serde_json::json!((settings.limits, settings.excuses_imposed_outage)).to_string(),
        ),
        (
            "servers",
            settings
                .servers
                .or(installed)
                .map_or("of the model", |servers| servers.name)
                .into(),
        ),
    ];
    TrialBatch {
        outline: DrillOutline,
        inputs: inputs.map(|(name, value)| (name.to_owned(), value)).into(),
        // These ranges hold the indices of the drills, and not seeds.
        all: Seeds(0..drills.len() as u64),
        own: Seeds(0..drills.len() as u64),
        judge: Some(JUDGE_VERSION),
        trials: Vec::new(),
    }
}

/// Returns a row for each drill, even after Ctrl-C, and any error that ended the batch.
pub fn run(
    rehearsal: &Rehearsal<'_>,
    drills: &[PreparedDrill],
    resume: Option<&Path>,
    listener: &mut impl ProgressListener<TrialProgress>,
) -> Result<(Vec<DrillOutcome>, Result<(), Error>), Error> {
    let settings = &rehearsal.settings;
    let positions = drills
        .iter()
        .map(|(drill, _)| rehearsal.positions(*drill, &[]))
        .collect_vec();
    // The server in `PATH`, if a drill has needed real servers.
    let installed = rehearsal.installed.get().copied().flatten();

    let batch = empty_batch(rehearsal, drills, installed);

    let skip = |drill, result, why: &str| DrillRow {
        outcome: DrillOutcome::not_run(drill, result, why),
    };
    // Without `--to`, an upgrade drill that lacks a binary is skipped instead of inconclusive.
    let is_upgrade_optional = rehearsal.options.to.is_none();
    let work = |index: usize| {
        let (drill, ref prepared) = drills[index];
        Ok(match prepared {
            Err(DrillError::DoesNotFit(_, why)) => skip(drill, None, why),
            Err(DrillError::Input(why)) => skip(drill, None, why),
            Ok(_) if rehearsal.notes.is_on_other_service => {
                let why = "Its figures would not apply to this service.";
                skip(drill, Some(TrialResult::Inconclusive), why)
            }
            Ok(_)
                if is_upgrade_optional
                    && positions[index]
                        .iter()
                        .any(|(_, trial)| trial.plan.lacks_binary(trial.version)) =>
            {
                skip(drill, None, "needs --server once for each version")
            }
            Ok(_) if rehearsal.notes.has_guessed_settings => DrillRow {
                outcome: run_despite_guesses(drill, &positions[index], installed, rehearsal)?,
            },
            Ok(_) => DrillRow {
                outcome: run_drill(drill, &positions[index], installed, rehearsal)?,
            },
        })
    };

    let (TrialBatch { mut trials, .. }, ended) =
        batch.run(settings.threads, resume, |_| true, work, listener)?;

    // A checkpoint stores no plan or binary, so each run is rebuilt from its scenario.
    for (DrillRow { outcome: row }, positions) in trials.iter_mut().zip(&positions) {
        let Some((_, trial)) = positions.first() else {
            continue;
        };
        for evidence in &mut row.evidence {
            evidence.run = evidence.load(row.failover.name(), trial.version);
        }
    }

    let finished = if trials.len() == drills.len() {
        Ok(())
    } else {
        Err(Error::Stopped)
    };
    for (drill, _) in &drills[trials.len()..] {
        let why = "Rebound stopped before this drill had finished. --resume keeps finished drills.";
        trials.push(skip(*drill, Some(TrialResult::NotTested), why));
    }

    let outcomes = trials.into_iter().map(|row| row.outcome).collect();
    Ok((outcomes, ended.and(finished)))
}
