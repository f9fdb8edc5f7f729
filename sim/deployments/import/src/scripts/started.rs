//! Replaces the guessed settings of containers with those that their scripts have really given them.

use std::collections::BTreeMap;

use super::addresses;
use crate::deployment::passwords;
use crate::directive;
use crate::drill::ImportedDrill;
use crate::files::InitInputs;
use crate::process::{SecondStart, VolumeLifetime};

/// The lines of configuration of each container that has started, by the names of its pod and itself.
#[derive(Default)]
pub struct StartedContainers(BTreeMap<(String, String), String>);

impl StartedContainers {
    /// Takes the `lines` of each process in a run of `drill`, by its name there.
    pub fn new(drill: &ImportedDrill, lines: &BTreeMap<String, Vec<String>>) -> StartedContainers {
        let mut texts = BTreeMap::new();
        for (name, facts) in &drill.containers {
            if let Some(lines) = lines.get(name) {
                texts.insert(
                    (facts.host.clone(), facts.container.clone()),
                    lines.join("\n"),
                );
            }
        }
        addresses::translate_back(drill, texts.values_mut());
        StartedContainers(texts)
    }

    /// Gives the processes of `inputs` these settings.
    pub fn apply(&self, inputs: &mut InitInputs) {
        if !self.0.is_empty() {
            inputs.replaced_passwords = passwords::collect(&inputs.processes);
        }

        for process in &mut inputs.processes {
            let Some(facts) = &mut process.container else {
                continue;
            };
            let Some(text) = self.0.get(&(facts.host.clone(), facts.container.clone())) else {
                continue;
            };

            // The server has accepted these lines, so an error here is one without a value, like `--save`.
            process.directives = directive::parse(&facts.place.with_lines(text), &mut Vec::new());
            process.next_start = (!process.is_sentinel).then(|| process.directives.clone());

            // The place of its data was a guess too. The runs show whether it is kept.
            if facts.is_uncertain && !facts.lacks_any_volume {
                facts.storage = VolumeLifetime::Persistent;
            }
            if facts.is_uncertain {
                facts.is_uncertain = false;
                facts.second_start = SecondStart::Unknown;
            }
        }
    }
}
