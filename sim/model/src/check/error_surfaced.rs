//! The `error-surfaced` check: an error caused by the failover reached an application.

use std::sync::Arc;

use super::event_kind::{EventKind, EventKinds};
use super::{Cause, Check, CheckState, Findings, RawFinding, RunEnd};
use crate::trace::Event;
use rebound_client::{ClientEvent, ClientId, CommandOutcome};
use rebound_engine::Time;
use rebound_scenario::scenario::Plan;
use rebound_server::text::grouped;
use rebound_server::valkey::{Addr, CommandKind, ErrorKind, NodeId};

/// The occurrences of one error code.
#[derive(Clone, Debug)]
struct ErrorCount {
    code: &'static str,
    text: &'static str,
    count: u64,
    first: (Time, (ClientId, u32, CommandKind)),
    /// The node that sent the first one, if it was a reply.
    node: Option<NodeId>,
    last_at: Time,
}

pub(super) struct ErrorSurfacedCheck {
    plan: Arc<Plan>,
    kinds: Vec<ErrorCount>,
}

impl Check for ErrorSurfacedCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Ended]);

    fn new(plan: &Arc<Plan>) -> ErrorSurfacedCheck {
        ErrorSurfacedCheck {
            plan: Arc::clone(plan),
            kinds: Vec::new(),
        }
    }

    #[inline]
    fn observe(&mut self, now: Time, event: &Event, _state: &CheckState, findings: &mut Findings) {
        if let Event::Client(
            client,
            ClientEvent::Ended {
                command,
                kind,
                outcome,
                from,
                ..
            },
        ) = *event
            && outcome != CommandOutcome::Served
        {
            self.add(now, (client, command, kind), (outcome, from), findings);
        }
    }

    fn end(&mut self, _ending: &RunEnd<'_>, _state: &CheckState, findings: &mut Findings) {
        for kind in &self.kinds {
            let (at, command) = kind.first;
            let cause = Cause::Error(kind.code);
            findings.add(cause, || {
                // A cluster sends no error of that name, but `MOVED` and `ASK`.
                let is_cluster_redirect = self.plan.cluster.is_some()
                    && CommandOutcome::Redirect.code() == Some(kind.code);
                let name = if is_cluster_redirect {
                    "redirect"
                } else {
                    kind.code
                };
                let more = match kind.count {
                    1 => format!("The only {name} error"),
                    count => format!("The first of {} {name} errors", grouped(count)),
                };
                let from = kind
                    .node
                    .map(|node| format!(" from {}", self.plan.node_name(node)));
                // The wire does not show what a real library has told its caller.
                let (subject, end) = if self.plan.is_external(command.0) {
                    ("client", ", and did not send the request again")
                } else {
                    ("application", "")
                };
                let recording = self
                    .plan
                    .visit
                    .as_ref()
                    .filter(|_| kind.text == ErrorKind::Other.text());
                let reply =
                    recording.and_then(|clients| clients.command_error(command.0, command.1));
                // Only a server's reply starts with a dash, and only that is a quotation.
                let error = match reply.or(kind.text.strip_prefix('-')) {
                    Some(reply) => format!("\"{reply}\""),
                    None => kind.text.to_owned(),
                };
                let why = format!(
                    "{more}: the {subject} got {error}{}{end}.",
                    from.unwrap_or_default()
                );
                RawFinding::of_command(cause, at, command, why)
                    .about_node(kind.node)
                    .during(at, kind.last_at)
            });
        }
    }
}

impl ErrorSurfacedCheck {
    #[cold]
    fn add(
        &mut self,
        at: Time,
        command: (ClientId, u32, CommandKind),
        (outcome, from): (CommandOutcome, Addr),
        findings: &mut Findings,
    ) {
        let Some(code) = outcome.code() else { return };
        // An application that uses one key as two types gets these with or without a failover.
        let own_fault = matches!(
            outcome,
            CommandOutcome::Error(ErrorKind::WrongType | ErrorKind::NotHyperLogLog)
        );
        let ignore = &self.plan.checks.error_surfaced.ignore;
        if own_fault || ignore.iter().any(|ignored| ignored == code) {
            return;
        }
        findings.mark_affected(Cause::Error(code), command.0);
        if let Some(kind) = self.kinds.iter_mut().find(|kind| kind.code == code) {
            kind.count += 1;
            kind.last_at = at;
            return;
        }
        let text = match outcome {
            CommandOutcome::Error(error) => error.text(),
            CommandOutcome::Served => "",
            CommandOutcome::Redirect => "an unfollowed redirect",
            CommandOutcome::TimedOut => "no reply in time",
            CommandOutcome::Disconnected => "a connection error",
            CommandOutcome::Unreachable => "no connection",
        };
        let is_reply = matches!(outcome, CommandOutcome::Error(_) | CommandOutcome::Redirect);
        self.kinds.push(ErrorCount {
            code,
            text,
            count: 1,
            first: (at, command),
            node: self.plan.addresses.node(from).filter(|_| is_reply),
            last_at: at,
        });
    }
}
