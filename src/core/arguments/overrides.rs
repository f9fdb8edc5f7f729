//! `--set`, which overrides settings of a scenario.

use clap::Args;
use rebound_sim::scenario::{Plan, ScenarioOverride};

use super::setting_hints;
use crate::exit::Failure;

/// The overrides of a command that runs scenarios.
#[derive(Args, Clone, Default)]
pub struct OverrideArguments {
    /// Override a setting, such as repl-timeout=10 or loss=2%;
    /// NAME:KEY=VALUE is for one node or client group
    // Clap would quote an invalid value, which may be a password, so `parse` reads them.
    #[arg(long = "set", value_name = "KEY=VALUE")]
    overrides: Vec<String>,
}

/// Checks that the model has the setting of each override that the command-line `option` gave.
///
/// # Errors
/// A message that names the first one that it lacks, followed by `advice` or else by the advice to
/// use `--server`.
pub fn check_modelled(
    option: &str,
    overrides: &[ScenarioOverride],
    advice: Option<&str>,
) -> Result<(), Failure> {
    let refusal = overrides.iter().find_map(|change| {
        let why = change.why_not_modelled()?;
        let advice = advice.unwrap_or("with --server PATH it is passed to real servers");
        setting_hints::for_override(option, change).or_else(|| Some(format!("{why}; {advice}")))
    });
    refusal.map_or(Ok(()), |why| {
        Err(Failure::usage(format!("{option}: {why}")))
    })
}

impl OverrideArguments {
    /// Returns whether `--set` was given.
    pub fn is_given(&self) -> bool {
        !self.overrides.is_empty()
    }

    /// Returns the value of the last `requirepass` for all nodes, if that turns it on.
    pub fn password(&self) -> Option<&str> {
        let mut parsed = self
            .overrides
            .iter()
            .filter_map(|text| Some((text.parse::<ScenarioOverride>().ok()?, text)));
        let (change, text) = parsed.rfind(|(change, _)| change.name() == "requirepass")?;
        let (_, password) = text.split_once('=')?;
        (change.value() == "yes").then_some(password)
    }

    /// Returns the overrides in order.
    ///
    /// # Errors
    /// If one is malformed.
    pub fn parse(&self) -> Result<Vec<ScenarioOverride>, Failure> {
        let parsed: Result<_, String> = self.overrides.iter().map(|text| text.parse()).collect();
        parsed.map_err(|why| Failure::usage(format!("--set: {why}")))
    }

    /// Like [`parse`](Self::parse), but also refuses a setting that the model lacks.
    pub fn parse_modelled(&self) -> Result<Vec<ScenarioOverride>, Failure> {
        let overrides = self.parse()?;
        check_modelled("--set", &overrides, None).map(|()| overrides)
    }

    /// Returns `plan` with the overrides.
    ///
    /// # Errors
    /// If one is malformed or makes the scenario invalid.
    pub fn apply(&self, plan: &Plan) -> Result<Plan, Failure> {
        let overrides = self.parse()?;
        plan.with_overrides(&overrides).map_err(|error| {
            // An unknown key is taken for a setting of real servers, so the error would blame its target.
            match overrides
                .iter()
                .find_map(|change| setting_hints::for_override("--set", change))
            {
                Some(hint) => Failure::usage(format!("--set: {hint}")),
                None => Failure::usage(error),
            }
        })
    }
}
