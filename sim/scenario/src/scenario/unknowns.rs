//! The parts of a deployment that a scenario lacks, and that keep its runs from being clean.

use rebound_server::valkey::Behaviour;
use schemars::JsonSchema;
use serde::Deserialize;

use super::Plan;

/// The most unknowns that a finding quotes.
const QUOTED_UNKNOWNS: usize = 2;

/// Something that can affect a server or a Sentinel, and that the scenario does not describe.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ScenarioUnknown {
    /// Its place, and the way to supply the answer.
    pub text: String,
    /// The kind of script that has the answer. The entry does not apply to a run with that script.
    script: Option<AnsweringScript>,
}

/// A script of the deployment.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum AnsweringScript {
    /// A container's command, which `--scripts` runs.
    Start,
    /// A hook that `--scripts` or `--pre-stop-script` runs. A run without it is not judged.
    PreStop,
}

impl AnsweringScript {
    /// Returns whether the script runs under a label of the form `OPTION@HASH`.
    fn runs_under(self, label: &str) -> bool {
        label.starts_with("scripts@")
            || self == AnsweringScript::PreStop && label.starts_with("pre-stop-script@")
    }
}

impl Plan {
    /// Describes the scenario's `unknowns` that the scripts of `behaviour` do not answer. The flag
    /// is true if they are skipped hooks.
    #[doc(hidden)]
    pub fn describe_unknowns(&self, behaviour: &Behaviour) -> Option<(bool, String)> {
        // `init` notes which of the deployment's scripts would answer an unknown. A run that
        // executes that script no longer lacks the part.
        let is_answered = |unknown: &ScenarioUnknown| {
            let labels = behaviour
                .binaries()
                .map(|binaries| binaries.script_labels());
            let mut labels = labels.iter().flatten();
            unknown
                .script
                .is_some_and(|script| labels.any(|label| script.runs_under(label)))
        };
        let unknowns = self.extensions().unknowns.iter();
        let (hooks, others): (Vec<_>, Vec<_>) = unknowns
            .filter(|unknown| !is_answered(unknown))
            .partition(|unknown| unknown.script == Some(AnsweringScript::PreStop));

        // Skipped hooks are reported alone, if there are any.
        let skips_hook = !hooks.is_empty();
        let open = if skips_hook { hooks } else { others };
        if open.is_empty() {
            return None;
        }

        let quoted = open.iter().take(QUOTED_UNKNOWNS);
        let mut text = quoted
            .map(|unknown| &*unknown.text)
            .collect::<Vec<_>>()
            .join(" ");
        if open.len() > QUOTED_UNKNOWNS {
            text += &format!(
                " The scenario's \"unknowns\" list {} more.",
                open.len() - QUOTED_UNKNOWNS
            );
        }
        Some((skips_hook, text))
    }
}
