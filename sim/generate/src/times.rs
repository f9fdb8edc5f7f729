//! Random phase boundaries.

use serde_json::{Value, json};

use crate::For;
use crate::draw::Draw;
use crate::servers::{Kind, Servers};

/// The phases of a run, in milliseconds.
#[derive(Copy, Clone)]
pub(crate) struct Times {
    pub(crate) faults_until: u64,
    pub(crate) load_until: u64,
    settle_within: u64,
}

impl Times {
    /// Draws phases that are just long enough for this kind of deployment to fail over.
    pub(crate) fn draw(servers: &Servers, draw: &mut Draw) -> Times {
        let faults_until = match (servers.whom, servers.kind) {
            // Long enough that the harness's polling delay is small in comparison.
            (For::RealServers, Kind::Cluster) => draw.between(4_000, 7_000),
            (For::RealServers, _) => draw.between(2_000, 3_500),
            (For::TheModel, Kind::Standalone) => draw.between(600, 2_000),
            (For::TheModel, Kind::Cluster) => draw.between(1_000, 4_000),
            (For::TheModel, Kind::Watched) => draw.between(1_500, 12_000),
        };
        Times {
            faults_until,
            load_until: faults_until + draw.between(0, 800),
            settle_within: match servers.whom {
                For::RealServers => draw.between(1_000, 2_000),
                For::TheModel => draw.between(1_000, 12_000),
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
