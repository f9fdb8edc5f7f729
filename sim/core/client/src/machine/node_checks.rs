//! The connections with which Lettuce's `MasterReplica` checks every node before it changes its primary.
//!
//! A refresh waits for these attempts (`MasterReplicaTopologyRefresh.getNodes`, 7.7.0), so a silent old
//! primary delays it. Nodes that Sentinel considers down are left out
//! (`SentinelTopologyProvider.isAvailable`), and `+sdown` starts another refresh, which may end first.

use super::Client;
use super::discovery::PrimaryLookupReason;
use crate::interface::Context;
use crate::spec::ClientSpec;
use crate::tables::pool::ConnectionPurpose;
use rebound_engine::Time;
use rebound_server::sentinel::SentinelEvent;
use rebound_server::valkey::Addr;

/// A change of the primary that waits for the check of the old one.
#[derive(Copy, Clone, Debug, Hash)]
struct DeferredSwitch {
    to: Addr,
    at: Time,
}

/// A client's state under `sentinel.checks_nodes`.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct NodeCheckState {
    switch: Option<DeferredSwitch>,
    /// True from `+switch-master`, which resets Sentinel's view of all nodes, until `+sdown`.
    old_primary_seems_up: bool,
}

impl NodeCheckState {
    #[inline]
    pub(super) fn due(&self) -> Time {
        self.switch.map_or(Time::NEVER, |switch| switch.at)
    }

    /// Handles a Sentinel's event. A refresh that it causes would run at `refresh_at`.
    pub(super) fn on_event(&mut self, event: SentinelEvent, refresh_at: Time) {
        if event == SentinelEvent::SwitchPrimary {
            self.old_primary_seems_up = true;
        } else if event == SentinelEvent::Down {
            self.old_primary_seems_up = false;
            self.switch_by(refresh_at);
        }
    }

    fn switch_by(&mut self, latest: Time) {
        if let Some(switch) = &mut self.switch {
            switch.at = switch.at.min(latest);
        }
    }
}

impl Client {
    /// Dials every node after a Sentinel has named the probe's address. Returns true if the change
    /// to that address has to wait.
    pub(super) fn check_nodes(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) -> bool {
        for node in 0..spec.nodes {
            self.connection_to(spec, ctx, ConnectionPurpose::Check, Addr(node));
        }

        let is_change =
            self.probe.goal == PrimaryLookupReason::Refresh && self.probe.addr != self.primary;
        let checks = &mut self.sentinels.node_checks;
        let must_wait = is_change && checks.old_primary_seems_up;
        checks.switch = must_wait.then_some(DeferredSwitch {
            to: self.probe.addr,
            at: ctx.now + spec.policy.reply_timeout().min(spec.policy.dial_timeout),
        });
        must_wait
    }

    /// Handles the success or failure of the attempt to connect to `addr`.
    pub(super) fn on_node_checked(&mut self, addr: Addr, now: Time) {
        if addr == self.primary {
            self.sentinels.node_checks.switch_by(now);
        }
    }

    pub(super) fn run_deferred_switch(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        let deferred = &mut self.sentinels.node_checks.switch;
        if let Some(switch) = deferred.take_if(|switch| switch.at <= ctx.now) {
            let old = std::mem::replace(&mut self.primary, switch.to);
            self.leave_primary(spec, ctx, old);
        }
    }
}
