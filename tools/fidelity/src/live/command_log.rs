//! Converts the clients' trace events to the per-command (`op`) lines of a run's recording file.

use std::collections::BTreeMap;
use std::sync::Arc;

use rebound_engine::Time;
use rebound_host::reply::Resp;
use rebound_sim::client::{ClientEvent, ClientId, CommandOutcome};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::{Event, Record};
use rebound_sim::valkey::{NodeId, RedirectKind};
use rebound_view::RunState;
use serde_json::Value;

use super::context::{LiveRunState, node_letter};
use crate::recording::{FailedCommandAttempt, RecordedEvent, RecordedRedirect};

/// A command as it was first sent.
struct SentCommand {
    cmd: String,
    to: NodeId,
    /// The redirects that it has received.
    via: Vec<RedirectKind>,
}

/// The client commands that have not ended yet.
pub(crate) struct InFlightCommandTable {
    run: RunState,
    sent: BTreeMap<(ClientId, u32), SentCommand>,
}

impl InFlightCommandTable {
    pub fn new(plan: &Arc<Plan>) -> InFlightCommandTable {
        InFlightCommandTable {
            run: RunState::new(plan, plan.version),
            sent: BTreeMap::new(),
        }
    }

    /// Records a request. The first one after a command is issued is that command.
    pub fn sent(&mut self, id: ClientId, to: NodeId, words: &[String]) {
        // Skip the setup and topology commands that a library sends by itself.
        let is_housekeeping = matches!(
            words.first().map(String::as_str),
            Some("CLIENT" | "READONLY" | "ROLE" | "ASKING" | "CLUSTER")
        );
        if let Some(latest) = self.run.client(id).open().last()
            && !is_housekeeping
        {
            let sent = || SentCommand {
                cmd: words.join(" "),
                to,
                via: Vec::new(),
            };
            self.sent.entry((id, latest.number)).or_insert_with(sent);
        }
    }

    /// Handles a client's trace event, and writes an `op` line if a command ends.
    pub fn observe(
        &mut self,
        context: &LiveRunState,
        client: ClientId,
        now: Time,
        event: ClientEvent,
        last: Option<&Resp>,
    ) {
        self.run.observe(&Record {
            at: now,
            event: Event::Client(client, event),
        });

        if let ClientEvent::Hop { command, via, .. } = event
            && let Some(sent) = self.sent.get_mut(&(client, command))
        {
            sent.via.push(via);
        }
        let ClientEvent::Ended {
            command,
            kind,
            outcome,
            from,
            ..
        } = event
        else {
            return;
        };

        let sent = self.sent.remove(&(client, command));
        let Some(open) = self.run.client(client).command(command) else {
            return;
        };

        let answered = matches!(
            outcome,
            CommandOutcome::Served | CommandOutcome::Error(_) | CommandOutcome::Redirect
        );
        let failure = if answered { None } else { outcome.code() };
        let node = context.plan.addresses.node(from).unwrap_or(NodeId(0));
        let errs = failure.map(|code| {
            FailedCommandAttempt(node_letter(node), context.millis_at(now), code.to_owned())
        });

        let via = sent.iter().flat_map(|sent| &sent.via);
        let hops: Vec<RecordedRedirect> = (open.path.iter().zip(via))
            .map(|(hop, via)| {
                let (host, port) = context.real_address(hop.to);
                let text = format!("-{via} {host}:{port}");
                RecordedRedirect(node_letter(hop.from), context.millis_at(hop.at), text)
            })
            .collect();

        let first = open.path.first().map(|hop| hop.from);
        let start = sent.as_ref().map(|sent| sent.to).or(first);
        let policy = &context.plan.groups[context.plan.group_of(client.0).0].policy;
        let line = RecordedEvent::Op {
            // The client's setup: `capa` is `CLIENT CAPA redirect`, and `ro` is `READONLY`.
            kind: match (policy.capa, policy.readonly) {
                (true, true) => "capa+ro",
                (true, false) => "capa",
                (false, true) if context.plan.cluster.is_some() => "plain+ro",
                (false, _) => "plain",
            }
            .to_owned(),
            cmd: sent.map_or_else(|| kind.name().to_owned(), |sent| sent.cmd),
            t0: context.millis_at(open.issued_at),
            start: node_letter(start.unwrap_or(node)),
            node: node_letter(node),
            last: match last {
                Some(reply) if answered => reply.json(),
                _ => Value::Null,
            },
            red: open.hops,
            back: open.bounces,
            hops,
            nerr: u32::from(errs.is_some()),
            errs: errs.into_iter().collect(),
            lat: now.since(open.issued_at).as_nanos() as f64 / 1e6,
        };
        context.record_line(context.plan.client_name(client), line);
    }
}
