//! Detection of the moment at which a real server executes a `BLPOP` that then blocks.
//!
//! A blocked client is being served, whereas one that a pause has postponed has an outage. Neither
//! gets a reply, but only the first is in the server's table of timeouts.

use std::collections::BTreeSet;

use rebound_sim::real::{Context, Effect};
use rebound_sim::trace::Event;
use rebound_sim::valkey::{Command, GateVerdict, NodeId};

use super::clients::ServerSideClientConnection;
use super::deployment::RealServerDeployment;
use super::server::{StatusQueryKind, owner};
use crate::info;
use crate::kernel::FileId;
use crate::reply::Resp;

impl RealServerDeployment {
    /// Tracks whether the connection waits in a `BLPOP` that is not yet known to block.
    pub(super) fn watch_pop(&mut self, socket: FileId) {
        let (Some(connection), Some(process)) = (
            self.clients.get(&socket),
            &mut self.servers[owner(socket)].process,
        ) else {
            return;
        };
        if connection.waiting_pop().is_some() && !connection.blocked {
            process.waiting_pops.insert(socket);
        } else {
            process.waiting_pops.remove(&socket);
        }
    }

    /// Asks for the number of blocked clients, if a pop may have blocked. Returns whether it has.
    pub(super) fn ask_about_pops(&mut self, index: usize) -> bool {
        let Some(process) = &mut self.servers[index].process else {
            return false;
        };
        (process.waiting_pops).retain(|socket| self.clients.contains_key(socket));
        let asks = !process.waiting_pops.is_empty()
            && process.observer.is_idle()
            && process.machine.is_polling();
        if asks {
            process
                .observer
                .send(&["INFO", "clients"], StatusQueryKind::BlockedClients);
        }
        asks
    }

    /// Records that the waiting pops have passed the gates, if `INFO clients` counts all of them.
    pub(super) fn confirm_pops(
        &mut self,
        index: usize,
        node: NodeId,
        reply: &Resp,
        context: &mut Context<'_>,
    ) {
        let Some(process) = &mut self.servers[index].process else {
            return;
        };
        let text = reply.text().unwrap_or_default();
        let fields = info::fields(&text);
        let count = |name: &str| {
            let value = fields.get(name).and_then(|value| value.parse().ok());
            value.unwrap_or(0_usize)
        };
        let connections = (self.clients.iter())
            .filter(|(socket, _)| owner(**socket) == index)
            .map(|(_, connection)| &**connection);
        let known = connections.clone().filter(|connection| connection.blocked);
        let (exercising, with_timeout) = process.exercise.count_blocked();
        // A pop that a pause has postponed then blocks without its timeout (`blockForKeys`, 8.1.1,
        // blocked.c:406). Only `blocked_clients` counts it, but that field includes postponed
        // clients during a pause.
        let is_unpaused = if let Some(actions) = fields.get("paused_actions") {
            actions.starts_with("none")
        } else {
            // Servers before 8.1 lack that field, but a postponed pop adds no blocking key.
            let keys = count("total_blocking_keys").saturating_sub(exercising);
            keys > count_popped_keys(known.clone()) && keys >= count_popped_keys(connections)
        };
        let blocked = if is_unpaused {
            count("blocked_clients").saturating_sub(exercising)
        } else {
            count("clients_in_timeout_table").saturating_sub(with_timeout)
        };
        if blocked < known.count() + process.waiting_pops.len() {
            return;
        }
        for socket in std::mem::take(&mut process.waiting_pops) {
            let Some(connection) = self.clients.get_mut(&socket) else {
                continue;
            };
            connection.blocked = true;
            if let Some(request) = connection.waiting_pop() {
                let event = connection.gate(request, GateVerdict::Passed, process.monitor.belief());
                context
                    .effects
                    .push(Effect::Record(Event::Node(node, event)));
            } else {
                connection.blocked = false;
            }
        }
    }
}

/// Returns the number of distinct keys in the `BLPOP` commands that the connections wait in.
fn count_popped_keys<'a>(
    connections: impl Iterator<Item = &'a ServerSideClientConnection>,
) -> usize {
    let mut keys = BTreeSet::new();
    for pop in connections.filter_map(ServerSideClientConnection::waiting_pop) {
        if let Command::BlPop { key, .. } = pop.command {
            keys.insert(key);
        }
    }
    keys.len()
}
