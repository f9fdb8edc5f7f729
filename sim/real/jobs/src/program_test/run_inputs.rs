//! The trace hash and the inputs of a saved run, with which a replay shows that it is the same run, or
//! names what differs.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::Arc;

use rebound_sim::results::MODEL;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::programs::{ALL_VARIABLES, ProgramReport};
use rebound_sim::text::{mask_secrets, shell_word};
use rebound_sim::valkey::{Architecture, Behaviour};
use rebound_stored::migrations::scenario::hashed_text;
use rebound_trial::observation::TrialRun;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::TestOptions;
use super::opened_files::{hash_file, input_name};

/// The trace of a run whose scenario may be saved. Reports and checkpoints store only its hash.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SavedTrace {
    pub hash: String,
    #[serde(skip)]
    pub inputs: Option<Arc<RunInputs>>,
}

impl SavedTrace {
    pub(super) fn of(run: &TrialRun, options: &TestOptions) -> SavedTrace {
        let inputs = RunInputs::of(&run.plan, options.deployment.version, options.seed);
        SavedTrace {
            hash: run.report.trace_hash.clone(),
            inputs: Some(Arc::new(inputs)),
        }
    }

    /// Returns the first eight digits of a trace hash.
    pub fn shorten(hash: &str) -> &str {
        hash.get(..8).unwrap_or(hash)
    }

    /// Returns the option with which a printed command names this run, after a space.
    pub fn option(&self) -> String {
        self.option_on(Architecture::CURRENT)
    }

    /// Like [`option`](Self::option), for a run that another machine may have executed.
    pub(super) fn option_on(&self, architecture: Architecture) -> String {
        let hash = architecture.tag(Self::shorten(&self.hash));
        format!(" --trace-hash {}", shell_word(&hash))
    }
}

/// The inputs on which a program's run depends, as far as Rebound can see them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RunInputs {
    model: String,
    #[serde(skip_serializing_if = "Architecture::is_default")]
    pub architecture: Architecture,
    servers: String,
    seed: String,
    scenario_hash: String,
    /// The program's command, with placeholders for its secrets.
    pub command: String,
    address_map: String,
    /// A checksum of each value, except for secrets. Other values can be passwords too, so it has only
    /// eight bits, which cannot confirm a guess.
    variables: BTreeMap<String, Option<u8>>,
    /// The hash of each file that the program has read, once [`Self::complete`] has added it.
    files: BTreeMap<String, Option<String>>,
    /// The program's working directory, to which the names of its files are relative.
    #[serde(skip)]
    folder: PathBuf,
    /// True with `--env '*'`.
    #[serde(skip)]
    pub inherits_all: bool,
}

/// A difference between a replay and its saved run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InputDifference {
    Setting {
        name: &'static str,
        saved: String,
        found: String,
    },
    Scenario,
    NewVariables(Vec<String>),
    MissingVariables(Vec<String>),
    ChangedVariables(Vec<String>),
    NewFiles(Vec<String>),
    MissingFiles(Vec<String>),
    ChangedFiles(Vec<String>),
    /// Files with the same contents, by their saved names.
    MovedFiles(Vec<String>),
}

impl RunInputs {
    /// Takes the inputs from the plan of a recorded run. They are not [complete](Self::complete) yet.
    pub fn of(plan: &Plan, version: &Behaviour, seed: u64) -> RunInputs {
        let program = plan
            .program_reports()
            .into_iter()
            .next()
            .unwrap_or_default();
        let folder = match program.plain_variables.get("PWD") {
            Some(chosen) => PathBuf::from(chosen),
            None => std::env::current_dir().unwrap_or_default(),
        };

        let executions = program.executions.iter();
        let paths = executions.flat_map(|execution| &execution.dependencies.files);
        let names = paths.filter_map(|path| input_name(path, &folder));
        let files = names.map(|name| (name, None)).collect();

        RunInputs {
            model: MODEL.to_owned(),
            architecture: Architecture::CURRENT,
            servers: version.name.to_owned(),
            seed: seed.to_string(),
            scenario_hash: format!("{:016x}", xxh3_64(hashed_text(&plan.written).as_bytes())),
            address_map: program.address_map.join(" "),
            variables: named_variables(&program),
            inherits_all: program.variables.iter().any(|name| name == ALL_VARIABLES),
            command: program.command,
            files,
            folder,
        }
    }

