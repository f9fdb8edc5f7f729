//! The difference between the settings with which a server runs, and those with which it restarts.
//!
//! A node that a drill restarts has the values of its files in the scenario, and gets its running
//! values through `CONFIG SET` at time zero. As on a real server, only `CONFIG REWRITE` saves them.

use itertools::Itertools;
use rebound_engine::Duration;
use rebound_sim::scenario::steps::{ActionSpec, StepSpec};
use rebound_sim::scenario::{DEFAULT_SAVE_POINTS, Plan};
use rebound_sim::valkey::{Config, ConfigSetting, Parameter};
use rebound_trial::fitness::{KnownSetting, SuccessorValues};

use super::DrillServers;
use super::differences::{SettingDifference, compare};
use crate::concern::ImportWarning;
use crate::defect::DefectKind;
use crate::deployment::ImportedDeployment;
use crate::deployment::settings::ImportedSettings;
use crate::deployment::topology::ImportedNode;
use crate::notes::{ImportNotes, UnknownScope};
use crate::options::{FailoverKind, ImportOptions};
use crate::variation::{RangeEnd, Variation};

/// The two values of a modelled setting that a restart changes.
#[derive(Debug)]
pub(super) struct UnsavedValue {
    running: ConfigSetting,
    pub saved: ConfigSetting,
}

/// Returns the value of `parameter` on `server`, unless `CONFIG SET` of the model cannot give it, or
/// it is a default that depends on the version.
fn value_on(server: &ImportedSettings, parameter: Parameter) -> Option<ConfigSetting> {
    let text = match server.value(parameter.name()) {
        Some(text) => text,
        None if parameter == Parameter::Save => DEFAULT_SAVE_POINTS.to_owned(),
        None => {
            let line = parameter.directives(&Config::default()).pop()?;
            line.split_once(' ')?.1.to_owned()
        }
    };
    ConfigSetting::read(parameter, &text).ok()
}

impl ImportedNode {
    /// Returns the changes at its restart that a scenario can have, and that `--set` leaves.
    pub(super) fn unsaved_values(&self, options: &ImportOptions) -> Vec<UnsavedValue> {
        let settings = &self.settings;
        let unsaved = |&parameter: &Parameter| {
            let name = parameter.name();
            if !settings.network.is_from_reply(name) || options.overrides_key(name) {
                return None;
            }

            let running = value_on(settings, parameter)?;
            let saved = value_on(settings.next_start()?, parameter)?;
            (running != saved).then_some(UnsavedValue { running, saved })
        };
        Parameter::ALL.iter().filter_map(unsaved).collect()
    }

    /// Returns the evidence and the fix, if its restart changes `setting` for the worse. A restarted
    /// server is its own successor.
    fn describe_unsaved(&self, setting: &KnownSetting) -> Option<String> {
        if !self.settings.network.is_from_reply(setting.name) {
            return None;
        }
        let start = self.settings.next_start()?;
        let saved = (&*start.place.file, start);
        let running = ("the running server", &self.settings);

        // With a new AOF, a server ignores its snapshot (`loadDataFromDisk`, 8.0.1, server.c:6463).
        let name = &self.name;
        match compare(setting, saved, running) {
            Some(SettingDifference::Unfit(evidence)) => Some(format!(
                "{evidence}. A restart of {name} loses the running value, so save it in that file."
            )),
            None if setting.name == "appendonly" && setting.is_unfit(&self.settings, start) => {
                Some(format!(
                    "{} has `appendonly yes`, but {name} runs without an AOF, and so restarts empty. \
                 Turn on the AOF with CONFIG SET first.",
                    start.place.file
                ))
            }
            Some(SettingDifference::Unknown) | None => None,
        }
    }

    /// Returns whether the drill can only assume that it restarts as it runs.
    pub(super) fn has_assumed_start(&self, options: &ImportOptions) -> bool {
        let is_stated = options.overrides_key("appendonly") || options.overrides_key("persistence");
        self.settings.next_start().is_none() && !is_stated
    }
}

