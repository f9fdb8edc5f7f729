//! The rules for a Sentinel's configuration: "Configuration epochs", "Configuration propagation" and
//! "Sentinel persistent state", and `sentinelProcessHelloMessage` (9.1.2, sentinel.c:2772).

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddrV4;

use rebound_sim::results::Cause;

use super::SentinelRules;
use super::links::ParsedSentinelHello;
use crate::hosted::checks::safety::IGNORED_ANNOUNCEMENTS;
use crate::hosted::checks::safety::context::RuleContext;

/// The configurations that a Sentinel has heard of.
#[derive(Debug, Default)]
pub(super) struct ConfigurationState {
    /// The highest configuration epoch with which each primary was announced.
    announced_epochs: BTreeMap<SocketAddrV4, u64>,
    /// The replica that the Sentinel has promoted in its current failover.
    pub(super) promoted_replica: Option<SocketAddrV4>,
    /// True if it has promoted that replica in this iteration.
    pub(super) has_just_promoted: bool,
    iteration: u64,
    /// The iterations that have read a newer configuration than the saved one.
    outdated_in: BTreeSet<u64>,
}

impl SentinelRules {
    /// Handles a hello. If it `is_binding`, the Sentinel must adopt a newer configuration from it.
    pub(super) fn read_hello(
        &mut self,
        hello: &ParsedSentinelHello,
        is_binding: bool,
        context: &mut RuleContext,
    ) {
        if hello.service != self.saved.service || hello.sender == self.saved.id {
            return;
        }
        let state = &mut self.configuration;
        let highest = state.announced_epochs.entry(hello.primary).or_default();
        *highest = hello.config_epoch.max(*highest);
        // A Sentinel does not save a higher epoch for the primary that it already has.
        let known_epoch = state
            .announced_epochs
            .get(&self.saved.primary)
            .copied()
            .unwrap_or(0);
        let known_epoch = known_epoch.max(self.saved.config_epoch);
        // Until its own failover ends, it compares announcements with the old primary.
        if is_binding
            && hello.config_epoch > known_epoch
            && state.promoted_replica.is_none()
            && !context.cannot_save
            && state.outdated_in.insert(state.iteration)
            && state.outdated_in.len() > IGNORED_ANNOUNCEMENTS
        {
            let text = format!(
                "kept the primary {} with configuration epoch {known_epoch}, although it was \
                 repeatedly told of {} with epoch {}.",
                self.saved.primary, hello.primary, hello.config_epoch
            );
            context.report(Cause::NewerConfigIgnored, text);
        }
    }

    /// Checks that the Sentinel has saved a new primary before it announces it.
    pub(super) fn judge_hello(&self, hello: &ParsedSentinelHello, context: &mut RuleContext) {
        let is_unsaved = [&self.previous_view, &self.saved]
            .iter()
            .all(|file| hello.primary != file.primary && hello.config_epoch > file.config_epoch);
        if is_unsaved && !context.cannot_save {
            let text = format!(
                "announced the primary {} with configuration epoch {} while its configuration file \
                 had {} with epoch {}.",
                hello.primary, hello.config_epoch, self.saved.primary, self.saved.config_epoch
            );
            context.report(Cause::UnsavedEpoch, text);
        }
    }

    /// Judges `+switch-master`.
    pub(super) fn judge_switch(&mut self, to: Option<SocketAddrV4>, context: &mut RuleContext) {
        let promoted = self.configuration.promoted_replica.take();
        let Some(to) = to else {
            return;
        };
        // A leader switches to the replica that it has promoted without reading of it from a peer.
        if promoted == Some(to) {
            return;
        }

        let announced = self
            .configuration
            .announced_epochs
            .get(&to)
            .copied()
            .unwrap_or(0);
        if announced <= self.previous_view.config_epoch {
            let text = format!(
                "had configuration epoch {} and switched to the primary {to}, for which it had read \
                 no higher epoch.",
                self.previous_view.config_epoch
            );
            context.report(Cause::OlderConfigAdopted, text);
        }
    }

    /// Judges the file at the end of an iteration.
    pub(super) fn judge_saved_state(&mut self, context: &mut RuleContext) {
        let old = &self.previous_view;
        let new = &self.saved;
        let state = &mut self.configuration;

        let epochs = [
            ("current-epoch", old.current_epoch, new.current_epoch),
            ("leader-epoch", old.leader_epoch, new.leader_epoch),
        ];
        for (name, old, new) in epochs.into_iter().filter(|(_, old, new)| new < old) {
            context.report(
                Cause::EpochDecreased,
                format!("lowered its {name} from {old} to {new}."),
            );
        }

        let elected_in = self.election.failover_epoch;
        if std::mem::take(&mut state.has_just_promoted)
            && state.promoted_replica == Some(new.primary)
            && new.config_epoch < elected_in
        {
            let text = format!(
                "promoted {} as the leader of epoch {elected_in}, but saved configuration epoch {}.",
                new.primary, new.config_epoch
            );
            context.report(Cause::StaleConfigEpoch, text);
        }

        state.iteration += 1;
        if old.primary != new.primary || old.config_epoch != new.config_epoch {
            state.outdated_in.clear();
        }
        if old != new {
            self.previous_view = new.clone();
        }
    }
}
