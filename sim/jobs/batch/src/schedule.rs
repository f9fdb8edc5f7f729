//! Reads the recorded random choices that `--schedule` replays, in three formats: the output of
//! `run --record`, a regression file, and a positional schedule.

use std::path::Path;

use rebound_engine::Schedule;
use rebound_sim::results::RecordedRandomChoices;
use rebound_sim::scenario::quoted;
use rebound_stored::migrations::schedule::PositionalSchedule;
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::check::RegressionFile;
use crate::error::Error;
use crate::files;
use crate::run_spec::RunSpec;

const EXPECTED: &str = "a schedule";

/// A schedule, ready to be followed.
#[derive(Clone, Debug)]
pub struct LoadedSchedule {
    /// The named choices.
    pub choices: RecordedRandomChoices,
    /// One line for each stream of a positional schedule with choices that have no counterpart in
    /// the current model.
    pub unconverted: Vec<String>,
}

/// The fields that identify a file's format.
#[derive(Deserialize)]
struct ScheduleFileHeader {
    schema: Option<String>,
    streams: Option<IgnoredAny>,
}

/// Reads the schedule at `path` for the run `case`.
///
/// # Errors
/// If the file is in none of the formats, or has nothing that applies to `case`.
pub fn read(path: &Path, case: &RunSpec) -> Result<LoadedSchedule, Error> {
    let error = match files::read_json(path, EXPECTED) {
        Ok(choices) => {
            return Ok(LoadedSchedule {
                choices,
                unconverted: Vec::new(),
            });
        }
        Err(error) => error,
    };

    // The other formats need a second read, which a pipe does not allow.
    if !path.is_file() {
        return Err(error.into());
    }
    let Ok(ScheduleFileHeader { schema, streams }) = files::read_json(path, EXPECTED) else {
        return Err(error.into());
    };
    let (choices, unconverted) = match (schema.as_deref(), streams) {
        (Some(RegressionFile::SCHEMA), _) => (from_regression_file(path, case)?, Vec::new()),
        (None, Some(_)) => convert(path, &files::read_json(path, EXPECTED)?, case)?,
        (_, _) => return Err(error.into()),
    };

    let choices = RecordedRandomChoices {
        schema: RecordedRandomChoices::SCHEMA.to_owned(),
        scenario: case.plan.name.clone(),
        version: case.version.name.to_owned(),
        seed: case.seed.to_string(),
        choices,
    };
    Ok(LoadedSchedule {
        choices,
        unconverted,
    })
}

/// Returns the schedule of the entry with the scenario, behaviour and seed of `case`. Without such
/// an entry, it returns the schedule with which `check --retest` would run `case`.
fn from_regression_file(path: &Path, case: &RunSpec) -> Result<Schedule, Error> {
    let folder = &path.with_file_name(".");
    let entries = RegressionFile::read(path)?;
    let pinned = entries.iter().filter(|entry| entry.pins(folder, case));
    let retested = entries.iter().filter(|it| it.is_retested_by(folder, case));

    let mut candidates = pinned.chain(retested);
    candidates
        .find_map(|entry| entry.schedule_for(&case.plan))
        .ok_or_else(|| {
            Error::Input(format!(
                "{} has no entry with a schedule for {}, seed {}: check --seed and --set",
                path.display(),
                case.plan.path,
                case.seed
            ))
        })
}

/// Converts a positional schedule to named choices, and lists the choices that are left over.
fn convert(
    path: &Path,
    positional: &PositionalSchedule,
    case: &RunSpec,
) -> Result<(Schedule, Vec<String>), Error> {
    let streams = positional.streams().map_err(|invalid| {
        Error::Input(format!(
            "{}: stream {} has the value {}: expected a decimal number below 2^64",
            path.display(),
            quoted(invalid.stream),
            quoted(invalid.value)
        ))
    })?;

    let (schedule, used) = case.with_runner(|runner| runner.import(case.seed, streams))?;
    let leftovers = positional.leftovers(&used);
    if !leftovers.is_empty() && used.values().all(|used| *used == 0) {
        return Err(Error::Input(format!(
            "{}: none of the schedule's streams exists in {}: was it recorded for another scenario?",
            path.display(),
            case.plan.path
        )));
    }

    let unconverted = leftovers.iter().map(|rest| {
        let stream = quoted(rest.stream);
        format!("{stream} (choices {} to {})", rest.first, rest.last)
    });
    Ok((schedule, unconverted.collect()))
}
