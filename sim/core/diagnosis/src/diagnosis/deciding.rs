//! The stall or the reply that has decided a finding, where the roles of the nodes do not show it.

use std::ops::Range;

use rebound_engine::{Duration, Time};
use rebound_net::HostId;
use rebound_scenario::results::FindingDetail;
use rebound_server::valkey::ErrorKind;

use crate::state::denials::Denial;
use crate::state::service::{REACTION_TIME, ServiceHistory};
use crate::state::stalls::FailoverStall;

/// The fact that explains why a host was not served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DecidingFact {
    Stall(FailoverStall),
    Denial(Denial),
}

impl DecidingFact {
    pub fn detail(&self) -> FindingDetail {
        match self {
            DecidingFact::Stall(_) => FindingDetail::StalledFailover,
            DecidingFact::Denial(denial) => FindingDetail::Refusal(denial.by, denial.error),
        }
    }
}

impl ServiceHistory {
    /// Returns the fact that explains a period in which `host` was not served, if one does. Without
    /// a host, only what affects every client counts.
    pub fn deciding_fact(
        &self,
        host: Option<HostId>,
        period: &Range<Time>,
    ) -> Option<DecidingFact> {
        if let Some(stall) = self.deciding_stall(period) {
            return Some(DecidingFact::Stall(stall));
        }

        // A refusal decides if the host has had little time since. It may precede a request that
        // finds no connection.
        let half = Duration(period.end.since(period.start).0 / 2);
        let since = Time(period.end.0.saturating_sub(half.max(REACTION_TIME).0));
        let recently = since..period.end;
        let own = host.and_then(|host| self.denials.last_of(host, &recently));
        let own = own.filter(|denial| !self.is_consequence(denial));
        let denial = own.or_else(|| self.denials.last_of_hand_over(&recently))?;
        Some(DecidingFact::Denial(denial))
    }

    /// Returns whether a refusal only follows from another problem, such as clients that open a
    /// connection for each redirect of a loop.
    fn is_consequence(&self, denial: &Denial) -> bool {
        denial.error == ErrorKind::MaxClients && self.has_room_for_all_clients()
    }

    /// Returns whether `maxclients` suffices for the scenario. A program opens any number of
    /// connections.
    pub(super) fn has_room_for_all_clients(&self) -> bool {
        let plan = &self.state.plan;
        let needed = plan.sufficient_maxclients();

        let mut limits = plan.nodes.iter().map(|node| node.config.maxclients);
        !plan.has_external_clients() && limits.all(|limit| u64::from(limit) >= needed)
    }

    /// A stall decides if it takes most of the period, or is alone longer than a client may wait.
    /// One more outdated ACK after a long partition therefore does not.
    fn deciding_stall(&self, period: &Range<Time>) -> Option<FailoverStall> {
        // An instant error has an empty period.
        let period = period.start..period.end.max(period.start + Duration(1));
        let overlap = |stall: &FailoverStall| {
            let start = stall.period.start.max(period.start);
            let end = stall.period.end.min(period.end);
            end.0.saturating_sub(start.0)
        };

        let longest = self.stalls.iter().max_by_key(|stall| overlap(stall))?;
        let stalled = Duration(self.stalls.iter().map(overlap).sum());
        let is_most = stalled.times(2) >= period.end.since(period.start);
        let is_too_long = stalled > self.state.plan.checks.stuck_client.within;
        (is_most || is_too_long).then(|| longest.clone())
    }
}
