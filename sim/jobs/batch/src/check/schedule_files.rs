//! Storage of long schedules beside the regression file, which keeps its entries readable.

use std::path::Path;

use rebound_sim::scenario::quoted;
use xxhash_rust::xxh3::xxh3_64;

use super::file::RegressionEntry;
use crate::error::Error;
use crate::files::{self, FileError};

const FOLDER: &str = "schedules";

/// The most choices that an entry lists itself.
const MAX_INLINE_CHOICES: usize = 12;

/// Reads the schedules that the entries of the regression file `file` refer to.
pub(super) fn load(file: &Path, entries: &mut [RegressionEntry]) -> Result<(), Error> {
    for (index, entry) in entries.iter_mut().enumerate() {
        let Some(name) = &entry.schedule_file else {
            continue;
        };
        let refuse = |why: String| {
            Error::Input(format!(
                "{}: regressions[{index}].schedule_file: {why}; restore the file, or remove this \
                 field and run `rebound check --keep`",
                file.display()
            ))
        };
        // Keeping deletes unused schedules, so an entry must not reach other files.
        if Path::new(name).parent() != Some(Path::new(FOLDER)) {
            return Err(refuse(format!("{} is not in {FOLDER}/", quoted(name))));
        }
        let path = file.with_file_name(name);
        let read =
            files::reject_special(&path).and_then(|()| files::read_json(&path, "a schedule"));
        entry.schedule = Some(read.map_err(|error| refuse(error.to_string()))?);
    }
    Ok(())
}

/// Moves long schedules from `entries` to files, and returns the names that are no longer in use.
pub(super) fn store(
    file: &Path,
    entries: &mut [RegressionEntry],
) -> Result<Vec<String>, FileError> {
    let mut unused: Vec<String> = entries
        .iter_mut()
        .filter_map(|entry| entry.schedule_file.take())
        .collect();
    for entry in entries {
        if let Some(long) = entry
            .schedule
            .take_if(|schedule| schedule.choices.len() > MAX_INLINE_CHOICES)
        {
            let text = format!("{}\n", serde_json::json!(long));
            // Naming a file by its content leaves the old entries valid if a later write fails.
            let name = format!("{FOLDER}/{:016x}.json", xxh3_64(text.as_bytes()));
            files::prepare_folder(&file.with_file_name(FOLDER))?;
            files::write(&file.with_file_name(&name), text.as_bytes())?;
            unused.retain(|old| Path::new(old) != Path::new(&name));
            entry.schedule_file = Some(name);
        }
    }
    Ok(unused)
}
