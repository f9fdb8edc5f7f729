//! `--export-scripts`: writes the folder, and builds the command that runs it.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use itertools::Itertools;
use rebound_cli::exit::Failure;
use rebound_drill::preparation::DrillPreparation;
use rebound_formats::script_folder::IMAGE_DIRECTORY;
use rebound_sim::scenario::{shell_path, shell_word};

use super::{DeploymentArguments, InitReport};

impl InitReport {
    /// Writes the scripts of the drills, if `--export-scripts` asks for them.
    pub fn export_scripts(
        &mut self,
        prepared: &DrillPreparation,
        arguments: &DeploymentArguments,
    ) -> Result<(), Failure> {
        if let Some(folder) = &arguments.export_scripts
            && let Some(files) = &prepared.script_files
        {
            let scenario_file = self.file.as_deref().map(Path::new);
            self.script_instructions = Some(write_folder(folder, files, scenario_file, arguments)?);
        }
        Ok(())
    }
}

/// Writes `files` below `folder`, and returns the text that tells the user how to go on.
fn write_folder(
    folder: &Path,
    files: &BTreeMap<PathBuf, String>,
    scenario_file: Option<&Path>,
    arguments: &DeploymentArguments,
) -> Result<String, Failure> {
    let failed = |error| {
        Failure::usage(format!(
            "--export-scripts: cannot write {}: {error}",
            folder.display()
        ))
    };
    if !arguments.force && fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some()) {
        return Err(Failure::usage(format!(
            "{} is not empty: expected a new folder for --export-scripts",
            folder.display()
        )));
    }

    fs::create_dir_all(folder.join(IMAGE_DIRECTORY)).map_err(failed)?;
    for (name, contents) in files {
        let path = folder.join(name);
        fs::create_dir_all(path.with_file_name(""))
            .and_then(|()| fs::write(&path, contents))
            .map_err(failed)?;
    }

    let word = |path: &Path| shell_path(&path.display().to_string());
    let command = match scenario_file {
        Some(scenario) => format!("run {}", word(scenario)),
        None => format!(
            "drill {}",
            arguments
                .paths()
                .map(|file| shell_word(&file.display().to_string()))
                .join(" ")
        ),
    };
    let folder = word(folder);
    Ok(format!(
        "\nThe scripts are in {folder}. Read them, and copy the files that they need from their images\nto {folder}/{IMAGE_DIRECTORY}. Then run them:\n  rebound {command} --server valkey-server --scripts {folder}\n"
    ))
}
