//! Random scenarios, generated from a seed.
//!
//! They cover the whole scenario format in combinations that nobody would write by hand, aimed at
//! failovers: standalone servers, replica chains, clusters and Sentinel, with every remedy, client
//! library, command, action and trigger. Behaviours, remedies, policies and checks come from the
//! model's own lists, so a new one is covered as soon as it exists.
//!
//! [`hosted`] scenarios can also run on real servers in virtual time, and [`drivable`] ones in real
//! time. [`smallest`] minimises a scenario.
//!
//! The same seed always gives the same scenario. Each part has its own random stream, so that
//! adding a kind of client leaves a seed's servers and faults unchanged.
//!
//! ```
//! let scenario = rebound_generate::scenario(7);
//! let text = scenario.to_string();
//! assert!(rebound_sim::scenario::parse(&text, "7.json").is_ok());
//! ```

mod actions;
mod clients;
mod config;
mod draw;
mod network;
pub mod parts;
mod servers;
pub mod setup;
mod smallest;
mod stress;
pub mod swarm;
mod times;
mod topology;

use rebound_sim::results::CheckId;
use serde_json::{Value, json};

pub use draw::Draw;
pub use smallest::smallest;

use servers::GeneratedDeployment;
use times::FaultAndLoadDeadlines;

/// Returns the scenario of `seed`. It is valid and small: a run takes tens of thousands of events.
pub fn scenario(seed: u64) -> Value {
    generate(seed, ScenarioBackend::Model)
}

/// Returns a scenario that real servers support in full. It lasts only a few seconds, because they
/// run in real time.
pub fn drivable(seed: u64) -> Value {
    generate(seed, ScenarioBackend::RealServers)
}

/// Returns a scenario for comparing the model with real servers in virtual time. A node's
/// `version` names the release that it should run.
pub fn hosted(seed: u64) -> Value {
    let mut scenario = generate(seed, ScenarioBackend::Hosted);
    network::slow_down_clients(&mut scenario);
    stress::add(&mut scenario, seed);
    scenario
}

/// The backend that a scenario is generated for.
#[derive(Copy, Clone, PartialEq, Eq)]
enum ScenarioBackend {
    Model,
    /// Only features that real servers support in real time.
    RealServers,
    /// Real servers in virtual time, which have the model's network and faults.
    Hosted,
}

fn generate(seed: u64, backend: ScenarioBackend) -> Value {
    let draw = |part| Draw::of(seed, part);
    let servers = GeneratedDeployment::draw(backend, &mut draw("servers"));
    let times = FaultAndLoadDeadlines::draw(&servers, &mut draw("times"));
    let mut scenario = servers.scenario_fields();
    scenario["name"] = json!(format!("random-{seed}"));
    scenario["phases"] = times.phases();
    if let Some(network) = network::random_network(&servers, &mut draw("network")) {
        scenario["network"] = network;
    }
    scenario["clients"] = clients::random_groups(&servers, &mut draw("clients"));
    scenario["timeline"] = actions::random_timeline(&servers, times, &mut draw("timeline"));
    // A live run is compared with many model runs, so its faults must not depend on the seed.
    if backend != ScenarioBackend::RealServers
        && let Some(faults) = actions::random_faults(&servers, times, &mut draw("faults"))
    {
        scenario["faults"] = faults;
    }
    let draw = &mut draw("rest");
    if draw.once_in(3) {
        scenario["tie_break"] = json!("seeded");
    }
    scenario["checks"] = random_checks(draw);
    scenario
}

/// The checks that no random scenario turns off. A change to this list changes the scenario of every
/// seed.
const ALWAYS_ON: [CheckId; 11] = [
    CheckId::ServerCrash,
    CheckId::UnsafeElection,
    CheckId::BrokenInvariant,
    CheckId::ProgramFailed,
    CheckId::NotSimulated,
    CheckId::NotJudged,
    CheckId::BudgetExceeded,
    CheckId::BrokenDurability,
    CheckId::StillBlocked,
    CheckId::SentinelDisagreement,
    CheckId::LongOutage,
];

/// Turns some checks on or off.
fn random_checks(draw: &mut Draw) -> Value {
    let mut checks = json!({});
    for check in CheckId::ALL {
        if !ALWAYS_ON.contains(&check) && draw.once_in(4) {
            checks[check.name()] = json!({"enabled": draw.once_in(2) || draw.once_in(2)});
        }
    }
    checks
}

#[cfg(test)]
mod tests;
