//! The transactions whose `EXEC` has succeeded although the node had redirected their commands.
//!
//! Up to 8.0.0-rc1, a redirect does not abort a transaction (`processCommand`, server.c; PR 895). A
//! library that reads only the reply to `EXEC` reports a success.

use std::collections::BTreeMap;

use rebound_client::{ClientEvent, ClientId, CommandOutcome};
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{AddressBook, CommandKind, NodeId, ServerEvent};

use crate::trace::Event;

/// The redirects that clients have not followed, by client and command number.
#[derive(Default)]
pub(super) struct RedirectedTransactions {
    /// The node that sent the last redirect of an open command.
    open: BTreeMap<(ClientId, u32), NodeId>,
    emptied: BTreeMap<(ClientId, u32), NodeId>,
}

impl RedirectedTransactions {
    /// Returns whether a modelled client sends transactions. The judge of real clients reads every
    /// reply itself.
    pub(super) fn can_occur(plan: &Plan) -> bool {
        let mut groups = plan.groups.iter();
        groups.any(|group| group.workload.mix.multi > 0)
    }

    pub(super) fn on_redirect(&mut self, plan: &Plan, event: &Event) {
        if let Event::Node(node, ServerEvent::Gate { peer, number, .. }) = *event
            && let Some(command) = plan.client_at(peer).zip(number)
        {
            self.open.insert(command, node);
        }
    }

    /// Takes an event with which a client notices a redirect or ends a command.
    #[inline(always)]
    pub(super) fn on_progress(&mut self, event: &Event) {
        if !self.open.is_empty() {
            self.settle(event);
        }
    }

    #[inline(never)]
    fn settle(&mut self, event: &Event) {
        if let Event::Client(client, ClientEvent::Hop { command, .. }) = *event {
            self.open.remove(&(client, command));
        } else if let Event::Client(
            client,
            ClientEvent::Ended {
                command,
                kind,
                outcome,
                from,
                ..
            },
        ) = *event
            && let Some(node) = self.open.remove(&(client, command))
            && kind == CommandKind::Exec
            && outcome == CommandOutcome::Served
            && from == AddressBook::of(node)
        {
            self.emptied.insert((client, command), node);
        }
    }

    /// Returns the node that has answered this command with a successful, empty `EXEC`.
    pub(super) fn emptied_by(&self, client: ClientId, command: u32) -> Option<NodeId> {
        self.emptied.get(&(client, command)).copied()
    }
}

/// Describes an emptied transaction in one sentence.
pub(super) fn describe(plan: &Plan, node: NodeId) -> String {
    format!(
        "{} had answered the commands inside MULTI with REDIRECT, which did not abort the \
         transaction, so EXEC succeeded with an empty reply.",
        plan.quoted_node(node)
    )
}
