//! Validation of the expected results that a scenario declares.

use super::{FieldError, Result, check, names};
use crate::scenario::check_config::ChecksConfig;
use crate::scenario::format::ExpectationSpec;
use crate::scenario::plan::{Expectation, ExpectedVerdict};
use crate::scenario::quoted;
use crate::scenario::server_expectation::{ReleaseRange, ServerExpectation};
use rebound_server::valkey::Behaviour;

/// Resolves the entries of `expect`. One that names neither versions nor servers applies to the
/// version `default`.
pub(crate) fn resolve_expectations(
    written: &[ExpectationSpec],
    default: &'static Behaviour,
    checks: &ChecksConfig,
) -> Result<Vec<Expectation>> {
    let mut expectations: Vec<Expectation> = Vec::new();
    for (index, expected) in written.iter().enumerate() {
        let path = format!("expect[{index}]");
        let versions = resolve_versions(&path, expected, default, &expectations)?;
        check_findings(&path, expected, checks)?;

        if let (Some(max), Some(least)) = (expected.max_chain, expected.min_max_chain)
            && least > max
        {
            bail!(
                format!("{path}.min_max_chain"),
                "{least} exceeds max_chain ({max}): no sweep can satisfy both"
            );
        }

        let verdict = verdict(&path, expected)?;
        check_verdict(&path, verdict)?;
        expectations.push(Expectation {
            versions,
            verdict,
            findings: expected.findings.clone(),
            never: expected.never.clone(),
            max_chain: expected.max_chain,
            min_max_chain: expected.min_max_chain,
        });
    }
    Ok(expectations)
}

/// Returns the entries that name real servers.
pub(crate) fn server_expectations(written: &[ExpectationSpec]) -> Result<Vec<ServerExpectation>> {
    let mut expectations = Vec::new();
    for (index, expected) in written.iter().enumerate() {
        let path = format!("expect[{index}]");
        let Some(servers) = &expected.servers else {
            if expected.reason.is_some() || expected.skip {
                bail!(
                    path,
                    "\"reason\" and \"skip\" are about real servers: add \"servers\""
                );
            }
            continue;
        };

        if expected.versions.is_some() {
            bail!(
                path,
                "both \"versions\" and \"servers\": write an entry for each"
            );
        }
        let Some(reason) = expected
            .reason
            .clone()
            .filter(|reason| !reason.trim().is_empty())
        else {
            bail!(
                path,
                "no \"reason\": say why these servers have an expectation of their own"
            );
        };
        if servers.is_empty() {
            bail!(
                format!("{path}.servers"),
                "an empty list: expected at least one server"
            );
        }

        let parse_range = |(number, text): (usize, &String)| {
            ReleaseRange::parse(text).ok_or_else(|| {
                let problem = format!(
                    "found {}, expected \"valkey\" or \"redis\", a version such as \"redis-7.0\", \
                     or an ascending range such as \"valkey-9.0 to 9.1.2\"",
                    quoted(text)
                );
                FieldError::new(format!("{path}.servers[{number}]"), problem)
            })
        };
        expectations.push(ServerExpectation {
            index,
            reason,
            skip: expected.skip,
            releases: servers
                .iter()
                .enumerate()
                .map(parse_range)
                .collect::<Result<_>>()?,
        });
    }
    Ok(expectations)
}

fn verdict(path: &str, expected: &ExpectationSpec) -> Result<ExpectedVerdict> {
    let has_conditions = !expected.findings.is_empty()
        || !expected.never.is_empty()
        || expected.max_chain.or(expected.min_max_chain).is_some();
    match (expected.verdict, expected.skip) {
        (Some(verdict), false) => Ok(verdict),
        (None, false) => bail!(
            path,
            "no \"verdict\": expected \"clean\", \"flagged\" or a share"
        ),
        // The entry keeps its place in the list, and no run is judged by it.
        (None, true) if !has_conditions => Ok(ExpectedVerdict::Share {
            least: 0,
            most: 1000,
        }),
        (_, true) => bail!(
            path,
            "\"skip\" leaves no run to judge: keep only \"servers\" and \"reason\" with it"
        ),
    }
}

/// Returns the versions that an entry applies to: none if it names real servers. A version may
/// have only one entry, so it must not occur in an `earlier` one.
fn resolve_versions(
    path: &str,
    expected: &ExpectationSpec,
    default: &'static Behaviour,
    earlier: &[Expectation],
) -> Result<Vec<&'static Behaviour>> {
    if expected.servers.is_some() {
        return Ok(Vec::new());
    }

    let has_entry = |version: &'static Behaviour| {
        earlier
            .iter()
            .any(|entry| entry.versions.contains(&version))
    };
    let Some(written) = &expected.versions else {
        if has_entry(default) {
            return Err(duplicate_error(format!("{path}.versions"), default));
        }
        return Ok(vec![default]);
    };
    if written.is_empty() {
        bail!(
            format!("{path}.versions"),
            "an empty list: expected at least one version"
        );
    }

    let mut versions = Vec::new();
    for (index, name) in written.iter().enumerate() {
        let at = format!("{path}.versions[{index}]");
        let version = names::version(&at, name)?;
        if versions.contains(&version) || has_entry(version) {
            return Err(duplicate_error(at, version));
        }
        versions.push(version);
    }
    Ok(versions)
}

fn duplicate_error(path: String, version: &Behaviour) -> FieldError {
    let name = version.name;
    let message = format!("a second expectation for \"{name}\": expected one per version");
    FieldError::new(path, message)
}

fn check_findings(path: &str, expected: &ExpectationSpec, checks: &ChecksConfig) -> Result<()> {
    for (index, check) in expected.findings.iter().enumerate() {
        let at = format!("{path}.findings[{index}]");
        let name = check.name();
        if expected.verdict == Some(ExpectedVerdict::Clean) {
            bail!(at, "\"{name}\" in a clean run: a clean run has no findings");
        }
        if expected.never.contains(check) {
            bail!(at, "\"{name}\" is in \"never\" as well");
        }
        if !checks.is_enabled(*check) {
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
