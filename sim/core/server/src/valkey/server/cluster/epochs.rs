//! Config epochs that a node takes without a vote (`clusterBumpConfigEpochWithoutConsensus`,
//! `clusterHandleConfigEpochCollision`, 8.0.1, cluster_legacy.c).

use super::Cluster;
use super::packet::Packet;
use crate::valkey::{ClusterEvent, EventLoopTurn, InjectedDefect, NodeId, RoleBroadcastTiming};

impl Cluster {
    /// `clusterBumpConfigEpochWithoutConsensus` takes a new epoch, unless the node already has the
    /// greatest. Returns whether it took one.
    pub(super) fn bump_config_epoch(&mut self, turn: &mut EventLoopTurn<'_>) -> bool {
        let greatest = self.nodes.iter().map(|node| node.config_epoch).max();
        let greatest = greatest.unwrap_or(0).max(self.current_epoch);
        let my_epoch = self.myself().config_epoch;
        let behind = my_epoch == 0 || my_epoch != greatest;
        if behind {
            self.take_next_epoch(turn);
            self.todo.save_config = true;
        }
        behind
    }

    fn take_next_epoch(&mut self, turn: &mut EventLoopTurn<'_>) {
        self.current_epoch += 1;
        let epoch = self.current_epoch;
        self.node_mut(self.me).config_epoch = epoch;
        self.todo.broadcast |= turn.version.cluster.news != RoleBroadcastTiming::WithNextPing;

        let claim = Some(self.advertised_claim());
        self.trace(ClusterEvent::EpochTaken { epoch, claim }, turn);
    }

    /// `clusterHandleConfigEpochCollision`: of two primaries with the same epoch, the one with the
    /// smaller ID takes a new one. Node IDs are random in Valkey, and in scenario order here.
    pub(super) fn handle_config_epoch_collision(
        &mut self,
        sender: NodeId,
        packet: &Packet,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let collide = self.myself().is_primary()
            && self.node(sender).is_primary()
            && packet.config_epoch == self.myself().config_epoch
            && self.node(sender).config_epoch == self.myself().config_epoch;
        if collide && self.me < sender && !turn.has_defect(InjectedDefect::EpochShared) {
            self.take_next_epoch(turn);
            self.save_config();
        }
    }
}
