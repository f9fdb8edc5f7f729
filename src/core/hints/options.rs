//! Hints for an option that the command lacks.

use std::path::PathBuf;

use clap::error::ErrorKind;
use itertools::Itertools;
use rebound_batch::files;
use rebound_sim::scenario::{Plan, ScenarioOverride, nearest};

use super::line::{RejectedLine, TypedOption, option_names, unknown_argument};
use crate::arguments::ScenarioSource;
use crate::arguments::setting_hints::{for_check_parameter, key_for};

/// Other names for our options, as other tools or commands have them.
const SYNONYMS: [(&str, &[&str]); 10] = [
    ("out", &["output"]),
    ("jobs", &["threads", "parallel", "workers"]),
    ("max-time", &["timeout", "time-limit"]),
    ("seeds", &["runs", "iterations"]),
    ("junit", &["junitxml", "junit-xml", "xml"]),
    ("summary", &["markdown"]),
    ("client", &["library"]),
    ("scenarios", &["scenario"]),
    ("version", &["behaviour", "behavior"]),
    ("versions", &["behaviours", "behaviors"]),
];

/// The commands that do the same job for one seed, many seeds and several versions.
const RELATED_COMMANDS: [&str; 3] = ["run", "sweep", "compare"];

/// Returns the hint for `unknown`. A name that means something elsewhere is never taken for a typo.
pub fn for_unknown(line: &RejectedLine<'_>, unknown: &str) -> Option<String> {
    let option = line.option(unknown.strip_prefix("--")?)?;

    let synonym = SYNONYMS
        .iter()
        .find(|(_, others)| others.contains(&option.name));
    synonym
        .and_then(|(name, _)| rename(line, &option, name))
        .or_else(|| as_positional(line, &option))
        .or_else(|| as_setting(line, &option))
        .or_else(|| in_related_command(line, &option))
        .or_else(|| as_summary(line, &option))
        .or_else(|| name_other_commands(line, &option))
        .or_else(|| for_check_parameter(option.name, option.value?))
        .or_else(|| as_typo(line, &option))
}

/// Suggests `--name` in place of the option, if that accepts its value.
fn rename(line: &RejectedLine<'_>, option: &TypedOption<'_>, name: &str) -> Option<String> {
    let new = format!("--{name}");
    let mut words = line.words.to_vec();
    let word = &mut words[option.span.start];
    *word = word.replacen(option.name, name, 1);

    // A second mistake on the line says nothing against this correction.
    if let Err(error) = line.parse(&words) {
        let is_other_option = |other: String| other.starts_with("--") && other != new;
        let is_unrelated = error.kind() == ErrorKind::MissingRequiredArgument
            || unknown_argument(&error).is_some_and(is_other_option);
        if !is_unrelated {
            return None;
        }
    }

    // The value is not repeated, because it may be a secret.
    Some(format!("replace `--{}` with `{new}`", option.name))
}

/// Handles `run --scenario FILE`.
fn as_positional(line: &RejectedLine<'_>, option: &TypedOption<'_>) -> Option<String> {
    if !matches!(option.name, "scenario" | "file" | "input" | "config") {
        return None;
    }
    line.try_edit(option.span.clone(), &[option.value?])
}

fn as_typo(line: &RejectedLine<'_>, option: &TypedOption<'_>) -> Option<String> {
    if to_override(option).is_some() {
        return None;
    }
    rename(
        line,
        option,
        nearest(option.name, &option_names(line.command))?,
    )
}

fn to_override(option: &TypedOption<'_>) -> Option<ScenarioOverride> {
    let key = key_for(option.name).unwrap_or(option.name);
    let change: ScenarioOverride = format!("{key}={}", option.value.unwrap_or_default())
        .parse()
        .ok()?;
    change.is_modelled().then_some(change)
}

fn as_setting(line: &RejectedLine<'_>, option: &TypedOption<'_>) -> Option<String> {
    // Valkey's `timeout` closes idle connections, which is not what `--timeout` means anywhere.
    if option.name == "timeout" || !option_names(line.command).contains(&"set") {
        return None;
    }
    let change = to_override(option)?;
    let general = format!("this is a setting, for --set {}=VALUE", change.key());

    // Parsing changes the value of a password, which must not be repeated.
    if option.value != Some(change.value()) {
        return Some(general);
    }

    let text = change.to_string();
    let replacement = ["--set", &text];
    let plan = load_scenario(line, &line.edited(option.span.clone(), &replacement));
    match plan.map(|plan| plan.with_overrides(&[change])) {
        Some(Err(error)) => name_other_commands(line, option).or_else(|| {
            Some(format!(
                "{general}, but this one is refused: {}",
                error.message
            ))
        }),
        Some(Ok(_)) | None => Some(line.describe_edit(option.span.clone(), &replacement)),
    }
}

/// Loads the scenario that `words` name, unless reading it could block.
fn load_scenario(line: &RejectedLine<'_>, words: &[String]) -> Option<Plan> {
    let (_, matches) = line.parse(words).ok()?.remove_subcommand()?;
    let id = line.command.get_positionals().next()?.get_id();
    let path = matches.try_get_one::<PathBuf>(id.as_str()).ok()??;

    let source = ScenarioSource::resolve(path).ok()?;
    match &source {
        ScenarioSource::StandardInput => None,
        ScenarioSource::File(file) if files::is_special(file) => None,
        ScenarioSource::File(_) | ScenarioSource::BuiltIn(_) => source.load().ok(),
    }
}

/// Suggests the related command that accepts the whole line, if need be with a range for its seed.
fn in_related_command(line: &RejectedLine<'_>, option: &TypedOption<'_>) -> Option<String> {
    let current = line.command.get_name();
    if !RELATED_COMMANDS.contains(&current) {
        return None;
    }

    let switch = |mut words: Vec<String>| {
        // Neither of the others compares anything.
        if current == "compare" {
            return None;
        }
        let other = RELATED_COMMANDS.into_iter().find(|other| {
            words[line.command_index] = (*other).to_owned();
            line.parse(&words).is_ok()
        })?;
        Some(format!(
            "for --{}, replace `rebound {current}` with `rebound {other}`",
            option.name
        ))
    };
    if let Some(hint) = switch(line.words.to_vec()) {
        return Some(hint);
    }

    let seed = line.option("seed")?;
    let range = match seed.value?.parse::<u64>() {
        Ok(number) => format!("{number}..{}", number.checked_add(1)?),
        Err(_) => seed.value?.to_owned(),
    };
    let seeds = ["--seeds", &range];
    line.try_edit(seed.span.clone(), &seeds).or_else(|| {
        let hint = switch(line.edited(seed.span.clone(), &seeds))?;
        Some(format!(
            "{hint}, and {}",
            line.describe_edit(seed.span, &seeds)
        ))
    })
}

/// Suggests the only CI format of a command without a verdict.
fn as_summary(line: &RejectedLine<'_>, option: &TypedOption<'_>) -> Option<String> {
    if !matches!(option.name, "junit" | "sarif" | "annotations") {
        return None;
    }
    let edit = line.try_edit(option.span.clone(), &["--summary", "summary.md"])?;
    Some(format!(
        "this command has no verdict for CI, only a Markdown summary: {edit}"
    ))
}

fn name_other_commands(line: &RejectedLine<'_>, option: &TypedOption<'_>) -> Option<String> {
    let commands = line.program.get_subcommands();
    let owners = commands.filter(|command| option_names(command).contains(&option.name));
    let names = owners
        .map(|command| format!("`{}`", command.get_name()))
        .join(", ");
    (!names.is_empty()).then(|| format!("--{} is an option of {names}", option.name))
}
