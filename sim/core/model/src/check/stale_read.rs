//! The `stale-read` check: a read returned a value that had been overwritten before it was issued.

use super::event_kind::{EventKind, EventKinds};
use super::stale_values::{DetectedStaleRead, StaleReadDetector};
use super::transactions;
use super::{Cause, Check, CheckState, Findings, RawFinding};
use crate::trace::Event;
use rebound_engine::Time;
use rebound_scenario::results::{FindingDetail, Owner};
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{
    CommandKind, GateVerdict, NodeId, ReplicationStatus, Role, ServerEvent, StoredValue,
};

#[derive(Default)]
pub(super) struct StaleReadCheck {
    detector: StaleReadDetector,
    /// Indexed by host: the node that admitted its last read, and that node's replication status.
    served_by: Vec<Option<(NodeId, ReplicationStatus)>>,
}

impl Check for StaleReadCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[
        EventKind::ReadGate,
        EventKind::IssuedWrite,
        EventKind::Element,
        EventKind::Ended,
    ]);

    fn new(plan: &Plan) -> StaleReadCheck {
        StaleReadCheck {
            detector: StaleReadDetector::new(plan),
            served_by: vec![None; (plan.servers() + plan.clients()) as usize],
        }
    }

    fn applies_to(plan: &Plan) -> bool {
        let mut workloads = plan.groups.iter().map(|group| &group.workload);
        let has_reader = workloads.clone().any(|load| load.mix.reads_values());
        let has_writer = workloads.any(|load| load.most_writes() > 0);
        plan.has_external_clients() || (has_reader && has_writer)
    }

    fn memory(&self) -> u64 {
        self.detector.memory()
    }

    fn reset(&mut self, _plan: &Plan) {
        self.detector.reset();
        self.served_by.fill(None);
    }

    #[inline(always)]
    fn observe(&mut self, now: Time, event: &Event, state: &CheckState, findings: &mut Findings) {
        if let Event::Node(..) = event {
            self.on_gate_event(event);
        } else if let Some(stale) = self.detector.observe(now, event) {
            self.report(now, &stale, state, findings);
        }
    }
}

impl StaleReadCheck {
    /// Remembers the node that admits a read.
    #[inline(always)]
    fn on_gate_event(&mut self, event: &Event) {
        if let &Event::Node(
            node,
            ServerEvent::Gate {
                peer,
                command: CommandKind::Get | CommandKind::MGet,
                verdict: GateVerdict::Passed,
                belief: status,
                ..
            },
        ) = event
            && let Some(served_by) = self.served_by.get_mut(peer.0 as usize)
        {
            *served_by = Some((node, status));
        }
    }

    #[cold]
    fn report(
        &self,
        now: Time,
        stale: &DetectedStaleRead,
        state: &CheckState,
        findings: &mut Findings,
    ) {
        let status = self.server_status(&state.plan, stale);
        let cause = match status.map(|status| status.role) {
            Some(Role::Replica) => Cause::FromReplica,
            Some(Role::Primary) => Cause::FromPrimary,
            None => Cause::FromNode,
        };
        findings.mark_affected(cause, stale.command.0);
        let found = |why| RawFinding::of_command(cause, now, stale.command, why);

        // The read is stale because a write that was acknowledged has never been executed.
        let emptied_by = self
            .detector
            .write_record(stale.overwritten_by)
            .and_then(|write| {
                let (client, number, _) = write.command;
                state.transactions.emptied_by(client, number)
            });
        match emptied_by {
            Some(node) => findings.add_owned(cause, Owner::Servers, || {
                let reason = transactions::describe(&state.plan, node);
                found(format!("{} {reason}", self.describe(&state.plan, stale)))
                    .with_details([FindingDetail::RedirectInMulti])
            }),
            None => findings.add(cause, || found(self.describe(&state.plan, stale))),
        }
    }

    /// Returns the replication status of the node that replied. A node admits and answers a read in
    /// the same turn, so the status at the gate applies.
    fn server_status(&self, plan: &Plan, stale: &DetectedStaleRead) -> Option<ReplicationStatus> {
        let (client, ..) = stale.command;
        let (served_by, status) = self.served_by[plan.client_host(client).0 as usize]?;
        (Some(served_by) == plan.addresses.node(stale.from)).then_some(status)
    }

    fn describe(&self, plan: &Plan, stale: &DetectedStaleRead) -> String {
        let names = |write| {
            let (client, number, kind) = self.detector.write_record(write)?.command;
            let client = plan.client_name(client);
            Some(format!("{} #{number} of {client}", kind.name()))
        };
        let server = plan.names().quoted().listener(stale.from);
        let status = self.server_status(plan, stale);
        let status = status.map_or(String::new(), |status| format!(" ({status})"));
        let value = match stale.value {
            StoredValue::Text(write) => names(write).map(|write| format!("the value of {write}")),
            StoredValue::Absent
            | StoredValue::Number(_)
            | StoredValue::List(_)
            | StoredValue::Stream(_) => None,
        };
        let value = value.unwrap_or_else(|| "no value".to_owned());
        let key = plan.names().key(stale.key);
        let by = names(stale.overwritten_by).unwrap_or_default();
        let acknowledged = self
            .detector
            .write_record(stale.overwritten_by)
            .map_or(stale.issued, |written| written.acknowledged_at);
        let age = stale.issued.since(acknowledged);
        format!(
            "{server}{status} returned {value} for key {key}, although {by} had overwritten it. That write was acknowledged at {acknowledged}, {age} before this read was issued."
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Checks;
    use crate::check::testing::{gate, plan, read, write};
    use rebound_client::ClientId;
    use rebound_engine::Duration;
    use rebound_server::valkey::WriteId;

    fn at(millis: u64) -> Time {
        Time::ZERO + Duration::millis(millis)
    }

    /// The finding for a GET that returns the value of write 0 long after write 1.
    fn found(checks: &str, passed_by: u16) -> Vec<RawFinding> {
        let mut checks = Checks::new(&plan(checks), |_| true);
        for (number, from, until) in [(0, 0, 10), (1, 20, 30)] {
            for (at, event) in write(CommandKind::Set, number, 5, at(from), Some(at(until))) {
                checks.observe(at, &event);
            }
        }
        checks.observe(at(100), &gate(passed_by, GateVerdict::Passed));
        let event = read(5, StoredValue::Text(WriteId(0)), at(100), at(101));
        checks.observe(at(101), &event);
        checks.take_findings()
    }

    #[test]
    fn it_says_who_answered_with_what_and_how_old_that_was() {
        let found = found(r#"{"stale-read": {"enabled": true}}"#, 0);
        assert_eq!(found.len(), 1);
        assert_eq!(
            (found[0].at, found[0].command),
            (at(101), Some((ClientId(0), 99, CommandKind::Get)))
        );
        assert_eq!(
            found[0].why,
            "`old` (replica, failover-in-progress, link down) returned the value of SET #0 of app/0 for key 5, although SET #1 of app/0 had overwritten it. That write was acknowledged \
             at 0.030000s, 70ms before this read was issued."
        );
    }

    #[test]
    fn the_status_of_another_node_is_omitted() {
        let found = found(r#"{"stale-read": {"enabled": true}}"#, 1);
        assert!(
            found[0].why.starts_with("`old` returned"),
            "{}",
            found[0].why
        );
    }

    #[test]
    fn it_is_on_unless_turned_off() {
        assert_eq!(found("{}", 0).len(), 1);
        assert_eq!(found(r#"{"stale-read": {"enabled": false}}"#, 0), []);
    }
}
