//! The `stale-redirect` check: a client followed a redirect to a node that was not a primary.

use super::event_kind::{EventKind, EventKinds};
use super::primaries::NodeRoleOrDown;
use super::{Cause, Check, CheckState, Findings, RawFinding};
use crate::trace::Event;
use rebound_client::ClientEvent;
use rebound_engine::Time;

#[derive(Default)]
pub(super) struct StaleRedirectCheck {
    /// The number of stale redirects so far.
    stale_count: u64,
}

impl Check for StaleRedirectCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Hop]);

    #[cold]
    fn observe(&mut self, now: Time, event: &Event, state: &CheckState, findings: &mut Findings) {
        let primaries = &state.primaries;
        let Event::Client(
            client,
            ClientEvent::Hop {
                command,
                kind,
                from,
                to,
                via,
                belief,
                hops,
                is_followed: true,
                ..
            },
        ) = *event
        else {
            return;
        };
        // A real client's hop leads to the node that it went to, which may not be the named one.
        let observed = state.plan.observed_hops(client, command);
        let to = observed.get(hops as usize - 1).map_or(to, |hop| hop.named);

        // The event does not say to which node a DNS name resolves.
        if state.plan.dns_name_at(to).is_some() {
            return;
        }
        let target = state.node_at(to, now);
        let (cause, was) = match target.map(|node| primaries.status_of(node)) {
            Some(NodeRoleOrDown::Primary) => return,
            Some(NodeRoleOrDown::Replica) => (Cause::ToReplica, "which was a replica"),
            Some(NodeRoleOrDown::Gone) => (Cause::ToDeadNode, "which was not running"),
            None => (Cause::ToNobody, "where no server of the scenario listens"),
        };

        self.stale_count += 1;
        if self.stale_count <= state.plan.checks.stale_redirect.most {
            return;
        }

        findings.mark_affected(cause, client);
        findings.add(cause, || {
            let names: Vec<_> = primaries
                .in_shard_of(target.unwrap_or(from))
                .map(|primary| state.plan.quoted_node(primary).to_string())
                .collect();
            let others = if names.is_empty() {
                "there was no primary".to_owned()
            } else {
                format!("the primary was {}", names.join(" and "))
            };
            let to = state.plan.names().quoted().listener(to);
            let why = format!(
                "{from} ({belief}) redirected the client to {to}{by}, {was} when the client \
                 followed; {others}.",
                from = state.plan.quoted_node(from),
                by = via.slot().map_or(String::new(), |_| format!(" by {via}")),
            );
            RawFinding::of_command(cause, now, (client, command, kind), why).about_node(from)
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::testing::{crashed, plan, role};
    use crate::check::{CheckId, Checks};
    use crate::trace::Record;
    use rebound_client::ClientId;
    use rebound_engine::Duration;
    use rebound_server::valkey::{
        Addr, CommandKind, FailoverState, LinkState, NodeId, RedirectKind, ReplicationStatus, Role,
    };

    fn hop(to: Addr) -> Record {
        Record {
            at: Time::ZERO + Duration::secs(1),
            event: Event::Client(
                ClientId(0),
                ClientEvent::Hop {
                    is_followed: true,
                    command: 7,
                    kind: CommandKind::Get,
                    from: NodeId(0),
                    to,
                    via: RedirectKind::Redirect,
                    hops: 1,
                    bounce: false,
                    belief: ReplicationStatus {
                        role: Role::Replica,
                        failover: FailoverState::InProgress,
                        link: LinkState::Down,
                    },
                },
            ),
        }
    }

    /// Returns the findings for a redirect to an address after these records.
    fn said(most: u64, before: &[Record], hops: &[Addr]) -> (u64, Vec<RawFinding>) {
        let plan = plan(&format!(
            r#"{{"stale-redirect": {{"enabled": true, "most": {most}}}}}"#
        ));
        let mut checks = Checks::new(&plan, |check| check == CheckId::StaleRedirect);
        let hops: Vec<_> = hops.iter().map(|to| hop(*to)).collect();
        for record in before.iter().chain(&hops) {
            checks.observe(record.at, &record.event);
        }
        let total = checks.total(CheckId::StaleRedirect);
        (total, checks.take_findings())
    }

    #[test]
    fn a_primary_is_where_a_redirect_should_lead() {
        let roles = [role(0, Role::Replica), role(1, Role::Primary)];
        assert_eq!(said(0, &roles, &[Addr(1)]).0, 0);
    }

    #[test]
    fn a_replica_is_named_with_the_node_that_redirected() {
        let roles = [role(0, Role::Replica), role(1, Role::Replica)];
        let (total, found) = said(0, &roles, &[Addr(1)]);
        assert_eq!(total, 1);
        assert_eq!(found[0].command, Some((ClientId(0), 7, CommandKind::Get)));
        assert_eq!(
            found[0].why,
            "`old` (replica, failover-in-progress, link down) redirected the client to `new`, which was a replica when the client followed; there was no primary."
        );
    }

    #[test]
    fn a_redirect_to_a_dead_primary_is_stale() {
        let records = [role(0, Role::Primary), role(1, Role::Primary), crashed(1)];
        let (total, found) = said(0, &records, &[Addr(1)]);
        assert_eq!(total, 1);
        assert!(found[0].why.contains("`new`, which was not running when"));
        assert!(found[0].why.ends_with("; the primary was `old`."));
    }

    #[test]
    fn only_those_beyond_what_is_allowed_count() {
        let roles = [role(0, Role::Replica), role(1, Role::Replica)];
        let hops = [Addr(1); 30];
        let (total, found) = said(4, &roles, &hops);
        assert_eq!((total, found.len()), (26, 10));
    }

    #[test]
    fn nothing_is_said_when_it_is_off() {
        let plan = plan("{}");
        let mut checks = Checks::new(&plan, |_| true);
        let hop = hop(Addr(1));
        checks.observe(hop.at, &hop.event);
        assert_eq!(checks.total(CheckId::StaleRedirect), 0);
    }
}
