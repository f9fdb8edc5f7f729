//! The settings and commands that a setup draws from the builds under audit.

mod arguments;
mod commands;
mod edge_cases;
mod sequences;
mod settings;
#[cfg(test)]
mod tests;
mod waiters;

use std::collections::BTreeMap;

use rebound_sim::real::catalog::{BuildCatalog, DocumentedCommand, ProbedSetting};
use serde_json::{Value, json};

use super::ValkeyRelease;
use super::script::SetupScript;
use crate::draw::Draw;
pub use sequences::LearnedSequence;

/// One setup in this many has the inputs that the baseline lacks, if there are any.
const NEW_INPUTS_ONCE_IN: u64 = 4;

/// A setting or a command that a setup can draw.
#[derive(Clone, Debug)]
struct DrawableInput<T> {
    name: String,
    definition: T,
    /// True if the baseline lacks it, or lacks these values or arguments.
    is_new: bool,
}

/// The inputs of an audit. The default has none.
#[derive(Clone, Debug, Default)]
pub struct BuildInputs {
    settings: Vec<DrawableInput<ProbedSetting>>,
    node_commands: Vec<DrawableInput<DocumentedCommand>>,
    sentinel_commands: Vec<DrawableInput<DocumentedCommand>>,
    /// The commands of the user's tests, in the order of those tests.
    pub sequences: Vec<LearnedSequence>,
}

impl BuildInputs {
    /// Combines the catalogs of the audited build and its baseline, which may be the same.
    pub fn new(audited: &BuildCatalog, baseline: &BuildCatalog) -> BuildInputs {
        BuildInputs {
            sequences: Vec::new(),
            settings: drawable_settings(&audited.settings, &baseline.settings),
            node_commands: drawable_commands(&audited.node_commands, &baseline.node_commands),
            sentinel_commands: drawable_commands(
                &audited.sentinel_commands,
                &baseline.sentinel_commands,
            ),
        }
    }

    /// Returns the names of the settings and commands that the baseline lacks, which are drawn more
    /// often than others.
    pub fn preferred_names(&self) -> Vec<String> {
        let settings = self
            .settings
            .iter()
            .map(|input| (&input.name, input.is_new));
        let commands = self.node_commands.iter().chain(&self.sentinel_commands);
        let mut names = Vec::new();
        for (name, is_new) in settings.chain(commands.map(|input| (&input.name, input.is_new))) {
            if is_new && !names.contains(name) {
                names.push(name.clone());
            }
        }
        names
    }

    /// Returns a scenario with the commands that most setups repeat in the same state.
    pub fn hang_probe(&self, release: ValkeyRelease) -> Value {
        let mut scenario = json!({"name": "probe", "nodes": [{"name": "a"}], "timeline": [], "phases": {"load_until": "3s"}});
        let draw = &mut Draw::of(0, "probe");
        let script = &mut SetupScript::new(&mut scenario, release, 3_000, draw);
        commands::add_single_reads_of_expired_data(script, &available(&self.node_commands, false));
        scenario
    }

    /// Keeps a command of the nodes from being drawn.
    pub fn remove_command(&mut self, name: &str) {
        self.node_commands.retain(|command| command.name != name);
    }

    /// Adds settings and commands to the setup with this `number`.
    pub(super) fn add_to(&self, script: &mut SetupScript<'_>, number: u64) {
        let with_new = Draw::of(number, "new inputs").once_in(NEW_INPUTS_ONCE_IN);
        for setting in available(&self.settings, with_new) {
            // With a stream for each name, a further setting leaves the others unchanged.
            *script.draw = Draw::of(number, &setting.name);
            settings::maybe_add(script, setting, number);
        }
        *script.draw = Draw::of(number, "commands");
        commands::add_steps(
            script,
            &available(&self.node_commands, with_new),
            &available(&self.sentinel_commands, with_new),
        );
        *script.draw = Draw::of(number, "sequences");
        sequences::add_steps(script, self);
    }
}

fn available<T>(inputs: &[DrawableInput<T>], with_new: bool) -> Vec<&DrawableInput<T>> {
    inputs
        .iter()
        .filter(|input| with_new || !input.is_new)
        .collect()
}

/// Returns up to two inputs for each setting of the audited build: the values that the baseline
/// accepts too, and the new ones.
fn drawable_settings(
    audited: &BTreeMap<String, ProbedSetting>,
    baseline: &BTreeMap<String, ProbedSetting>,
) -> Vec<DrawableInput<ProbedSetting>> {
    let mut inputs = Vec::new();
    for (name, setting) in audited {
        let old = baseline.get(name);
        let (common, new): (Vec<_>, Vec<_>) = setting.values.iter().cloned().partition(|value| {
            old.is_some_and(|old| old.default == *value || old.values.contains(value))
        });

        for (values, is_new) in [(common, false), (new, true)] {
            let is_mutable =
                setting.is_mutable && (is_new || old.is_some_and(|old| old.is_mutable));
            // The baseline would not start with a new value in its configuration file.
            if !values.is_empty() && (is_mutable || !is_new) {
                inputs.push(DrawableInput {
                    name: name.clone(),
                    definition: ProbedSetting {
                        default: setting.default.clone(),
                        values,
                        is_mutable,
                    },
                    is_new,
                });
            }
        }
    }
    inputs
}

fn drawable_commands(
    audited: &BTreeMap<String, DocumentedCommand>,
    baseline: &BTreeMap<String, DocumentedCommand>,
) -> Vec<DrawableInput<DocumentedCommand>> {
    let mut inputs = Vec::new();
    for (name, command) in audited
        .iter()
        .filter(|(name, _)| commands::can_be_sent(name))
    {
        let input = |definition: &DocumentedCommand, is_new| DrawableInput {
            name: name.clone(),
            definition: definition.clone(),
            is_new,
        };
        let old = baseline.get(name);
        inputs.extend(old.map(|old| input(old, false)));
        if old.is_none_or(|old| old.arguments != command.arguments) {
            inputs.push(input(command, true));
        }
    }
    inputs
}
