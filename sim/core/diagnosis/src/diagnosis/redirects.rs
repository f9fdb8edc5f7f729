//! Redirect loops: their detection, and the reason for each leg.

use rebound_engine::Time;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{Addr, NodeId, Redirect, RedirectKind, Role};

use crate::state::traffic::PeerConnection;
use crate::state::{DeploymentState, NameTarget};

/// A redirect without its slot, so that the commands of one shard share their legs. A loop is
/// described from its lowest leg, which is its `ASK` if it has one.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RedirectLeg {
    pub(crate) code: &'static str,
    pub(crate) from: NodeId,
    pub(crate) to: Addr,
    is_ask: bool,
    role: Role,
    /// The client followed it with `ASKING`.
    with_asking: bool,
    /// The node at which the client arrived, if `to` is a name that can lead to several.
    arrival: Option<NameArrival>,
}

/// The result of following a redirect to a name.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct NameArrival {
    pub(crate) node: NodeId,
    /// The connection was older than the redirect.
    pub(crate) is_reused: bool,
}

impl RedirectLeg {
    pub(super) fn new(from: NodeId, redirect: Redirect) -> RedirectLeg {
        RedirectLeg {
            code: redirect.kind.code(),
            is_ask: matches!(redirect.kind, RedirectKind::Ask(_)),
            from,
            to: redirect.to,
            role: redirect.belief.role,
            with_asking: false,
            arrival: None,
        }
    }
}

/// The latest consecutive redirects of one command, with their send times. No node occurs twice.
#[derive(Default)]
pub(super) struct FollowedRedirects(Vec<(Time, RedirectLeg)>);

impl FollowedRedirects {
    /// Records a resend, and returns whether it follows the last redirect.
    pub(super) fn resend(&mut self, plan: &Plan, over: PeerConnection) -> bool {
        if let Some(((at, leg), node)) = self.0.last_mut().zip(plan.node_at(over.peer)) {
            leg.with_asking = over.is_asking;
            if plan.dns_name_at(leg.to).is_some() {
                leg.arrival = Some(NameArrival {
                    node,
                    is_reused: over.dialled_at < *at,
                });
                return true;
            } else if plan.addresses.node(leg.to) == Some(node) {
                return true;
            }
        }
        self.0.clear();
        false
    }

    /// Adds a redirect. If its node has sent the same one before, returns the start and the legs of
    /// that loop.
    pub(super) fn push(&mut self, at: Time, leg: RedirectLeg) -> Option<(Time, Vec<RedirectLeg>)> {
        let start = self
            .0
            .iter()
            .position(|(_, earlier)| earlier.from == leg.from);
        self.0.push((at, leg));
        let cycle = &self.0[start?..self.0.len() - 1];
        let (since, first) = cycle[0];
        let mut legs: Vec<RedirectLeg> = cycle.iter().map(|(_, leg)| *leg).collect();
        self.0.drain(..=start?);
        let lowest = (0..legs.len()).min_by_key(|index| legs[*index])?;
        legs.rotate_left(lowest);
        (first.to == leg.to).then_some((since, legs))
    }
}

/// The reason why a node sent one redirect of a loop.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum LegReason {
    Migrating,
    /// It was a replica, since this time if it had been demoted.
    Replica(Option<Time>),
    NotImporting,
    WithoutAsking,
    /// It was a primary, and no migration explains the redirect.
    Unstated,
}

/// One redirect of a loop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DiagnosedLeg {
    pub(crate) leg: RedirectLeg,
    pub(crate) reason: LegReason,
    /// For a redirect to a name: where the client arrived, and where the name led.
    pub(crate) detour: Option<(NameArrival, NameTarget)>,
}

impl DiagnosedLeg {
    /// Returns whether the client arrived at a node to which the name no longer led.
    pub(crate) fn misses_target(&self) -> bool {
        let detour = self.detour.as_ref();
        detour.is_some_and(|(arrival, target)| !target.nodes.contains(&arrival.node))
    }
}

impl DeploymentState {
    pub(super) fn diagnose_loop(&self, legs: &[RedirectLeg]) -> Vec<DiagnosedLeg> {
        let diagnose = |(previous, leg): (&RedirectLeg, &RedirectLeg)| DiagnosedLeg {
            leg: *leg,
            reason: match leg.role {
                _ if leg.is_ask => LegReason::Migrating,
                Role::Replica => LegReason::Replica(self.node(leg.from).history.demoted_at),
                Role::Primary if !previous.is_ask => LegReason::Unstated,
                Role::Primary if previous.with_asking => LegReason::NotImporting,
                Role::Primary => LegReason::WithoutAsking,
            },
            detour: leg.arrival.zip(self.name_target(leg.to).cloned()),
        };
        let predecessors = legs.last().into_iter().chain(legs);
        predecessors.zip(legs).map(diagnose).collect()
    }
}
