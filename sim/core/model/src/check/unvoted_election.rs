//! The `unvoted-election` check: a cluster node wins an election without the votes of a majority.

use super::event_kind::{EventKind, EventKinds};
use super::{Cause, Check, CheckState, Findings, RawFinding};
use crate::trace::Event;
use rebound_diagnosis::words::count_votes;
use rebound_engine::Time;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{ClusterEvent, ServerEvent};

#[derive(Default)]
pub(super) struct UnvotedElectionCheck {
    /// The number of voting shards. It is unknown if the scenario moves slots.
    shards: Option<usize>,
}

impl Check for UnvotedElectionCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Nodes]);

    fn new(plan: &Plan) -> UnvotedElectionCheck {
        UnvotedElectionCheck {
            shards: voting_shards(plan),
        }
    }

    fn applies_to(plan: &Plan) -> bool {
        plan.cluster.is_some()
    }

    #[cold]
    fn observe(&mut self, now: Time, event: &Event, state: &CheckState, findings: &mut Findings) {
        let Event::Node(node, ServerEvent::Cluster(ClusterEvent::ElectionWon { epoch })) = *event
        else {
            return;
        };

        let votes = state.role_log.vote_count(node, epoch);
        // The number of voting shards is unknown if the scenario moves slots, so one vote will do.
        let needed = self.shards.map_or(1, |shards| shards / 2 + 1);
        if votes >= needed {
            return;
        }

        let earlier_epoch = state.role_log.last_voted(node, epoch);
        let cause = match earlier_epoch {
            Some(_) => Cause::OldVotes,
            None => Cause::TooFewVotes,
        };

        findings.add(cause, || {
            let majority = match self.shards {
                Some(shards) => format!("; a majority of {shards} shards is {needed}"),
                None => String::new(),
            };
            let mut why = format!(
                "{} won the election of epoch {epoch} with {} of that epoch{majority}.",
                state.plan.quoted_node(node),
                count_votes(votes)
            );
            if let Some(earlier_epoch) = earlier_epoch {
                let votes = count_votes(state.role_log.vote_count(node, earlier_epoch));
                why += &format!(" In epoch {earlier_epoch} it had received {votes}.");
            }
            RawFinding::of_nodes(cause, now, why).about_node(node)
        });
    }
}

/// Returns the number of shards that have slots and therefore vote, unless slots are moved.
fn voting_shards(plan: &Plan) -> Option<usize> {
    let slots = &plan.cluster.as_ref()?.slots;
    let changes_voters = plan.moves_slots()
        || plan.real.unassigns_slots()
        || plan
            .real
            .sends_cluster_subcommand(&["MIGRATESLOTS", "SETSLOT"]);
    (!changes_voters).then(|| slots.iter().filter(|own| !own.is_empty()).count())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::testing::{happens, shards};
    use crate::check::{CheckId, Checks};
    use rebound_server::valkey::NodeId;

    const A2: u16 = 3;

    /// Returns the findings when `a2` wins epoch 9 after these votes, given as voter and epoch.
    fn found(votes: &[(u16, u64)], timeline: &str) -> Vec<String> {
        let only = |check| check == CheckId::UnvotedElection;
        let mut checks = Checks::new(&shards(timeline), only);
        for (by, epoch) in votes {
            let to = NodeId(A2);
            let voted = ClusterEvent::Voted { to, epoch: *epoch };
            checks.observe(Time::ZERO, &happens(*by, voted));
        }
        let won = ClusterEvent::ElectionWon { epoch: 9 };
        checks.observe(Time::ZERO, &happens(A2, won));
        checks
            .take_findings()
            .into_iter()
            .map(|found| found.why)
            .collect()
    }

    #[test]
    fn a_majority_in_the_same_epoch_is_clean() {
        assert_eq!(found(&[(1, 9), (2, 9)], "[]"), [""; 0]);
    }

    #[test]
    fn votes_of_an_earlier_epoch_do_not_count() {
        assert_eq!(
            found(&[(1, 8), (2, 8), (2, 9)], "[]"),
            [
                "`a2` won the election of epoch 9 with 1 vote of that epoch; a majority of 3 shards is 2. In epoch 8 it had received 2 votes."
            ]
        );
    }

    #[test]
    fn after_a_reset_an_election_still_needs_one_vote() {
        let send = |command| {
            format!(r#"[{{"at": "1s", "do": {{"send": {{"node": "a2", "run": ["{command}"]}}}}}}]"#)
        };
        assert_eq!(found(&[(1, 9)], &send("CLUSTER INFO")).len(), 1);
        assert_eq!(found(&[(1, 9)], &send("cluster reset hard")), [""; 0]);
        assert_eq!(found(&[], &send("cluster reset hard")).len(), 1);
    }

    #[test]
    fn where_slots_are_moved_by_hand_one_vote_is_enough() {
        let moved = r#"[{"at": "1s", "do": {"command": {"node": "b", "run": ["CLUSTER SETSLOT 0 NODE b"]}}}]"#;
        assert_eq!(found(&[(1, 9)], moved), [""; 0]);
        assert_eq!(
            found(&[], moved),
            ["`a2` won the election of epoch 9 with no vote of that epoch."]
        );
    }
}
