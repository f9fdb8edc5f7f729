//! Hints for a value that lacks its option, its command or `--`.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use rebound_sim::scenario::{ScenarioOverride, shell_path, shell_word};

use super::line::RejectedLine;
use crate::arguments::paths::{PathRole, role};
use crate::arguments::{ScenarioSource, advise_init, is_input_file, version_named};
use crate::writer::recognise;

/// Handles `test python3 app.py`.
pub fn for_program(line: &RejectedLine<'_>) -> Option<String> {
    let takes_program = line.command.get_positionals().any(clap::Arg::is_last_set);
    if !takes_program || line.words.iter().any(|word| word == "--") {
        return None;
    }

    let mut programs = line.arguments().filter(|(_, word)| is_program(word));
    let (index, name) =
        programs.find(|&(index, _)| line.parse(&line.edited(index..index, &["--"])).is_ok())?;

    // The options after it may be Rebound's, which `--` would hand to the program.
    if line.words[index..]
        .iter()
        .any(|word| word.starts_with("--"))
    {
        return Some(format!(
            "put Rebound's options first, and then `-- {}` with the program's arguments",
            shell_word(name)
        ));
    }
    let edit = line.describe_edit(index..index + 1, &["--", name]);
    Some(format!("a program follows `--`: {edit}"))
}

fn is_program(word: &str) -> bool {
    let is_executable = |path: &Path| {
        path.metadata()
            .is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
    };

    let is_found = if word.contains('/') {
        is_executable(word.as_ref())
    } else {
        let folders = std::env::var_os("PATH").unwrap_or_default();
        std::env::split_paths(&folders).any(|folder| is_executable(&folder.join(word)))
    };
    is_found && !is_input_file(word)
}

/// Handles `replay SCENARIO 5` and `run SCENARIO loss=2%`.
pub fn for_bare_value(line: &RejectedLine<'_>) -> Option<String> {
    line.arguments().find_map(|(index, word)| {
        let mut options = options_for(word).iter();
        options.find_map(|option| line.try_edit(index..index + 1, &[option, word]))
    })
}

/// Returns the options of which `word` could be the value.
fn options_for(word: &str) -> &'static [&'static str] {
    let is_plain_setting = |change: ScenarioOverride| {
        change.is_modelled() && word.ends_with(&format!("={}", change.value()))
    };

    if word.parse().is_ok_and(is_plain_setting) {
        &["--set"]
    } else if word.parse::<u64>().is_err() && version_named(word).is_ok() {
        &["--version"]
    } else if word.starts_with(|char: char| char.is_ascii_digit()) {
        &["--seed", "--seeds"]
    } else {
        &[]
    }
}

/// Handles `run valkey.conf sentinel.conf`.
pub fn for_configuration(line: &RejectedLine<'_>, unknown: &str) -> Option<String> {
    let words = line.arguments().map(|(_, word)| Path::new(word));
    let files: Vec<&Path> = words
        .filter(|path| recognise(path).describes_deployment())
        .collect();
    files
        .contains(&Path::new(unknown))
        .then(|| advise_init(&files))
}

/// Handles `rebound scenario.yaml`.
pub fn for_missing_command(word: &str) -> Option<String> {
    let path = Path::new(word);
    if recognise(path).describes_deployment() {
        return Some(advise_init(&[path]));
    }
    let source = ScenarioSource::resolve(path).ok()?;
    if !path.is_file() && !matches!(source, ScenarioSource::BuiltIn(_)) {
        return None;
    }

    source.load().ok()?;
    Some(format!(
        "this is a scenario: use `rebound run {}`",
        shell_path(word)
    ))
}

/// Handles `run --html scenario.yaml`.
pub fn for_swallowed_input(line: &RejectedLine<'_>) -> Option<String> {
    line.command.get_arguments().find_map(|argument| {
        let PathRole::Output(kind) = role(line.command.get_name(), argument)? else {
            return None;
        };
        let name = argument.get_long()?;
        let value = line.option(name)?.value?;
        if kind.may_replace(recognise(value.as_ref())) {
            return None;
        }
        Some(format!(
            "--{name} has taken {} as its output: name another file directly after --{name}",
            shell_path(value)
        ))
    })
}
