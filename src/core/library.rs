//! The built-in scenario library: the files of `scenarios/`, embedded at build time.

use rebound_sim::scenario::programs::NO_SCENARIO;
use rebound_sim::scenario::{Plan, ScenarioError, parse};

/// Name and JSON text of each scenario, sorted by name.
const SCENARIOS: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/scenarios.rs"));

/// A plan needs a node, but the program cannot reach this one.
const PROGRAM_ONLY: BuiltInScenario = BuiltInScenario {
    name: NO_SCENARIO,
    json: r#"{
        "name": "no-scenario",
        "version": "9.1",
        "config": {"hz": 1},
        "nodes": [{"name": "unused"}],
        "clients": [{"name": "program"}],
        "phases": {"faults_until": "0s", "load_until": "1ms", "settle_within": "59m"}
    }"#,
};

/// A scenario of the built-in library.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct BuiltInScenario {
    /// The name by which commands accept it.
    pub name: &'static str,
    /// The contents of its file, byte for byte, so both have the same scenario hash.
    pub json: &'static str,
}

impl BuiltInScenario {
    /// Returns every built-in scenario, sorted by name.
    pub fn all() -> impl Iterator<Item = BuiltInScenario> {
        SCENARIOS
            .iter()
            .map(|&(name, json)| BuiltInScenario { name, json })
    }

    /// Returns the names of all built-in scenarios, sorted.
    pub fn names() -> Vec<&'static str> {
        BuiltInScenario::all()
            .map(|scenario| scenario.name)
            .collect()
    }

    /// Returns the name and text of every scenario that [`find`](Self::find) knows.
    pub fn texts() -> Vec<(&'static str, &'static str)> {
        [SCENARIOS, &[(PROGRAM_ONLY.name, PROGRAM_ONLY.json)]].concat()
    }

    /// Looks up a scenario by its exact name.
    pub fn find(name: &str) -> Option<BuiltInScenario> {
        BuiltInScenario::all()
            .chain([PROGRAM_ONLY])
            .find(|scenario| scenario.name == name)
    }

    /// Parses the scenario. The plan's path is the name, so printed commands work in any directory.
    ///
    /// # Errors
    /// If the binary was built from an invalid scenario file.
    pub fn load(self) -> Result<Plan, ScenarioError> {
        parse(self.json, self.name)
    }
}
