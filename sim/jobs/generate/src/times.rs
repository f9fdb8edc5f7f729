//! Picks the times at which faults, client load and recovery end in a random scenario.

use serde_json::{Value, json};

use crate::ScenarioBackend;
use crate::draw::Draw;
use crate::servers::GeneratedDeployment;
use crate::topology::Topology;

/// The phases of a run, in milliseconds.
#[derive(Copy, Clone)]
pub(crate) struct FaultAndLoadDeadlines {
    pub(crate) faults_until: u64,
    pub(crate) load_until: u64,
    settle_within: u64,
}

impl FaultAndLoadDeadlines {
    /// Draws phases that are just long enough for this kind of deployment to fail over.
    pub(crate) fn draw(servers: &GeneratedDeployment, draw: &mut Draw) -> FaultAndLoadDeadlines {
        let faults_until = match (servers.backend, servers.kind) {
            // Long enough that the harness's polling delay is small in comparison.
            (ScenarioBackend::RealServers, Topology::Cluster) => draw.between(4_000, 7_000),
            (ScenarioBackend::RealServers, _) => draw.between(2_000, 3_500),
            // Long enough for timeouts of whole seconds.
            (ScenarioBackend::Hosted, Topology::Standalone) => draw.between(3_000, 8_000),
            (ScenarioBackend::Hosted, Topology::Cluster) => draw.between(4_000, 8_000),
            (ScenarioBackend::Hosted, Topology::Sentinel) => draw.between(6_000, 20_000),
            (ScenarioBackend::Model, Topology::Standalone) => draw.between(600, 2_000),
            (ScenarioBackend::Model, Topology::Cluster) => draw.between(1_000, 4_000),
            (ScenarioBackend::Model, Topology::Sentinel) => draw.between(1_500, 12_000),
        };
        // Only the time of the load is compared, so it must include the recovery.
        let recovery = match servers.backend {
            ScenarioBackend::Hosted => 3_000,
            ScenarioBackend::Model | ScenarioBackend::RealServers => 0,
        };
        FaultAndLoadDeadlines {
            faults_until,
            load_until: faults_until + draw.between(0, 800) + recovery,
            settle_within: match servers.backend {
                ScenarioBackend::RealServers => draw.between(1_000, 2_000),
                ScenarioBackend::Model | ScenarioBackend::Hosted => draw.between(1_000, 12_000),
            },
        }
    }

    pub(crate) fn phases(self) -> Value {
        json!({
            "faults_until": format!("{}ms", self.faults_until),
            "load_until": format!("{}ms", self.load_until),
            "settle_within": format!("{}ms", self.settle_within),
        })
    }
}
