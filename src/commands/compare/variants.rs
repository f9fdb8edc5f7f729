//! Comparisons of scenarios with each other: `--side-by-side`, `--vary` and `--suggest`.

use std::sync::Arc;

use rebound_batch::compare::{CompareReport, ScenarioVariant, compare_variants, suggest};
use rebound_sim::scenario::{Plan, ScenarioOverride};
use rebound_sim::valkey::Behaviour;

use super::{Arguments, default_seeds, warnings_of};
use crate::arguments::{check_modelled, check_runnable, load_plan};
use crate::exit::Failure;
use crate::output::Output;
use crate::render::text::summary::warnings::SimulatedVersions;

/// Runs the comparison, and returns its report with the warnings about its scenarios. `versions`
/// are those that the options select.
pub fn run(
    arguments: &Arguments,
    behaviours: &[&'static Behaviour],
    out: &Output,
) -> Result<(CompareReport, Vec<Vec<String>>), Failure> {
    check_options(arguments, behaviours)?;
    let seeds = arguments.seeds.given();
    let variants = scenario_variants(arguments, behaviours.first().copied())?;
    let threads = arguments.jobs.threads();
    let comparison = out.with_spinner(&variants[0].plan.name, || {
        if arguments.suggest {
            suggest(&variants[0], seeds, threads)
        } else {
            let rows = variants.iter().map(|row| (&row.plan, row.version));
            let seeds = seeds.unwrap_or_else(|| default_seeds(rows.collect()));
            compare_variants(&variants, &seeds, threads)
        }
    })?;
    let warnings = (variants.iter().zip(&comparison.scenarios)).map(|(variant, scenario)| {
        let versions = SimulatedVersions {
            simulated: &[variant.version],
            requested: &arguments.versions,
        };
        warnings_of(&variant.plan, versions, scenario)
    });
    let warnings = warnings.collect();
    Ok((comparison, warnings))
}

/// Rejects the options that apply only to a comparison of behaviours.
fn check_options(arguments: &Arguments, versions: &[&Behaviour]) -> Result<(), Failure> {
    let mode = match (&arguments.vary, arguments.suggest) {
        (Some(_), _) => "--vary",
        (None, true) => "--suggest",
        (None, false) => "--side-by-side",
    };
    let problem = if arguments.changes_scenario() && arguments.scenarios.len() > 1 {
        format!(
            "changes one scenario, but {} are given",
            arguments.scenarios.len()
        )
    } else if versions.len() > 1 {
        "runs under one version: expected one name in --versions, or one --server PATH".to_owned()
    } else if arguments.seeds.resume.is_some() {
        "keeps no checkpoint: leave out --resume and --shard".to_owned()
    } else if arguments.servers.keeps_logs() {
        "runs each seed several times, so its logs would overwrite each other: use --logs with \
         `rebound run`"
            .to_owned()
    } else {
        return Ok(());
    };
    Err(Failure::usage(format!("{mode} {problem}")))
}

/// Returns the rows of the comparison. Each runs under `chosen`, or else its own behaviour.
fn scenario_variants(
    arguments: &Arguments,
    chosen: Option<&'static Behaviour>,
) -> Result<Vec<ScenarioVariant>, Failure> {
    let variant = |label: String, plan: Arc<Plan>| -> Result<ScenarioVariant, Failure> {
        let version = chosen.unwrap_or(plan.version);
        check_runnable(&plan, version)?;
        Ok(ScenarioVariant::new(label, plan, version))
    };
    let load = |path| {
        arguments
            .programs
            .apply(load_plan(path, &arguments.overrides)?)
    };

    let Some(vary) = &arguments.vary else {
        let files = arguments.scenarios.iter().map(|path| {
            // With `--suggest`, the scenario is the baseline for the rows of suggested changes.
            let label = if arguments.suggest {
                "unchanged".to_owned()
            } else {
                path.display().to_string()
            };
            variant(label, load(path)?)
        });
        return files.collect();
    };

    let plan = load(&arguments.scenarios[0])?;
    let changes = parse_values(vary).map_err(|why| Failure::usage(format!("--vary: {why}")))?;
    // Real servers also take the settings that the model lacks.
    if chosen.is_none_or(|version| version.binaries().is_none()) {
        check_modelled("--vary", &changes, None)?;
    }

    let varied = changes.iter().map(|change| {
        let changed = plan
            .with_overrides_of("--vary", std::slice::from_ref(change))
            .map_err(|error| Failure::usage(error.to_string()))?;
        if chosen.is_some() && changed.version.name != plan.version.name {
            return Err(Failure::usage(
                "--vary changes the version, which --versions and --server override: leave out \
                 one of them",
            ));
        }
        variant(change.to_string(), Arc::new(changed))
    });
    varied.collect()
}

/// Parses `KEY=A,B,C`. A comma inside brackets, braces or double quotes belongs to its value.
///
/// # Errors
/// A sentence that quotes no value, since that may be a password.
fn parse_values(text: &str) -> Result<Vec<ScenarioOverride>, String> {
    const EXPECTED: &str = "expected KEY=A,B with at least two values, such as repl-timeout=10,60";
    let (key, values) = text.split_once('=').ok_or(EXPECTED)?;

    let mut depth = 0_usize;
    let mut is_quoted = false;
    let mut is_escaped = false;
    let values = values.split(|char: char| {
        match char {
            _ if is_escaped => is_escaped = false,
            '\\' if is_quoted => is_escaped = true,
            '"' => is_quoted = !is_quoted,
            '[' | '{' if !is_quoted => depth += 1,
            ']' | '}' if !is_quoted => depth = depth.saturating_sub(1),
            _ => {}
        }
        char == ',' && depth == 0 && !is_quoted
    });

    let mut changes: Vec<ScenarioOverride> = Vec::new();
    for (number, value) in (1..).zip(values) {
        let change: ScenarioOverride = format!("{key}={value}").parse()?;
        if change.value().is_empty() {
            return Err(format!("value {number} is empty: {EXPECTED}"));
        }
        if changes.contains(&change) {
            return Err(format!("value {number} repeats an earlier one"));
        }
        changes.push(change);
    }

    if changes.len() < 2 {
        return Err(EXPECTED.to_owned());
    }
    Ok(changes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commas_inside_a_value_do_not_split_it() {
        let changes = parse_values(r#"app:start=["a","b]"],"c,d", e"#).expect("three values");
        let values: Vec<&str> = changes.iter().map(ScenarioOverride::value).collect();
        assert_eq!(values, [r#"["a","b]"]"#, r#""c,d""#, "e"]);
        assert_eq!(changes[2].name(), "app:start");
    }

    #[test]
    fn an_escaped_quote_does_not_end_a_value() {
        let changes = parse_values(r#"description="a\",b","c\\",d"#).expect("three values");
        let values: Vec<&str> = changes.iter().map(ScenarioOverride::value).collect();
        assert_eq!(values, [r#""a\",b""#, r#""c\\""#, "d"]);
    }
}
