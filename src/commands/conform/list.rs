//! `rebound conform --list`: lists the scenarios that can run on live servers.

use std::path::{Path, PathBuf};

use rebound_sim::scenario::{LiveRunObstacle, escape, live_obstacles};
use schemars::JsonSchema;
use serde::Serialize;

use super::scenarios::load_all;
use crate::exit::{Exit, Failure};
use crate::output::{Output, Style};

/// The output of `rebound conform --list --format json`.
#[derive(Serialize, JsonSchema)]
#[serde(rename = "ConformList")]
pub struct LiveSupportList {
    /// Always `rebound.conform-list/1`.
    schema: String,
    /// The scenarios, by file name.
    scenarios: Vec<ScenarioLiveSupport>,
}

/// A scenario's support for live servers.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Listed")]
struct ScenarioLiveSupport {
    /// The scenario's path.
    scenario: String,
    /// The scenario's `live` field.
    live: bool,
    /// The parts that cannot run on live servers.
    cannot: Vec<LiveUnsupportedFeature>,
}

/// A part of a scenario, or a check, that live servers do not support.
#[derive(Clone, Serialize, JsonSchema)]
#[schemars(rename = "Step")]
pub struct LiveUnsupportedFeature {
    /// Its JSON path, such as `timeline[2]`, or the name of the check.
    pub place: String,
    /// The reason.
    pub why: String,
}

impl From<LiveRunObstacle> for LiveUnsupportedFeature {
    fn from(LiveRunObstacle { place, why }: LiveRunObstacle) -> LiveUnsupportedFeature {
        LiveUnsupportedFeature { place, why }
    }
}

/// Prints for each scenario whether it is marked as live, could be, or has steps that prevent it.
pub fn run(named: &[PathBuf], folder: &Path, out: &mut Output) -> Result<Exit, Failure> {
    let plans = load_all(named, folder)?;
    let listed = plans.iter().map(|plan| ScenarioLiveSupport {
        scenario: plan.path.clone(),
        live: plan.live,
        cannot: live_obstacles(plan)
            .into_iter()
            .map(LiveUnsupportedFeature::from)
            .collect(),
    });
    let list = LiveSupportList {
        schema: "rebound.conform-list/1".to_owned(),
        scenarios: listed.collect(),
    };

    if out.json_wanted() {
        out.json(&list)?;
        return Ok(Exit::Clean);
    }

    for scenario in &list.scenarios {
        let (style, word) = match (scenario.live, scenario.cannot.is_empty()) {
            (true, _) => (Style::Good, "live  "),
            (false, true) => (Style::Faint, "can   "),
            (false, false) => (Style::Warning, "cannot"),
        };
        let word = out.paint(style, word);
        out.text(&format!("{word}  {}\n", escape(&scenario.scenario)))?;
        for step in &scenario.cannot {
            out.text(&format!("          {}: {}\n", step.place, step.why))?;
        }
    }
    Ok(Exit::Clean)
}
