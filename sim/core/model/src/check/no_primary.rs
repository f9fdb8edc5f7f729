//! The `no-primary` check: no node, or in a cluster no node of one shard, accepts writes for too
//! long.

use std::collections::BTreeSet;

use super::elections::ShardElections;
use super::event_kind::{EventKind, EventKinds};
use super::role_log::RoleTransition;
use super::{Cause, Check, CheckState, Findings, RawFinding, RunEnd};
use crate::trace::Event;
use rebound_diagnosis::diagnosis::owners::ELECTION_TIME;
use rebound_diagnosis::words::Wording;
use rebound_diagnosis::words::join_nodes;
use rebound_engine::{Duration, Time};
use rebound_scenario::results::Owner;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::NodeId;

/// A period in which no primary serves a shard.
#[derive(Clone, Debug)]
struct PrimaryOutage {
    shard: usize,
    since: Time,
    until: Time,
    /// `true` if it lasts until the end of the run.
    lasts_until_end: bool,
    /// A primary that was up throughout, but considered the cluster down.
    idle_primary: Option<NodeId>,
    /// `true` if it began when the primary became its own replica.
    is_self_inflicted: bool,
}

#[derive(Default)]
pub(super) struct NoPrimaryCheck {
    allowed_duration: Duration,
    /// Indexed by shard (the numbers have gaps): the start of its current outage.
    since: Vec<Option<Time>>,
    /// The outages that lasted longer than `allowed_duration`.
    outages: Vec<PrimaryOutage>,
    /// The value of [`PrimaryOutage::is_self_inflicted`] for the current outage. Sentinel has one shard.
    is_self_inflicted: bool,
}

impl Check for NoPrimaryCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Nodes]);

    fn new(plan: &Plan) -> NoPrimaryCheck {
        let mut since = vec![None; plan.nodes.len()];
        // A node that starts alone has no slots, so its shard needs no primary yet.
        let is_alone = |node| plan.cluster.as_ref().is_some_and(|all| all.is_alone(node));
        let nodes = (0..plan.nodes.len() as u16).map(NodeId);
        for node in nodes.filter(|node| !is_alone(*node)) {
            since[plan.shard_of(node)] = Some(Time::ZERO);
        }
        NoPrimaryCheck {
            allowed_duration: plan.checks.no_primary.allowed_for,
            since,
            ..NoPrimaryCheck::default()
        }
    }

    fn observe(&mut self, now: Time, _event: &Event, state: &CheckState, _findings: &mut Findings) {
        let Some((shard, _)) = state.primaries.changed() else {
            return;
        };
        if state.primaries.lacks_primary(shard) {
            if self.since[shard].is_none() {
                self.since[shard] = Some(now);
                self.is_self_inflicted = state.service.has_own_replica();
            }
        } else if let Some(since) = self.since[shard].take() {
            self.close_outage(shard, (since, now), false, state);
        }
    }

    fn end(&mut self, ending: &RunEnd<'_>, state: &CheckState, findings: &mut Findings) {
        // Outages that are still open end with the run.
        for shard in 0..self.since.len() {
            if let Some(since) = self.since[shard].take() {
                self.close_outage(shard, (since, ending.at), true, state);
            }
        }

        self.outages
            .sort_by_key(|outage| (outage.since, outage.shard));
        // An idle primary is running, but serves nothing because it considers the cluster down.
        let (idle, leaderless): (Vec<&PrimaryOutage>, Vec<&PrimaryOutage>) =
            (self.outages.iter()).partition(|outage| outage.idle_primary.is_some());

        // An outage by `CLUSTERDOWN` is a symptom. Report it once, with the first outage that it
        // overlaps.
        let source =
            |idle: &PrimaryOutage| leaderless.iter().position(|outage| outage.overlaps(idle));
        for (position, outage) in leaderless.iter().enumerate() {
            let cause = classify_outage(outage, state);
            findings.add_owned(cause, outage.owner(state), || {
                let is_affected = |idle: &&PrimaryOutage| source(idle) == Some(position);
                let affected: Vec<&PrimaryOutage> =
                    idle.iter().copied().filter(is_affected).collect();
                state.with_deciding_fact(self.shard_finding(cause, outage, &affected, state))
            });
        }

        // Those that overlap no such outage share one finding.
        let mut unattributed = idle.iter().copied().filter(|idle| source(idle).is_none());
        if let Some(first) = unattributed.next() {
            // `min` blames the servers before the client, and the scenario last.
            let owner = unattributed
                .clone()
                .map(|outage| outage.owner(state))
                .fold(first.owner(state), Owner::min);
            findings.add_owned(Cause::ClusterDown, owner, || {
                let all: Vec<&PrimaryOutage> = std::iter::once(first).chain(unattributed).collect();
                self.all_idle(&state.plan, &all)
            });
        }
    }
}

impl PrimaryOutage {
    fn owner(&self, state: &CheckState) -> Owner {
        // No fault forces Sentinel to make a primary its own replica, but an operator may do that.
        if self.is_self_inflicted && state.service.are_roles_automatic() {
            return Owner::Servers;
        }
        if !self.lasts_until_end {
            return state.service.owner_of_state(self.since..self.until);
        }
        state
            .service
            .owner_of_final_state(Some(self.shard), self.since..self.until, ELECTION_TIME)
    }

    fn overlaps(&self, other: &PrimaryOutage) -> bool {
        self.since < other.until && other.since < self.until
    }
}

