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

impl ScenarioUnknown {
    fn is_hook(&self) -> bool {
        self.script == Some(AnsweringScript::PreStop)
    }

    /// Returns whether `version` runs the script that, according to `init`, has the answer.
    fn is_answered_by(&self, version: &Behaviour) -> bool {
        let (Some(script), Some(binaries)) = (self.script, version.binaries()) else {
            return false;
        };
        let labels = binaries.script_labels();
        labels.iter().any(|label| script.runs_under(label))
    }
}

impl Plan {
    /// Describes the scenario's `unknowns` that the scripts of `version` do not answer. The flag
    /// is true if they are skipped hooks. Those are described alone, because they invalidate every
    /// finding of a run, while another unknown only keeps it from being clean.
    pub fn describe_unknowns(&self, version: &Behaviour) -> Option<(bool, String)> {
        let open = self.open_unknowns(version);
        if let Some(hooks) = quote_unknowns(open.filter(|unknown| unknown.is_hook())) {
            return Some((true, hooks));
        }

        let others = self.describe_unknowns_except_hooks(version)?;
        Some((false, others))
    }

    /// Like [`describe_unknowns`](Self::describe_unknowns), but ignores skipped hooks.
    pub fn describe_unknowns_except_hooks(&self, version: &Behaviour) -> Option<String> {
        let open = self.open_unknowns(version);
        quote_unknowns(open.filter(|unknown| !unknown.is_hook()))
    }

    fn open_unknowns(&self, version: &Behaviour) -> impl Iterator<Item = &ScenarioUnknown> {
        let unknowns = self.document.unknowns.iter();
        unknowns.filter(|unknown| !unknown.is_answered_by(version))
    }
}

/// Quotes the first few `unknowns`, and counts the others. Returns `None` if there are none.
fn quote_unknowns<'a>(unknowns: impl Iterator<Item = &'a ScenarioUnknown>) -> Option<String> {
    let texts: Vec<&str> = unknowns.map(|unknown| unknown.text.as_str()).collect();
    if texts.is_empty() {
        return None;
    }

    let (quoted, others) = texts.split_at(texts.len().min(QUOTED_UNKNOWNS));
    let mut text = quoted.join(" ");
    if !others.is_empty() {
        text += &format!(" The scenario's \"unknowns\" list {} more.", others.len());
    }
    Some(text)
}
