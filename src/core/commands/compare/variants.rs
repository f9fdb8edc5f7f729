//! Comparisons of scenarios with each other: `--side-by-side`, `--vary` and `--suggest`.

use std::path::Path;
use std::sync::Arc;

use itertools::Itertools;
use rebound_batch::compare::{
    CompareReport, ScenarioVariant, check_versions, compare_variants, suggest,
};
use rebound_sim::scenario::{Plan, ScenarioOverride};
use rebound_sim::valkey::Behaviour;

use super::{Arguments, default_seeds, warnings_of};
use crate::arguments::{check_modelled, check_runnable, load_plan};
use crate::exit::Failure;
use crate::interrupts;
use crate::output::Output;
use crate::render::text::format::grouped;
use crate::render::text::summary::warnings::SimulatedVersions;

/// The most rows of `--vary`. Nobody reads a longer table, and rows are compared in pairs.
const MAX_ROWS: u64 = 100;

/// Runs the comparison, and returns its report with the warnings about its scenarios. `versions`
/// are those that the options select.
pub fn run(
    arguments: &Arguments,
    behaviours: &[&'static Behaviour],
    out: &Output,
) -> Result<(CompareReport, Vec<Vec<String>>), Failure> {
    check_options(arguments, behaviours)?;
    let seeds = arguments.seeds.given();
    let variants = if arguments.vary.is_empty() {
        files(arguments, behaviours.first().copied())?
    } else {
        grid(arguments, behaviours)?
    };
    let threads = arguments.jobs.threads();
    let interruption = interrupts::graceful_interruption()?;
    let comparison = out.with_spinner(&variants[0].plan.name, || {
        if arguments.suggest {
            suggest(&variants[0], seeds, threads, interruption)
        } else {
            let rows = variants.iter().map(|row| (&row.plan, row.version));
            let seeds = seeds.unwrap_or_else(|| default_seeds(rows.collect()));
            compare_variants(&variants, &seeds, threads, interruption)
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
    let mode = if arguments.suggest {
        "--suggest"
    } else if arguments.side_by_side {
        "--side-by-side"
    } else {
        "--vary"
    };
    let problem = if arguments.changes_scenario() && arguments.scenarios.len() > 1 {
        format!(
            "changes one scenario, but {} are given",
            arguments.scenarios.len()
        )
    } else if versions.len() > 1 && arguments.vary.is_empty() {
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

fn load(arguments: &Arguments, path: &Path) -> Result<Arc<Plan>, Failure> {
    let plan = load_plan(path, &arguments.overrides)?;
    arguments.programs.apply(plan)
}

/// Returns a row that runs under the `named` behaviour, or else under its own.
fn row(
    choice: String,
    plan: Arc<Plan>,
    named: Option<&'static Behaviour>,
) -> Result<ScenarioVariant, Failure> {
    let version = named.unwrap_or(plan.version);
    check_runnable(&plan, version)?;
    Ok(ScenarioVariant::new(choice, plan, version))
}

/// Returns a row for each scenario.
fn files(
    arguments: &Arguments,
    named: Option<&'static Behaviour>,
) -> Result<Vec<ScenarioVariant>, Failure> {
    let rows = arguments.scenarios.iter().map(|path| {
        // With `--suggest`, the scenario is the baseline for the rows of suggested changes.
        let choice = if arguments.suggest {
            "unchanged".to_owned()
        } else {
            path.display().to_string()
        };
        row(choice, load(arguments, path)?, named)
    });
    rows.collect()
}

/// Returns a row for each combination of the varied values and `versions`, case by case.
fn grid(
    arguments: &Arguments,
    versions: &[&'static Behaviour],
) -> Result<Vec<ScenarioVariant>, Failure> {
    let plan = load(arguments, &arguments.scenarios[0])?;
    let mut axes = parse_axes(&arguments.vary, versions)?;

    // A maintainer chooses the rule, whatever the order of the options. The last axis varies fastest.
    let chosen = axes.iter().position(|axis| axis[0].key() == "rule");
    let choices = axes.remove(chosen.unwrap_or(0));
    axes.push(choices);

    let mut named: Vec<_> = versions.iter().copied().map(Some).collect();
    if named.is_empty() {
        named.push(None);
    }

    let mut rows = Vec::new();
    let combinations = axes.into_iter().multi_cartesian_product();
    for (version, changes) in named.into_iter().cartesian_product(combinations) {
        let changed = plan
            .with_overrides_of("--vary", &changes)
            .map_err(|error| Failure::usage(error.to_string()))?;
        if version.is_some() && changed.version.name != plan.version.name {
            return Err(Failure::usage(
                "--vary changes the version, which --versions and --server override: leave out \
                 one of them",
            ));
        }

        let mut given: Vec<String> = changes.iter().map(ToString::to_string).collect();
        let choice = given.pop().unwrap_or_default();
        if let Some(version) = version
            && versions.len() > 1
        {
            given.push(format!("version={}", version.name));
        }
        rows.push(ScenarioVariant {
            case: given.join(" "),
            ..row(choice, Arc::new(changed), version)?
        });
    }
    Ok(rows)
}

/// Returns the values of each `--vary`, if they form a valid grid with `versions`.
fn parse_axes(
    options: &[String],
    versions: &[&'static Behaviour],
) -> Result<Vec<Vec<ScenarioOverride>>, Failure> {
    let refusal = |why: String| Failure::usage(format!("--vary: {why}"));
    let axes = options.iter().map(|text| parse_values(text));
    let axes: Vec<_> = axes.try_collect().map_err(refusal)?;

    if let Some(name) = axes.iter().map(|axis| axis[0].name()).duplicates().next() {
        return Err(refusal(format!(
            "{name} is varied twice: expected all of its values in one list"
        )));
    }
    let sizes = axes.iter().map(Vec::len).chain([versions.len().max(1)]);
    let rows = sizes.fold(1, |rows: u64, size| rows.saturating_mul(size as u64));
    if rows > MAX_ROWS {
        return Err(refusal(format!(
            "the values make {} rows: expected at most {MAX_ROWS}",
            grouped(rows)
        )));
    }

    if !versions.is_empty() {
        check_versions(versions)?;
    }
    // Real servers also take the settings that the model lacks.
    if versions.is_empty() || versions.iter().any(|version| version.binaries().is_none()) {
        check_modelled("--vary", &axes.concat(), None)?;
    }
    Ok(axes)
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
