//! The `early-unblock` check: a blocked command got `-UNBLOCKED` before there was a new primary.

use super::event_kind::{EventKind, EventKinds};
use super::{Cause, Check, CheckState, Findings, RawFinding};
use crate::trace::Event;
use rebound_engine::Time;
use rebound_net::{HostId, TcpEvent};
use rebound_server::valkey::{ErrorKind, Message, NodeId, Reply};

/// A period during which a node was a primary.
#[derive(Copy, Clone, Debug)]
struct PrimaryTerm {
    node: NodeId,
    from: Time,
    /// `None` while the node is still a primary.
    until: Option<Time>,
}

#[derive(Default)]
pub(super) struct EarlyUnblockCheck {
    /// All terms of the run. A reply is judged by its send time, so past terms are needed too.
    terms: Vec<PrimaryTerm>,
}

impl Check for EarlyUnblockCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Delivered, EventKind::Nodes]);

    #[inline]
    fn observe(&mut self, now: Time, event: &Event, state: &CheckState, findings: &mut Findings) {
        if let Event::Net(TcpEvent::Delivered {
            from,
            to,
            sent_at,
            message,
            ..
        }) = event
        {
            self.check_delivered_reply(now, (*from, *to), *sent_at, message, state, findings);
        } else if state.primaries.changed().is_some() {
            self.update_terms(now, state.primaries.serving());
        }
    }
}

impl EarlyUnblockCheck {
    /// Ends and begins terms to match the current `primaries`.
    fn update_terms(&mut self, now: Time, primaries: &[NodeId]) {
        let lasting = |term: &PrimaryTerm, node| term.until.is_none() && term.node == node;
        for term in &mut self.terms {
            if term.until.is_none() && !primaries.contains(&term.node) {
                term.until = Some(now);
            }
        }
        for node in primaries {
            if !self.terms.iter().any(|term| lasting(term, *node)) {
                self.terms.push(PrimaryTerm {
                    node: *node,
                    from: now,
                    until: None,
                });
            }
        }
    }

    /// Reports an `-UNBLOCKED` reply that was sent while its shard had no other primary.
    fn check_delivered_reply(
        &mut self,
        now: Time,
        (from, to): (HostId, HostId),
        sent_at: Time,
        message: &Message,
        state: &CheckState,
        findings: &mut Findings,
    ) {
        let Message::Reply {
            reply: Reply::Error(ErrorKind::Unblocked),
            ..
        } = message
        else {
            return;
        };

        // A node's host has the same number as the node.
        let node = NodeId(from.0 as u16);
        let shards = state.primaries.shards();
        let shard = shards.shard_before(sent_at, node);
        let is_other_primary = |term: &PrimaryTerm| {
            term.node != node
                && shards.shard_before(sent_at, term.node) == shard
                && term.from <= sent_at
                && term.until.is_none_or(|until| sent_at < until)
        };
        if self.terms.iter().any(is_other_primary) {
            return;
        }

        if let Some(client) = state.plan.client_at(to) {
            findings.mark_affected(Cause::NoPrimaryYet, client);
        }
        findings.add(Cause::NoPrimaryYet, || {
            let why = format!(
                "{} unblocked the client's blocked command with an error at {sent_at}, when no other node was a primary: the client had no primary to retry on.",
                state.plan.quoted_node(node)
            );
            let mut found = RawFinding::of_nodes(Cause::NoPrimaryYet, now, why).about_node(node);
            found.client = state.plan.client_at(to);
            found
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::testing::{plan, role};
    use crate::check::{CheckId, Checks};
    use rebound_client::ClientId;
    use rebound_engine::Duration;
    use rebound_net::ConnId;
    use rebound_server::valkey::{RequestTag, Role};

    const OLD: u16 = 0;
    const NEW: u16 = 1;
    const UNBLOCKED: Reply = Reply::Error(ErrorKind::Unblocked);

    fn at(millis: u64) -> Time {
        Time::ZERO + Duration::millis(millis)
    }

    /// The check, after these changes of the primaries.
    fn after(changes: &[(u64, u16, Role)]) -> Checks {
        judging(r#"{"early-unblock": {"enabled": true}}"#, changes)
    }

    fn judging(configured: &str, changes: &[(u64, u16, Role)]) -> Checks {
        let mut checks = Checks::new(&plan(configured), |check| check == CheckId::EarlyUnblock);
        for (then, node, now_is) in changes {
            checks.observe(at(*then), &role(*node, *now_is).event);
        }
        checks
    }

    /// Returns the findings for a reply that `old` sends at this time and that arrives 5 ms later.
    fn said(checks: &mut Checks, sent: u64, reply: Reply) -> Vec<RawFinding> {
        let delivered = TcpEvent::Delivered {
            conn: ConnId {
                index: 0,
                generation: 0,
            },
            from: HostId(0),
            to: HostId(2),
            sent_at: at(sent),
            message: Message::Reply {
                tag: RequestTag::own(0),
                reply,
            },
        };
        checks.observe(at(sent + 5), &Event::Net(delivered));
        checks.take_findings()
    }

    #[test]
    fn unblocking_before_a_promotion_is_reported() {
        let mut checks = after(&[(0, OLD, Role::Primary), (10, OLD, Role::Replica)]);
        let found = said(&mut checks, 10, UNBLOCKED);
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].client, Some(ClientId(0)));
        assert_eq!(
            found[0].why,
            "`old` unblocked the client's blocked command with an error at 0.010000s, when no other node was a primary: the client had no primary to retry on."
        );
    }

    #[test]
    fn the_unblocking_node_does_not_count_as_a_new_primary() {
        let mut checks = after(&[(0, OLD, Role::Primary)]);
        assert_eq!(said(&mut checks, 1, UNBLOCKED).len(), 1);
    }

    #[test]
    fn unblocking_after_a_promotion_is_clean() {
        let mut checks = after(&[
            (0, OLD, Role::Primary),
            (10, NEW, Role::Primary),
            (20, OLD, Role::Replica),
        ]);
        assert_eq!(said(&mut checks, 10, UNBLOCKED), []);
        assert_eq!(said(&mut checks, 25, UNBLOCKED), []);
    }

    #[test]
    fn what_counts_is_the_time_of_sending() {
        let mut checks = after(&[
            (0, OLD, Role::Primary),
            (10, OLD, Role::Replica),
            (12, NEW, Role::Primary),
            (14, NEW, Role::Replica),
        ]);
        assert_eq!(said(&mut checks, 11, UNBLOCKED).len(), 1);
        assert_eq!(said(&mut checks, 13, UNBLOCKED), []);
    }

    #[test]
    fn other_replies_are_ignored() {
        let mut checks = after(&[]);
        assert_eq!(said(&mut checks, 1, Reply::Error(ErrorKind::ReadOnly)), []);
    }

    #[test]
    fn it_is_off_unless_turned_on() {
        assert_eq!(said(&mut judging("{}", &[]), 1, UNBLOCKED), []);
    }
}
