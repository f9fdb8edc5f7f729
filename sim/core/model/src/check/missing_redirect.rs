//! The `missing-redirect` check: a replica in a cluster refuses a command with `READONLY`, although
//! its key says where to redirect it.
//!
//! `processCommand` redirects before it tests `replica-read-only` (8.0.1, server.c:3928 and 4056),
//! so only a command without keys, or a write from inside a script, can get that error.

use super::event_kind::{EventKind, EventKinds};
use super::{Check, CheckState, Findings, RawFinding, RunEnd};
use crate::trace::Event;
use rebound_engine::Time;
use rebound_scenario::results::{Cause, FindingDetail};
use rebound_scenario::scenario::{Plan, RawCommand};
use rebound_server::valkey::{
    CommandKind, ErrorKind, Flags, Gate, GateVerdict, NodeId, Reply, ServerEvent,
};

/// The error of `processCommand`. A script that fails with it appends its own position.
const READONLY: &str = "READONLY You can't write against a read only replica.";

#[derive(Default)]
pub(super) struct MissingRedirectCheck;

impl Check for MissingRedirectCheck {
    const SUBSCRIPTIONS: EventKinds =
        EventKinds::of(&[EventKind::ReadOnlyGate, EventKind::Control]);

    fn applies_to(plan: &Plan) -> bool {
        plan.cluster.is_some()
    }

    fn observe(&mut self, now: Time, event: &Event, state: &CheckState, findings: &mut Findings) {
        let (Event::Node(
            node,
            ServerEvent::Gate {
                command,
                verdict: GateVerdict::Rejected(Gate::ReadOnlyReplica, _),
                ..
            },
        )
        | Event::Node(
            node,
            ServerEvent::Operator {
                command,
                reply: Reply::Error(ErrorKind::ReadOnly),
                ..
            },
        )) = *event
        else {
            return;
        };
        if command.flags().any(Flags::WRITE) && command != CommandKind::FlushAll {
            report(
                &state.plan,
                now,
                node,
                command.name(),
                command.name(),
                findings,
            );
        }
    }

    fn end(&mut self, _: &RunEnd<'_>, state: &CheckState, findings: &mut Findings) {
        for (node, inspection) in state.inspections() {
            for reply in &inspection.replies {
                let command = &state.plan.real.commands[reply.command as usize];
                if reply.error.as_deref() == Some(READONLY) && has_keys(command) {
                    let name = command.argument(0).unwrap_or_default();
                    report(
                        &state.plan,
                        reply.at,
                        node,
                        name,
                        &format!("\"{command}\""),
                        findings,
                    );
                }
            }
        }
    }
}

#[cold]
fn report(plan: &Plan, at: Time, node: NodeId, name: &str, command: &str, findings: &mut Findings) {
    findings.add(Cause::ReadonlyError, || {
        let why = format!(
            "The replica {} answered {command} with READONLY. A cluster client expects MOVED.",
            plan.quoted_node(node)
        );
        RawFinding::of_nodes(Cause::ReadonlyError, at, why)
            .about_node(node)
            .with_details([FindingDetail::FailedCommand(
                name.to_ascii_lowercase().into(),
            )])
    });
}

/// Returns whether a command that can write names a key.
fn has_keys(command: &RawCommand) -> bool {
    let is_any = |names: &[&str]| names.iter().any(|name| command.is(name));
    if is_any(&["EVAL", "EVALSHA", "FCALL"]) {
        command.argument(2) != Some("0")
    } else {
        !is_any(&[
            "FLUSHALL", "FLUSHDB", "SWAPDB", "FUNCTION", "EXEC", "CLUSTER",
        ])
    }
}

#[cfg(test)]
mod tests {
    use rebound_scenario::results::CheckId;

    use super::*;
    use crate::check::Checks;
    use crate::check::testing::{findings_at, shards};
    use crate::inspection::RawCommandReply;

    fn checks(run: &str) -> Checks {
        let timeline =
            format!(r#"[{{"at": "1s", "do": {{"send": {{"node": "a2", "run": ["{run}"]}}}}}}]"#);
        Checks::new(&shards(&timeline), |check| {
            check == CheckId::MissingRedirect
        })
    }

    #[test]
    fn a_raw_command_is_flagged_if_it_has_keys_and_was_refused_before_it_ran() {
        let in_script = format!("{READONLY} script: 1f, on @user_script:1.");
        for (run, error, expected) in [
            ("HSET k f v", READONLY, 1),
            ("FCALL f 1 k", READONLY, 1),
            ("FCALL f 0", READONLY, 0),
            ("FLUSHDB", READONLY, 0),
            ("CLUSTER FLUSHSLOT 1", READONLY, 0),
            ("EVAL s 1 k", &in_script, 0),
            ("HSET k f v", "MOVED 7629 b:6379", 0),
        ] {
            let mut checks = checks(run);
            let reply = RawCommandReply {
                at: Time(1),
                command: 0,
                error: Some(error.to_owned()),
            };
            checks.inspected_state_mut(NodeId(3)).replies.push(reply);
            assert_eq!(
                findings_at(checks, Time(2)).len(),
                expected,
                "{run}: {error}"
            );
        }
    }

    #[test]
    fn a_clients_write_is_flagged_and_its_script_is_not() {
        let mut checks = checks("PING");
        for command in [CommandKind::Set, CommandKind::Eval, CommandKind::FlushAll] {
            let event = ServerEvent::Gate {
                peer: rebound_net::HostId(12),
                number: Some(0),
                command,
                verdict: GateVerdict::Rejected(Gate::ReadOnlyReplica, ErrorKind::ReadOnly),
                belief: rebound_server::valkey::ReplicationStatus::default(),
                rule_use: None,
            };
            checks.observe(Time(1), &Event::Node(NodeId(3), event));
        }
        assert_eq!(
            findings_at(checks, Time(2)),
            ["The replica `a2` answered SET with READONLY. A cluster client expects MOVED."]
        );
    }
}
