//! The rules for epochs and slot ownership: "Cluster current epoch", "Configuration epoch" and "Hash
//! slots configuration propagation", `clusterProcessPacket` (9.1.2, cluster_legacy.c:3848) and
//! `clusterUpdateSlotsConfigWith` (cluster_legacy.c:3019).

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::results::Cause;

use super::ClusterNodeRules;
use super::bus::{BusMessageBody, ClusterNodeName, ParsedBusMessage, SlotBitmap};
use crate::hosted::checks::safety::IGNORED_ANNOUNCEMENTS;
use crate::hosted::checks::safety::context::RuleContext;

/// The epochs and claims that a node has read.
#[derive(Debug, Default)]
pub(super) struct EpochState {
    /// The highest current epoch from a known node.
    highest_heard_epoch: u64,
    /// The value of `highest_heard_epoch` when the node last saved its file.
    heard_at_save: u64,
    /// The latest slots that each primary was said to have.
    claims: BTreeMap<ClusterNodeName, SlotBitmap>,
    /// The nodes that have called themselves replicas since the last view.
    replicas: BTreeSet<ClusterNodeName>,
    /// The iterations since the last view that have read a newer claim to the node's own slots.
    outbid_in: BTreeSet<u64>,
}

impl EpochState {
    pub(super) fn record_save(&mut self) {
        self.heard_at_save = self.highest_heard_epoch;
    }

    pub(super) fn advance_view(&mut self) {
        self.replicas.clear();
        self.outbid_in.clear();
    }
}

impl ClusterNodeRules {
    pub(super) fn read_epochs(&mut self, message: &ParsedBusMessage, context: &mut RuleContext) {
        let is_known = self.previous_view.nodes.contains_key(&message.sender);
        if is_known {
            self.epochs.highest_heard_epoch =
                self.epochs.highest_heard_epoch.max(message.current_epoch);
        }
        if let BusMessageBody::Update(owner, slots) = &message.body {
            self.read_claim(*owner, slots);
        }
        if message.primary.is_some() {
            self.epochs.replicas.insert(message.sender);
        } else if let BusMessageBody::Heartbeat(_) = message.body {
            self.read_claim(message.sender, &message.slots);
            if is_known {
                self.judge_rival_claim(message, context);
            }
        }
    }

    fn read_claim(&mut self, owner: ClusterNodeName, slots: &SlotBitmap) {
        let earlier = self.epochs.claims.insert(owner, slots.clone());
        let saved = self.previous_view.nodes.get(&owner).map(|node| &node.slots);
        for owned in earlier.iter().chain(saved).filter(|owned| *owned != slots) {
            self.disclaimed_slots.insert_difference(owned, slots);
        }
    }

    /// Checks that the node gives up a slot that another claims with a higher config epoch.
    fn judge_rival_claim(&mut self, claim: &ParsedBusMessage, context: &mut RuleContext) {
        let myself = self.saved.myself();
        if myself.is_voter
            && claim.config_epoch > myself.epoch
            && context.running_since.is_some()
            && !(context.resharded || context.cannot_save)
            && let Some(slot) = myself.slots.first_shared(&claim.slots, &SlotBitmap::EMPTY)
            && self.epochs.outbid_in.insert(self.iteration)
            && self.epochs.outbid_in.len() > IGNORED_ANNOUNCEMENTS
        {
            let text = format!(
                "kept slot {slot} with config epoch {}, although {} repeatedly claimed it with \
                 config epoch {}.",
                myself.epoch, claim.sender, claim.config_epoch
            );
            context.report(Cause::NewerConfigIgnored, text);
        }
    }

    /// Checks that a primary has saved the config epoch that it announces.
    pub(super) fn judge_announced_epoch(
        &self,
        message: &ParsedBusMessage,
        context: &mut RuleContext,
    ) {
        let saved = self.saved.myself();
        // The line of a replica has its primary's epoch, and a loading node does not save.
        if message.is_from_voter()
            && message.sender == self.saved.me
            && message.config_epoch > saved.epoch
            && message.config_epoch > self.previous_view.myself().epoch
            && (saved.is_primary || message.current_epoch >= self.saved.current_epoch)
            && context.running_since.is_some()
            && !context.cannot_save
        {
            let text = format!(
                "announced config epoch {} while nodes.conf had config epoch {}.",
                message.config_epoch, saved.epoch
            );
            context.report(Cause::UnsavedEpoch, text);
        }
    }

    /// Checks that no saved epoch has decreased, and that `currentEpoch` covers the messages read.
    pub(super) fn judge_saved_epochs(&self, context: &mut RuleContext) {
        let old = &self.previous_view;
        let new = &self.saved;
        let mut judge = |name: &str, before: u64, after: u64| {
            if after < before {
                let text = format!("lowered its {name} from {before} to {after}.");
                context.report(Cause::EpochDecreased, text);
            }
        };
        judge("currentEpoch", old.current_epoch, new.current_epoch);
        judge("lastVoteEpoch", old.last_vote_epoch, new.last_vote_epoch);
        if old.myself().is_primary && new.myself().is_primary {
            judge("config epoch", old.myself().epoch, new.myself().epoch);
        }

        if new.current_epoch < self.epochs.heard_at_save && !context.resharded {
            let text = format!(
                "saved currentEpoch {} after it had read a message of epoch {}.",
                new.current_epoch, self.epochs.heard_at_save
            );
            context.report(Cause::NewerConfigIgnored, text);
        }
    }

    /// Checks that each slot that has changed its owner has moved to a higher config epoch.
    pub(super) fn judge_slot_moves(&self, context: &mut RuleContext) {
        if context.resharded {
            return;
        }
        // A primary that declares itself a replica releases its slots.
        let owners = self.previous_view.voters();
        for (loser, old) in owners.filter(|(name, _)| !self.epochs.replicas.contains(name)) {
            for (winner, new) in self.saved.voters() {
                if ![*loser, self.saved.me].contains(winner)
                    && new.epoch <= old.epoch
                    && let Some(slot) = old.slots.first_shared(&new.slots, &self.disclaimed_slots)
                {
                    let text = format!(
                        "moved slot {slot} from {loser} with config epoch {} to {winner} with \
                         config epoch {}.",
                        old.epoch, new.epoch
                    );
                    context.report(Cause::OlderConfigAdopted, text);
                }
            }
        }
    }
}