    /// Adds the variables that the program inherits, and the hashes of its files. Most runs are never
    /// saved, so [`Self::of`] leaves that out.
    pub fn complete(&self, inherited: BTreeMap<OsString, OsString>) -> RunInputs {
        let mut variables = BTreeMap::new();
        for (name, value) in inherited {
            variables.insert(
                name.display().to_string(),
                Some(checksum(value.as_encoded_bytes())),
            );
        }
        variables.extend(self.variables.clone());

        let hash_of = |name: &String| {
            let hash = hash_file(&self.folder.join(name).to_string_lossy());
            (
                mask_secrets(name).into_owned(),
                hash.map(|hash| format!("{hash:016x}")),
            )
        };
        RunInputs {
            variables,
            files: self.files.keys().map(hash_of).collect(),
            ..self.clone()
        }
    }

    /// Returns a short name for its command, which tells the runs of one scenario apart.
    pub fn command_key(&self) -> String {
        format!("{:08x}", xxh3_64(self.command.as_bytes()) as u32)
    }

    /// Returns the names of the variables whose values cannot be compared.
    pub fn secrets(&self) -> Vec<String> {
        let secrets = self
            .variables
            .iter()
            .filter(|(_, checksum)| checksum.is_none());
        secrets.map(|(name, _)| name.clone()).collect()
    }

    /// Compares the inputs of a replay with those of its saved run. Both must be complete.
    pub fn differences_from(&self, saved: &RunInputs) -> Vec<InputDifference> {
        use InputDifference::*;

        let mut differences = Vec::new();
        for (name, saved, found) in [
            ("model version", &saved.model, &self.model),
            ("servers", &saved.servers, &self.servers),
            ("seed", &saved.seed, &self.seed),
            ("program's arguments", &saved.command, &self.command),
            ("--map", &saved.address_map, &self.address_map),
        ] {
            if saved != found {
                differences.push(Setting {
                    name,
                    saved: saved.clone(),
                    found: found.clone(),
                });
            }
        }
        if saved.scenario_hash != self.scenario_hash {
            differences.push(Scenario);
        }

        // A file whose contents the other run has under another name was only moved.
        let (moved, missing) = split_by_contents(&saved.files, &self.files);
        let (_, new) = split_by_contents(&self.files, &saved.files);

        let mut add = |kind: fn(Vec<String>) -> InputDifference, names: Vec<String>| {
            if !names.is_empty() {
                differences.push(kind(names));
            }
        };
        add(
            NewVariables,
            names_only_in(&self.variables, &saved.variables),
        );
        add(
            MissingVariables,
            names_only_in(&saved.variables, &self.variables),
        );
        add(
            ChangedVariables,
            changed_names(&saved.variables, &self.variables),
        );
        add(ChangedFiles, changed_names(&saved.files, &self.files));
        add(NewFiles, new);
        add(MissingFiles, missing);
        add(MovedFiles, moved);
        differences
    }
}

fn checksum(value: &[u8]) -> u8 {
    xxh3_64(value) as u8
}

/// Returns the variables of `--plain-env` and `--env`.
fn named_variables(program: &ProgramReport) -> BTreeMap<String, Option<u8>> {
    let mut variables = BTreeMap::new();
    for (name, value) in &program.plain_variables {
        variables.insert(name.clone(), Some(checksum(value.as_bytes())));
    }
    for name in program
        .variables
        .iter()
        .filter(|name| *name != ALL_VARIABLES)
    {
        variables.insert(name.clone(), None);
    }
    variables
}

fn names_only_in<T>(own: &BTreeMap<String, T>, other: &BTreeMap<String, T>) -> Vec<String> {
    let names = own.keys().filter(|name| !other.contains_key(*name));
    names.cloned().collect()
}

fn changed_names<T: Eq>(own: &BTreeMap<String, T>, other: &BTreeMap<String, T>) -> Vec<String> {
    let has_changed = |name: &&String| other.get(*name).is_some_and(|value| *value != own[*name]);
    own.keys().filter(has_changed).cloned().collect()
}

/// Returns the names that `other` lacks: first those whose contents it has, and then the rest.
fn split_by_contents(
    own: &BTreeMap<String, Option<String>>,
    other: &BTreeMap<String, Option<String>>,
) -> (Vec<String>, Vec<String>) {
    let contents: BTreeSet<&String> = other.values().flatten().collect();
    let is_moved = |name: &String| {
        own[name]
            .as_ref()
            .is_some_and(|hash| contents.contains(hash))
    };
    names_only_in(own, other).into_iter().partition(is_moved)
}
