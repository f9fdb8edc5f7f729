//! `two-primaries`: two nodes, in a cluster two of one shard, accept writes at the same time.

use std::sync::Arc;

use super::listed::listed;
use super::primaries::Standing;
use super::topic::{Topic, Topics};
use super::{Cause, Check, Ending, Findings, Found, Known};
use crate::trace::Event;
use rebound_client::{CommandOutcome, Note as ClientNote};
use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::NodeId;

/// A period in which a shard has several primaries.
#[derive(Clone, Debug)]
struct Together {
    since: Time,
    /// The current primaries.
    now: Vec<NodeId>,
    /// Every node that was a primary during the period, in order of appearance.
    all: Vec<NodeId>,
    /// The largest number of simultaneous primaries.
    most: usize,
    /// The node whose promotion began the period.
    newcomer: Option<NodeId>,
}

pub(super) struct TwoPrimaries {
    plan: Arc<Plan>,
    allowed: Duration,
    /// Indexed by shard. There are no more shards than nodes.
    together: Vec<Option<Together>>,
    /// `true` while any shard has several primaries.
    any: bool,
    /// Indexed by node: the writes that it acknowledged since its shard has had several primaries.
    acknowledged: Vec<u64>,
}

impl Check for TwoPrimaries {
    const LISTENS: Topics = Topics::of(&[Topic::Nodes, Topic::Ended]);

    fn new(plan: &Arc<Plan>) -> TwoPrimaries {
        TwoPrimaries {
            plan: plan.clone(),
            allowed: plan.checks.two_primaries.allowed_for,
            together: vec![None; plan.nodes.len()],
            any: false,
            acknowledged: vec![0; plan.nodes.len()],
        }
    }

    fn reset(&mut self) {
        self.together.fill(None);
        self.any = false;
    }

    #[inline]
    fn observe(&mut self, now: Time, event: &Event, known: &Known, findings: &mut Findings) {
        if let Event::Client(..) = event {
            if self.any {
                self.acknowledge(event);
            }
        } else if let Some((shard, accepting)) = known.primaries.changed() {
            self.change(now, shard, accepting, known, findings);
        }
    }

    fn end(&mut self, ending: &Ending<'_>, _known: &Known, findings: &mut Findings) {
        for together in self.together.iter().flatten() {
            self.judge(ending.at, together, "the end of the run", findings);
        }
    }
}

impl TwoPrimaries {
    /// Counts the acknowledged writes of a command that ended.
    #[cold]
    fn acknowledge(&mut self, event: &Event) {
        if let Event::Client(
            _,
            ClientNote::Ended {
                outcome: CommandOutcome::Served,
                writes,
                from,
                ..
            },
        ) = event
            && let Some(node) = self.plan.addresses.node(*from)
        {
            self.acknowledged[usize::from(node.0)] += u64::from(writes.count);
        }
    }

    /// Begins, extends or ends the overlap of `shard` after its primaries changed.
    fn change(
        &mut self,
        now: Time,
        shard: usize,
        primaries: &[NodeId],
        known: &Known,
        findings: &mut Findings,
    ) {
        if primaries.len() > 1 {
            let newcomer = known.chronicle.promoted(now).map(|moment| moment.node);
            self.more(now, shard, primaries, newcomer);
            return;
        }
        let Some(together) = self.together[shard].take() else {
            return;
        };
        self.any = self.together.iter().any(Option::is_some);
        let gone = together.now.iter().find(|node| !primaries.contains(node));
        let until = gone.map_or(String::new(), |node| {
            let name = self.plan.node_name(*node);
            match known.primaries.of(*node) {
                Standing::Replica => format!("{name} became a replica"),
                Standing::Gone => format!("{name} was down"),
                Standing::Primary => format!("{name} accepted no more"),
            }
        });
        self.judge(now, &together, &until, findings);
    }

    /// Records that `shard` has several `primaries`.
    fn more(&mut self, now: Time, shard: usize, primaries: &[NodeId], newcomer: Option<NodeId>) {
        let acknowledged = &mut self.acknowledged;
        let together = self.together[shard].get_or_insert_with(|| Together {
            since: now,
            now: Vec::new(),
            all: Vec::new(),
            most: 0,
            newcomer,
        });
        for node in primaries {
            if !together.all.contains(node) {
                together.all.push(*node);
                acknowledged[usize::from(node.0)] = 0;
            }
        }
        together.now.clear();
        together.now.extend(primaries);
        together.most = together.most.max(primaries.len());
        self.any = true;
    }

    fn judge(&self, now: Time, together: &Together, until: &str, findings: &mut Findings) {
        let Together { since, all, .. } = together;
        let lasted = now.since(*since);
        if lasted <= self.allowed {
            return;
        }
        let writes = |node: &&NodeId| self.acknowledged[usize::from(node.0)] > 0;
        let cause = match all.iter().filter(writes).count() {
            0 => Cause::NoneWritten,
            1 => Cause::OneWritten,
            _ => Cause::SeveralWritten,
        };
        findings.add(cause, || {
            let names: Vec<&str> = all.iter().map(|node| self.plan.node_name(*node)).collect();
            let how = if together.most == all.len() {
                "were primaries at the same time".to_owned()
            } else {
                format!("were primaries, {} at a time,", together.most)
            };
            let why = format!(
                "{} {how} for {lasted}, until {until}. {}",
                listed(&names),
                self.who_wrote(all)
            );
            Found::of_nodes(cause, *since, why)
                .about(together.newcomer.unwrap_or(all[0]))
                .during(*since, now)
        });
    }

    /// Describes how many writes each of `nodes` acknowledged during the overlap.
    fn who_wrote(&self, nodes: &[NodeId]) -> String {
        let writes = |node: &NodeId| self.acknowledged[usize::from(node.0)];
        if nodes.iter().all(|node| writes(node) == 0) {
            return "No client had a write acknowledged in that time.".to_owned();
        }
        let by = |node: &NodeId| {
            let name = self.plan.node_name(*node);
            match writes(node) {
                0 => format!("none by {name}"),
                writes => format!("{writes} by {name}"),
            }
        };
        let all: Vec<String> = nodes.iter().map(by).collect();
        format!(
            "Writes that clients had acknowledged in that time: {}.",
            listed(&all)
        )
    }
}
