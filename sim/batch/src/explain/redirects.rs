//! Redirect loops: their detection, and the reason for each leg.

use rebound_engine::Time;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{Addr, NodeId, Redirect, RedirectKind, Role};
use rebound_view::count;

use super::report::{Obstacle, OutagePhaseCause};
use super::state::DeploymentState;
use super::traffic::PeerConnection;

/// A redirect without its slot, so that the commands of one shard share their legs. A loop is
/// described from its lowest leg, which is its `ASK` if it has one.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RedirectLeg {
    pub(super) code: &'static str,
    pub(super) from: NodeId,
    pub(super) to: Addr,
    role: Role,
    /// The client followed it with `ASKING`.
    with_asking: bool,
    /// The node at which the client arrived, if `to` is a name that can lead to several.
    arrival: Option<NameArrival>,
}

/// The result of following a redirect to a name.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct NameArrival {
    node: NodeId,
    /// The connection was older than the redirect.
    is_reused: bool,
}

impl RedirectLeg {
    pub(super) fn new(from: NodeId, redirect: Redirect) -> RedirectLeg {
        let code = match redirect.kind {
            RedirectKind::Ask(_) => "ASK",
            RedirectKind::Moved(_) => "MOVED",
            RedirectKind::Redirect => "REDIRECT",
        };
        RedirectLeg {
            code,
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

impl DeploymentState<'_> {
    /// Explains the loop in which `commands` commands of `client` were caught.
    pub(super) fn loop_obstacle(
        &self,
        client: &str,
        legs: &[RedirectLeg],
        commands: u64,
    ) -> Obstacle {
        let describe = |(previous, leg): (&RedirectLeg, &RedirectLeg)| {
            let detour = self.describe_arrival(client, leg).unwrap_or_default();
            self.describe_leg(previous, leg) + &detour
        };
        let reasons: Vec<String> = legs
            .last()
            .into_iter()
            .chain(legs)
            .zip(legs)
            .map(describe)
            .collect();
        let why = format!(
            "{} looped: {}",
            count(commands, "command"),
            reasons.join("; ")
        );
        let obstacle = Obstacle::new(OutagePhaseCause::RedirectLoop, why);
        match legs {
            [only]
                if only.code == "MOVED"
                    && only.arrival.is_some_and(|arrival| arrival.is_reused) =>
            {
                obstacle.governed_by("cluster.own_address")
            }
            _ => obstacle,
        }
    }

    fn describe_leg(&self, previous: &RedirectLeg, leg: &RedirectLeg) -> String {
        let (name, node) = (self.name(leg.from), self.node(leg.from));
        let names = self.plan.names();
        let answer = format!("answered {} {}", leg.code, names.host_at(leg.to));
        if leg.code == "ASK" {
            format!("{name} was migrating the slot, and {answer}")
        } else if leg.role == Role::Replica {
            let since = node.demoted_at.map(|at| format!(" since {at}"));
            format!("{name}, a replica{}, {answer}", since.unwrap_or_default())
        } else if previous.code == "ASK" && previous.with_asking {
            format!("{name} was not importing it, and {answer}")
        } else if previous.code == "ASK" {
            format!("{name} got the command without ASKING, and {answer}")
        } else {
            format!("{name} {answer}, the owner in its own slot map")
        }
    }

    /// Says why a redirect to a name took the client where it did.
    fn describe_arrival(&self, client: &str, leg: &RedirectLeg) -> Option<String> {
        let arrival = leg.arrival?;
        let (reached, target) = (self.name(arrival.node), self.name_target(leg.to)?);
        if target.nodes.contains(&arrival.node) {
            return Some(format!(", a name that led to {reached}"));
        }
        let since = (target.since > Time::ZERO).then(|| format!(" since {}", target.since));
        let mistake = if arrival.is_reused {
            "reused its connection"
        } else {
            "still connected"
        };
        Some(format!(
            ", a name that had led to {}{}, but {client} {mistake} to {reached}",
            self.list(&target.nodes),
            since.unwrap_or_default()
        ))
    }
}
