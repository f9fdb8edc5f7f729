//! Overlaps changes of a cluster's topology with a fault of its bus.
//!
//! Gossip goes wrong when a node hears of changes late or out of order. That takes a bus fault and
//! one or two changes within a node timeout, which independent injections rarely give.

use rebound_sim::valkey::NodeId;

use super::start::FaultStartCondition;
use super::{
    FaultInjection, FaultInjectionGenerator, FaultTargetSelector, Feature, StableRoleInterval,
};
use crate::draw::Draw;

/// The features that change what the nodes tell each other.
const TOPOLOGY_CHANGES: [Feature; 6] = [
    Feature::Failover,
    Feature::Force,
    Feature::Takeover,
    Feature::Resharding,
    Feature::Membership,
    Feature::NewAddress,
];

/// A millisecond in nanoseconds.
const MILLISECOND: u64 = 1_000_000;

impl FaultInjectionGenerator {
    /// Returns a bus fault at one shard, a change of that shard during the fault and close to
    /// `near` nanoseconds, and a change anywhere, during the fault or just after it.
    pub(super) fn changes_under_bus_fault(
        &self,
        near: u64,
        scene: &StableRoleInterval,
        draw: &mut Draw,
    ) -> [FaultInjection; 3] {
        // Times are in milliseconds. The unit is the node timeout, if four of them fit.
        let end = self.plan.limits.heal_at.nanos() / MILLISECOND;
        let timeout = self.plan.nodes[0].config.cluster_node_timeout.as_nanos() / MILLISECOND;
        let unit = timeout.min(end / 4);
        // The fault begins `lead` before the first change, and ends `tail` after it.
        let lead = draw.between(0, unit);
        let tail = draw.between(0, 2 * unit);
        let aftermath = unit / 4;
        let first = (near / MILLISECOND).clamp(lead, end - tail - aftermath);
        let second = if draw.once_in(2) {
            first + draw.between(0, tail)
        } else {
            first + tail + draw.between(0, aftermath)
        };

        let any = scene.pick_node(|_| true, draw).unwrap_or(NodeId(0));
        let shard = scene.pick_primary_and_replica(any, draw);
        let shard = shard.map_or([None; 2], |(primary, replica)| {
            [Some(primary), Some(replica)]
        });
        let inject = |what, about, at: u64, draw: &mut Draw| {
            let scene = StableRoleInterval {
                about,
                ..scene.clone()
            };
            let start = FaultStartCondition::at(at * MILLISECOND);
            self.inject(what, &scene, start, draw)
        };

        let [change, other_change] = [(); 2].map(|()| *draw.entry(&TOPOLOGY_CHANGES));
        let [side, other_side] = [(); 2].map(|()| *draw.entry(&FaultTargetSelector::BOTH));
        // The fault is at the node that announces the change: the promoted replica, or the primary
        // that takes a slot.
        let side = if change.is_failover() {
            FaultTargetSelector::Second
        } else if change == Feature::Resharding {
            FaultTargetSelector::First
        } else {
            side
        };

        let mut fault = inject((Feature::BusFault, side), shard, first - lead, draw);
        for step in &mut fault.steps {
            step.duration_ns = Some((lead + tail).max(1) * MILLISECOND);
        }
        [
            fault,
            inject((change, side), shard, first, draw),
            inject((other_change, other_side), [None; 2], second, draw),
        ]
    }
}
