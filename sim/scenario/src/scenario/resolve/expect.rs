//! Validation of the expected results that a scenario declares.

use super::{FieldError, Result, check, names};
use crate::scenario::check_config::AllChecksConfig;
use crate::scenario::format::ExpectationSpec;
use crate::scenario::plan::{Expectation, ExpectedVerdict};
use rebound_server::valkey::Behaviour;

pub(crate) fn expectations(
    written: &[ExpectationSpec],
    default: &'static Behaviour,
    checks: &AllChecksConfig,
) -> Result<Vec<Expectation>> {
    let mut expectations: Vec<Expectation> = Vec::new();
    for (index, expected) in written.iter().enumerate() {
        let path = format!("expect[{index}]");
        let behaviours = behaviours(&path, expected, default, &expectations)?;
        check_findings(&path, expected, checks)?;
        if let (Some(max), Some(least)) = (expected.max_chain, expected.min_max_chain)
            && least > max
        {
            bail!(
                format!("{path}.min_max_chain"),
                "{least} exceeds max_chain ({max}): no sweep can satisfy both"
            );
        }
        check_verdict(&path, expected.verdict)?;
        expectations.push(Expectation {
            behaviours,
            verdict: expected.verdict,
            findings: expected.findings.clone(),
            never: expected.never.clone(),
            max_chain: expected.max_chain,
            min_max_chain: expected.min_max_chain,
        });
    }
    Ok(expectations)
}

fn behaviours(
    path: &str,
    expected: &ExpectationSpec,
    default: &'static Behaviour,
    earlier: &[Expectation],
) -> Result<Vec<&'static Behaviour>> {
    let Some(written) = &expected.behaviours else {
        if earlier.iter().any(|e| e.behaviours.contains(&default)) {
            return Err(twice(format!("{path}.behaviours"), default));
        }
        return Ok(vec![default]);
    };
    if written.is_empty() {
        bail!(
            format!("{path}.behaviours"),
            "an empty list: expected at least one behaviour"
        );
    }
    let mut found = Vec::new();
    for (index, name) in written.iter().enumerate() {
        let at = format!("{path}.behaviours[{index}]");
        let behaviour = names::behaviour(&at, name)?;
        if found.contains(&behaviour) || earlier.iter().any(|e| e.behaviours.contains(&behaviour)) {
            return Err(twice(at, behaviour));
        }
        found.push(behaviour);
    }
    Ok(found)
}

fn twice(path: String, behaviour: &Behaviour) -> FieldError {
    FieldError::new(
        path,
        format!(
            "a second expectation for \"{}\": expected one per behaviour",
            behaviour.name
        ),
    )
}

fn check_findings(path: &str, expected: &ExpectationSpec, checks: &AllChecksConfig) -> Result<()> {
    for (index, check) in expected.findings.iter().enumerate() {
        let at = format!("{path}.findings[{index}]");
        let name = check.name();
        if expected.verdict == ExpectedVerdict::Clean {
            bail!(at, "\"{name}\" in a clean run: a clean run has no findings");
        }
        if expected.never.contains(check) {
            bail!(at, "\"{name}\" is in \"never\" as well");
        }
        if !checks.enabled(*check) {
            bail!(at, "\"{name}\" is turned off in \"checks\"");
        }
    }
    Ok(())
}

fn check_verdict(path: &str, verdict: ExpectedVerdict) -> Result<()> {
    let ExpectedVerdict::Share { least, most } = verdict else {
        return Ok(());
    };
    let at = |field: &str| format!("{path}.verdict.share.{field}");
    check::between(at("most_per_mille"), most, 0, 1000)?;
    check::between(at("least_per_mille"), least, 0, most.into())
}
