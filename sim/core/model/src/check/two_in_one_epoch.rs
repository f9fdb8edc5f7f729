//! The `two-in-one-epoch` check: two nodes have the same config epoch, so it cannot settle their
//! slot claims.

use super::event_kind::{EventKind, EventKinds};
use super::{Cause, Check, CheckState, Findings, RawFinding};
use crate::trace::Event;
use rebound_engine::Time;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{ClusterEvent, NodeId, ServerEvent};

/// The way in which a node obtained a config epoch.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum ConfigEpochSource {
    /// It won an election.
    Won,
    /// It bumped the epoch itself: after `TAKEOVER`, `SETSLOT`, or an epoch collision.
    Taken,
}

/// A node's acquisition of a config epoch.
#[derive(Copy, Clone, Debug)]
struct EpochClaim {
    at: Time,
    node: NodeId,
    epoch: u64,
    source: ConfigEpochSource,
}

#[derive(Default)]
pub(super) struct DuplicateConfigEpochCheck {
    claims: Vec<EpochClaim>,
}

impl Check for DuplicateConfigEpochCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Nodes]);

    fn applies_to(plan: &Plan) -> bool {
        plan.cluster.is_some()
    }

    #[cold]
    fn observe(&mut self, now: Time, event: &Event, state: &CheckState, findings: &mut Findings) {
        let Event::Node(node, ServerEvent::Cluster(what)) = *event else {
            return;
        };
        let (epoch, how) = if let ClusterEvent::ElectionWon { epoch } = what {
            (epoch, ConfigEpochSource::Won)
        } else if let ClusterEvent::EpochTaken { epoch, .. } = what {
            (epoch, ConfigEpochSource::Taken)
        } else {
            return;
        };
        let claim = EpochClaim {
            at: now,
            node,
            epoch,
            source: how,
        };

        let same = |other: &&EpochClaim| other.epoch == claim.epoch && other.node != claim.node;
        if let Some(first) = self.claims.iter().find(same) {
            let cause = match (first.source, claim.source) {
                (ConfigEpochSource::Won, ConfigEpochSource::Won) => Cause::BothWon,
                (ConfigEpochSource::Won, ConfigEpochSource::Taken)
                | (ConfigEpochSource::Taken, ConfigEpochSource::Won) => Cause::WonAndTaken,
                (ConfigEpochSource::Taken, ConfigEpochSource::Taken) => Cause::BothTaken,
            };
            findings.add(cause, || {
                let why = describe(first, &claim, state);
                RawFinding::of_nodes(cause, claim.at, why).about_node(claim.node)
            });
        }
        self.claims.push(claim);
    }
}

fn describe(first: &EpochClaim, second: &EpochClaim, state: &CheckState) -> String {
    let name = |claim: &EpochClaim| state.plan.quoted_node(claim.node);
    let votes = |claim: &EpochClaim| match state.role_log.vote_count(claim.node, claim.epoch) {
        0 => "nobody".to_owned(),
        1 => "1 node".to_owned(),
        votes => format!("{votes} nodes"),
    };
    let epoch = first.epoch;
    let had = match first.source {
        ConfigEpochSource::Won => "had won it",
        ConfigEpochSource::Taken => "had bumped to that epoch",
    };
    let now = match second.source {
        ConfigEpochSource::Won => format!("won the election of epoch {epoch}"),
        ConfigEpochSource::Taken => format!("bumped its config epoch to {epoch}"),
    };
    format!(
        "{} {now}, though {} {had} at {}. In that epoch {} had voted for {}, and {} for {}.",
        name(second),
        name(first),
        first.at,
        votes(first),
        name(first),
        votes(second),
        name(second),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::testing::{happens, shards};
    use crate::check::{CheckId, Checks};

    const A2: u16 = 3;
    const B2: u16 = 4;

    const fn taken(epoch: u64) -> ClusterEvent {
        ClusterEvent::EpochTaken { epoch, claim: None }
    }

    fn found(claims: &[(u16, ClusterEvent)]) -> Vec<String> {
        let only = |check| check == CheckId::TwoInOneEpoch;
        let mut checks = Checks::new(&shards("[]"), only);
        for (node, what) in claims {
            checks.observe(Time(1_000_000_000), &happens(*node, *what));
        }
        checks
            .take_findings()
            .into_iter()
            .map(|found| found.why)
            .collect()
    }

    #[test]
    fn distinct_epochs_are_clean() {
        let won = |epoch| ClusterEvent::ElectionWon { epoch };
        assert_eq!(found(&[(A2, won(8)), (B2, won(9)), (A2, won(9))]).len(), 1);
        assert_eq!(found(&[(A2, won(8)), (B2, won(9))]), [""; 0]);
        assert_eq!(found(&[(A2, won(8)), (A2, taken(8))]), [""; 0]);
    }

    #[test]
    fn it_says_who_had_voted_for_whom() {
        let to = NodeId(B2);
        assert_eq!(
            found(&[
                (A2, taken(9)),
                (1, ClusterEvent::Voted { to, epoch: 9 }),
                (2, ClusterEvent::Voted { to, epoch: 9 }),
                (B2, ClusterEvent::ElectionWon { epoch: 9 }),
            ]),
            [
                "`b2` won the election of epoch 9, though `a2` had bumped to that epoch at 1.000000s. In that epoch nobody had voted for `a2`, and 2 nodes for `b2`."
            ]
        );
    }
}