impl NoPrimaryCheck {
    /// Records a finished outage if it was too long. `lasts` means that the end of the run finished
    /// it.
    fn close_outage(
        &mut self,
        shard: usize,
        (since, until): (Time, Time),
        lasts: bool,
        state: &CheckState,
    ) {
        if until.since(since) > self.allowed_duration {
            let mut its = state.primaries.shards().nodes_before(until, shard);
            self.outages.push(PrimaryOutage {
                shard,
                since,
                until,
                lasts_until_end: lasts,
                is_self_inflicted: self.is_self_inflicted,
                idle_primary: its.find(|node| state.role_log.was_primary(*node, since, until)),
            });
        }
    }

    /// Builds the finding for a shard without a primary. `affected` lists the other shards that
    /// answered `CLUSTERDOWN` meanwhile.
    fn shard_finding(
        &self,
        cause: Cause,
        outage: &PrimaryOutage,
        affected: &[&PrimaryOutage],
        state: &CheckState,
    ) -> RawFinding {
        let PrimaryOutage {
            shard,
            since,
            until,
            ..
        } = *outage;
        let span = describe_period(outage, state);
        let origin = match state.plan.cluster {
            Some(_) => format!(
                "The shard of {} had no primary",
                // A shard has the number of its first primary.
                state.plan.quoted_node(NodeId(shard as u16))
            ),
            None => "There was no primary".to_owned(),
        };
        let allowed = self.allowed_duration;
        let mut why = format!("{origin} {span}; {allowed} is allowed.");

        if state.plan.cluster.is_some() {
            let elections = ShardElections {
                state,
                shard,
                since,
                until,
            };
            why += &Wording(&state.plan).elections(&elections.diagnose());
        }

        if !affected.is_empty() {
            let (names, pronoun) = idle_nodes(&state.plan, affected);
            why += &format!(
                " Meanwhile {names} also served no commands, because {pronoun} considered the cluster down."
            );
        }

        let resigned = state.primary_lost_at(since, shard);
        let node = resigned.map_or(NodeId(shard as u16), |entry| entry.node);
        RawFinding::of_nodes(cause, since + allowed, why)
            .about_node(node)
            .during(since, until)
    }

    /// Builds the finding for primaries that considered the cluster down although every shard had
    /// one.
    fn all_idle(&self, plan: &Plan, outages: &[&PrimaryOutage]) -> RawFinding {
        let since = outages[0].since;
        let (names, pronoun) = idle_nodes(plan, outages);
        let lengths = outages
            .iter()
            .map(|outage| outage.until.since(outage.since));
        let longest = lengths.max().unwrap_or_default();
        let why = format!(
            "{names} served no commands for up to {longest}, from {since} on, because {pronoun} considered the cluster down."
        );
        let until = outages
            .iter()
            .map(|outage| outage.until)
            .fold(since, Time::max);
        RawFinding::of_nodes(Cause::ClusterDown, since + self.allowed_duration, why)
            .about_node(outages[0].idle_primary)
            .during(since, until)
    }
}

/// Classifies an outage by how it began.
fn classify_outage(outage: &PrimaryOutage, state: &CheckState) -> Cause {
    let resigned = state.primary_lost_at(outage.since, outage.shard);
    match resigned.map(|entry| entry.became) {
        Some(RoleTransition::Dead) => Cause::PrimaryDied,
        Some(RoleTransition::Replica | RoleTransition::Primary | RoleTransition::Forced) => {
            Cause::PrimaryDemoted
        }
        None if outage.since > Time::ZERO && state.plan.cluster.is_some() => Cause::ClusterDown,
        None => Cause::NeverOne,
    }
}

/// Returns the names of the idle primaries, and the pronoun for them.
fn idle_nodes(plan: &Plan, outages: &[&PrimaryOutage]) -> (String, &'static str) {
    let nodes = outages.iter().filter_map(|outage| outage.idle_primary);
    let mut names: Vec<_> = nodes
        .map(|node| plan.quoted_node(node).to_string())
        .collect();
    let mut seen = BTreeSet::new();
    names.retain(|name| seen.insert(name.clone()));
    let pronoun = if names.len() == 1 { "it" } else { "they" };
    (join_nodes(&names), pronoun)
}

/// Describes the length of an outage and the events at its two ends.
fn describe_period(outage: &PrimaryOutage, state: &CheckState) -> String {
    let PrimaryOutage { since, until, .. } = *outage;
    let lost = state.primary_lost_at(since, outage.shard);
    let from = lost.map(|entry| {
        let name = state.plan.quoted_node(entry.node);
        match entry.became {
            RoleTransition::Dead => format!(", when {name} died"),
            RoleTransition::Replica | RoleTransition::Primary | RoleTransition::Forced => {
                format!(", when {name} became a replica")
            }
        }
    });
    let from = from.unwrap_or_default();
    let lasted = until.since(since);
    if outage.lasts_until_end {
        return format!("for {lasted}: from {since}{from}, until the end of the run");
    }
    let to = state.role_log.promotion_at(until).map(|entry| {
        let name = state.plan.quoted_node(entry.node);
        format!(", when {name} became one")
    });
    let to = to.unwrap_or_default();
    format!("for {lasted}: from {since}{from}, until {until}{to}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::testing::plan;

    #[test]
    fn the_pronoun_agrees_with_the_number_of_idle_primaries() {
        let plan = plan("{}");
        let outage = |node| PrimaryOutage {
            is_self_inflicted: false,
            shard: usize::from(node),
            since: Time::ZERO,
            until: Time(1),
            lasts_until_end: false,
            idle_primary: Some(NodeId(node)),
        };
        let (first, second) = (outage(0), outage(1));
        assert_eq!(
            idle_nodes(&plan, &[&first, &first]),
            ("`old`".to_owned(), "it")
        );
        assert_eq!(
            idle_nodes(&plan, &[&first, &second, &first]),
            ("`old` and `new`".to_owned(), "they")
        );
    }
}
