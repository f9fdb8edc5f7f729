//! Lookups of a sentence's nodes, times and commands in the trace.

use rebound_engine::Time;
use rebound_sim::results::Finding;
use rebound_sim::trace::Event;
use rebound_sim::valkey::{ClusterEvent, CommandKind, NodeId, Role, ServerEvent};
use regex::Captures;

use crate::truth::seen::{Life, Seen};

fn is_set_slot(event: &Event, node: NodeId) -> bool {
    matches!(
        *event,
        Event::Node(by, ServerEvent::Operator { command, .. } | ServerEvent::Gate { command, .. })
            if by == node && command == CommandKind::ClusterSetSlot
    )
}

/// One matched sentence, with its finding and its trace.
pub struct Claim<'a> {
    pub seen: &'a Seen,
    pub finding: &'a Finding,
    pub words: Captures<'a>,
}

impl Claim<'_> {
    pub fn text(&self, name: &str) -> &str {
        self.words.name(name).map_or("", |word| word.as_str())
    }

    pub fn number(&self, name: &str) -> Option<u64> {
        self.text(name).replace(',', "").parse().ok()
    }

    pub fn node(&self, name: &str) -> Option<NodeId> {
        self.seen.node(self.text(name))
    }

    pub fn time(&self, name: &str) -> Option<Time> {
        self.seen.time(self.text(name))
    }

    pub fn nodes(&self, name: &str) -> Option<Vec<NodeId>> {
        let names = self.text(name).replace(" and ", ", ");
        names.split(", ").map(|name| self.seen.node(name)).collect()
    }

    pub fn hops(&self) -> u64 {
        self.finding.chain.len() as u64
    }

    /// The node or host at an address.
    pub fn host<'t>(&self, address: &'t str) -> &'t str {
        address.split_once(':').map_or(address, |(host, _)| host)
    }

    /// Returns whether `from` redirected to `to` with a matching replication status.
    pub fn sent(&self, from: &str, to: &str, has_status: impl Fn(&str) -> bool) -> bool {
        let mut chain = self.finding.chain.iter();
        chain.any(|hop| {
            hop.what.node == from && self.host(&hop.what.to) == to && has_status(&hop.what.belief)
        })
    }

    /// Returns whether a node had got `CLUSTER SETSLOT` by the time of the finding.
    pub fn has_set_slot(&self, name: &str) -> Option<bool> {
        let node = self.node(name)?;
        let mut events = self.seen.events();
        Some(events.any(|(at, event)| at.0 <= self.finding.at_ns && is_set_slot(event, node)))
    }

    /// Returns whether a node has taken part in a migration of either kind.
    pub fn has_migrated(&self, name: &str) -> Option<bool> {
        let node = self.node(name)?;
        Some(self.seen.events().any(|(_, event)| {
            let is_atomic = matches!(
                *event,
                Event::Node(by, ServerEvent::Cluster(ClusterEvent::SlotMigration { .. })) if by == node
            );
            is_atomic || is_set_slot(event, node)
        }))
    }

    /// Returns the issue and the end of the finding's command.
    pub fn command(&self) -> Option<Life<'_>> {
        let client = self.seen.client(self.finding.client.as_ref()?)?;
        let (_, number) = self.finding.command.as_ref()?.split_once('#')?;
        Some(self.seen.command(client, number.parse().ok()?))
    }

    /// Returns the issue and end times of a command such as `SET #3 of app/0`.
    pub fn operation(&self, text: &str) -> Option<(Time, Option<Time>)> {
        let (command, client) = text.split_once(" of ")?;
        let (_, number) = command.split_once('#')?;
        let (issued, ended) = self
            .seen
            .command(self.seen.client(client)?, number.parse().ok()?);
        Some((issued?, ended.map(|(at, _)| at)))
    }

    /// `new became a primary at 1.000000s`
    pub fn change(&self, text: &str) -> Option<bool> {
        let (name, rest) = text.split_once(' ')?;
        let (what, at) = rest.split_once(" at ").unwrap_or((rest, ""));
        let at = self.seen.time(at)?;
        let now = self.seen.standing(self.seen.node(name)?, at, true);
        Some(match what {
            "became a primary" => now.is_primary(),
            "became a replica" => now.is_up && !now.is_primary(),
            "died" => !now.is_up,
            _ => self.seen.forced(self.seen.node(name)?, at, at),
        })
    }

    pub fn died(&self, name: &str) -> Option<bool> {
        let (at, role) = self.seen.since(self.node(name)?, self.seen.end)?;
        Some(role.is_none() && self.is_printed("t", at))
    }

    /// Returns whether a node gained slots at time `t`, or `t` is the start of the run.
    pub fn took_slots(&self, name: &str) -> bool {
        let Some(node) = self.node(name) else {
            return false;
        };
        self.is_printed("t", Time::ZERO)
            || self.seen.at(self.text("t"), |event| {
                matches!(event, Event::Node(of, ServerEvent::Cluster(ClusterEvent::SlotsMoved { to, .. })) if *of == node && *to == node)
            })
    }

    /// Returns the cluster events of a node.
    pub fn elections(&self, name: &str) -> Option<Vec<ClusterEvent>> {
        self.elections_since(name, Time::ZERO)
    }

    pub fn elections_since(&self, name: &str, since: Time) -> Option<Vec<ClusterEvent>> {
        let node = self.node(name)?;
        let events = self.seen.events().filter(|(at, _)| *at >= since);
        let own = events.filter_map(|(_, event)| match event {
            Event::Node(of, ServerEvent::Cluster(what)) if *of == node => Some(*what),
            Event::Node(..)
            | Event::Net(_)
            | Event::Client(..)
            | Event::Sentinel { .. }
            | Event::Fault { .. } => None,
        });
        Some(own.collect())
    }

    /// Returns whether the named capture is the printed form of `at`.
    pub fn is_printed(&self, name: &str, at: Time) -> bool {
        at.to_string() == self.text(name)
    }

    /// Returns the time at which a final primary was last promoted.
    pub fn reigns(&self, name: &str) -> Option<Time> {
        match self.seen.since(self.node(name)?, self.seen.end)? {
            (since, Some(Role::Primary)) => Some(since),
            (_, Some(Role::Replica) | None) => None,
        }
    }

    /// Returns the possible end times of a printed duration, which has only three decimals.
    pub fn ends(&self, name: &str, since: Time) -> Vec<Time> {
        self.seen.after(since, self.text(name))
    }

    /// Returns the start and the possible ends of the overlap in the finding's first sentence.
    pub fn together(&self) -> Option<(Time, Vec<Time>)> {
        let since = Time(self.finding.at_ns);
        let (_, lasted) = self.finding.why.split_once(" for ")?;
        let (lasted, _) = lasted.split_once(", until")?;
        let ends = self.seen.after(since, lasted);
        (!ends.is_empty()).then_some((since, ends))
    }

    /// Returns whether no primary, of the named shard if there is one, served during the period.
    pub fn nobody_served(&self, since: Time, until: Time) -> bool {
        let root = self.node("s");
        let nodes = (0..self.seen.plan.nodes.len() as u16).map(NodeId);
        let mut its =
            nodes.filter(|node| root.is_none_or(|root| self.seen.shard(*node, until) == root));
        let middle = Time(since.0 + (until.0 - since.0) / 2);
        its.all(|node| {
            [since, middle].into_iter().all(|at| {
                let now = self.seen.standing(node, at, true);
                !now.is_primary() || now.is_down
            })
        })
    }

    /// Returns whether each of the nodes considered the cluster down at some time while it was a
    /// primary.
    pub fn idle(&self, name: &str) -> Option<bool> {
        let down = |node: &NodeId| {
            self.seen.events().any(|(at, event)| {
                matches!(event, Event::Node(of, ServerEvent::Cluster(ClusterEvent::State { .. })) if of == node) && {
                    let now = self.seen.standing(*node, *at, true);
                    now.is_primary() && now.is_down
                }
            })
        };
        Some(self.nodes(name)?.iter().all(down))
    }
}