impl DrillServers {
    fn restarted_nodes(&self, drill: FailoverKind) -> impl Iterator<Item = &ImportedNode> {
        let nodes = self.nodes.iter().zip(self.restarted(drill));
        nodes.filter_map(|(node, is_restarted)| is_restarted.then_some(node))
    }

    /// Notes a defect for each setting that a restart changes for the worse.
    pub(crate) fn check_unsaved_settings(&self, options: &ImportOptions, notes: &mut ImportNotes) {
        let can_be_primary =
            |node: &&ImportedNode| node.replica_of.is_none() || self.is_promotable(node);
        let nodes = self.nodes.iter().filter(can_be_primary);
        let nodes = nodes.filter(|node| !node.settings.is_assumed).collect_vec();

        for setting in KnownSetting::harmful(self.promotion_mode()) {
            let name = setting.name;
            if options.overrides_key(name) {
                continue;
            }
            let first = nodes
                .iter()
                .find_map(|node| Some((node, node.describe_unsaved(setting)?)));
            let Some((node, text)) = first else {
                continue;
            };

            let simulated = node.unsaved_values(options);
            if !simulated
                .iter()
                .any(|value| value.saved.parameter.name() == name)
            {
                let text = format!(
                    "The drills restart {} with its running `{name}`. Give its file the same value.",
                    node.name
                );
                notes.unknown_within(UnknownScope::Restart, text);
            }
            let warning = ImportWarning::of_defect(DefectKind::UnsavedSetting, text);
            notes.add_warning(warning.of_setting(name));
        }
    }

    /// Returns `plan` with the saved values of the nodes that `drill` restarts, and the steps that
    /// give them their running values.
    pub(crate) fn with_next_start(
        &self,
        plan: &Plan,
        drill: FailoverKind,
        options: &ImportOptions,
    ) -> Result<(Plan, Vec<StepSpec>), String> {
        // Start scripts choose the settings themselves.
        if options.has_scripts {
            return Ok((plan.clone(), Vec::new()));
        }

        let mut overrides = Vec::new();
        let mut steps = Vec::new();
        for node in self.restarted_nodes(drill) {
            for UnsavedValue { running, saved } in node.unsaved_values(options) {
                let name = saved.parameter.name();
                overrides.push(format!("{}:{name}={}", node.name, saved.text()).parse()?);
                steps.push(StepSpec {
                    at: Some(Duration::ZERO),
                    action: Some(ActionSpec::Command {
                        node: node.name.clone(),
                        run: vec![format!("CONFIG SET {name} '{}'", running.text())],
                    }),
                    ..StepSpec::default()
                });
            }
        }

        let plan = plan.with_overrides(&overrides);
        Ok((plan.map_err(|error| error.to_string())?, steps))
    }

    /// States what the drill assumes of the nodes whose next start no input shows.
    pub(crate) fn assume_next_start(
        &self,
        deployment: &ImportedDeployment,
        drill: FailoverKind,
        options: &ImportOptions,
        notes: &mut ImportNotes,
    ) {
        // An unknown already reports the settings that are a guess.
        let nodes = self
            .restarted_nodes(drill)
            .filter(|node| node.has_assumed_start(options) && !node.settings.is_uncertain())
            .collect_vec();
        if nodes.is_empty() || deployment.platform.is_some() {
            return;
        }

        if deployment.missing_source("appendonly").is_none() {
            notes.assume(
                "A server without a file among the inputs restarts with its running settings and \
                 its data. Pass its valkey.conf or manifest, or --set persistence=last-sync.",
            );
        }

        // A start without data stands for an unsaved AOF, a new AOF and a missing volume.
        let overrides = if nodes.len() == self.nodes.len() {
            "persistence=none".to_owned()
        } else {
            let names = nodes.iter().map(|node| &node.name);
            names
                .map(|name| format!("{name}:persistence=none"))
                .join(" ")
        };
        notes.range_ends.push(RangeEnd {
            variation: Variation::Set(overrides),
            condition: "start empty",
            assumed: "keep their settings and files",
            option: "valkey.conf or --set persistence",
        });
    }
}
