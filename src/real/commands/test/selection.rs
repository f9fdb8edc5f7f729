//! The option `--failover`.

use clap::builder::TypedValueParser;
use itertools::Itertools;
use rebound_cli::arguments::one_of;
use rebound_cli::exit::Failure;
use rebound_real_jobs::program_test::TestDeployment;
use rebound_trial::catalogue::TrialCommand::Test;
use rebound_trial::catalogue::{FailoverKind, FailoverSelection};

pub fn parser() -> impl TypedValueParser<Value = FailoverSelection> {
    one_of(FailoverSelection::all_of(Test), |value| value.name().into())
}

/// Returns the selected failovers, by default all that fit, in the order of the catalogue.
///
/// # Errors
/// If the deployment cannot have a failover that was named, or its servers cannot have any of them.
pub fn resolve(
    selections: &[FailoverSelection],
    deployment: &TestDeployment,
) -> Result<Vec<FailoverKind>, Failure> {
    // The report lists a failover that the servers are too old for as skipped.
    let mut fitting = FailoverKind::all_of(Test)
        .filter(|kind| *kind != FailoverKind::NoFault)
        .filter(|kind| deployment.script(*kind).is_ok() || deployment.lacks_feature_for(*kind))
        .collect_vec();

    for selection in selections {
        if let FailoverSelection::One(named) = selection
            && *named != FailoverKind::NoFault
            && !fitting.contains(named)
        {
            return Err(Failure::usage(format!(
                "--failover: this {} deployment cannot have {}: expected {}",
                deployment.label(),
                named.name(),
                fitting.iter().map(|kind| kind.name()).join(", ")
            )));
        }
    }

    if !selections.is_empty() && !selections.contains(&FailoverSelection::All) {
        fitting.retain(|kind| selections.contains(&FailoverSelection::One(*kind)));
    }

    // A test without any run would pass.
    if let [only] = fitting[..]
        && let Err(need) = deployment.script(only)
    {
        return Err(Failure::usage(format!(
            "--failover: {} {need}",
            only.name()
        )));
    }

    // Every test has a run without a fault.
    fitting.insert(0, FailoverKind::NoFault);
    Ok(fitting)
}

/// Returns those of the selected `failovers` that the user has not named.
pub fn unnamed(selections: &[FailoverSelection], failovers: &[FailoverKind]) -> Vec<FailoverKind> {
    let is_unnamed = |kind: &FailoverKind| !selections.contains(&FailoverSelection::One(*kind));
    failovers.iter().copied().filter(is_unnamed).collect()
}
