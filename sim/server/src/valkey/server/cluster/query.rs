//! Routing of commands by hash slot (`getNodeByQuery`, `clusterRedirectClient`,
//! `clusterRedirectBlockedClientIfNeeded`, 8.0.1, cluster.c:978–1290).

use super::Cluster;
use crate::valkey::address::NodeId;
use crate::valkey::command::Command;
use crate::valkey::command_table::{CommandKind, Flags};
use crate::valkey::data::Value;
use crate::valkey::defect::Defect;
use crate::valkey::error::ErrorKind;
use crate::valkey::gate::Gate;
use crate::valkey::hash_slot::HashSlot;
use crate::valkey::message::{Reply, Request, Tag};
use crate::valkey::note::{ClusterHealth, GateVerdict};
use crate::valkey::redirect::{Redirect, RedirectKind};
use crate::valkey::server::client::Blocked;
use crate::valkey::server::{ConnSlot, Server, Turn};

/// The node that serves a command.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum Serves {
    /// This node.
    Myself,
    /// Another node owns the slot: `-MOVED`.
    Moved(HashSlot, NodeId),
    /// Another node serves this one command: `-ASK`.
    Ask(HashSlot, NodeId),
    /// No node can serve it, for this reason.
    Nobody(ErrorKind),
}

/// A summary of the keys of a query seen so far.
#[derive(Copy, Clone, Debug, Default)]
struct Keys {
    missing: bool,
    existing: bool,
    different: bool,
}

impl Server {
    /// Evaluates [`Gate::ClusterRedirect`], and returns whether it redirected or rejected the
    /// command. In every version that aborts a transaction.
    #[inline(never)]
    pub(in crate::valkey::server) fn sent_elsewhere(
        &mut self,
        slot: ConnSlot,
        request: Request,
        flags: Flags,
        turn: &mut Turn<'_>,
    ) -> bool {
        let Some(cluster) = &self.cluster else {
            return false;
        };
        let serves = self.get_node_by_query(cluster, slot, request.command, flags, turn);
        let gate = Gate::ClusterRedirect;
        let verdict = match serves {
            Serves::Myself => return false,
            Serves::Moved(_, node) | Serves::Ask(_, node) => {
                GateVerdict::Redirected(gate, turn.endpoint(node))
            }
            Serves::Nobody(error) => GateVerdict::Rejected(gate, error),
        };
        let kind = request.command.kind();
        self.trace_gate(slot, (request.tag, kind), verdict, turn);
        self.forget_asking(slot, kind, verdict);
        self.spoil(slot, kind);
        if let Some(reply) = self.redirection(serves, turn) {
            self.reply(slot, request.tag, reply, turn);
        }
        true
    }

    /// `getNodeByQuery` (8.0.1, cluster.c:978) returns the slot's owner, unless the slot is
    /// migrating, the keys span several slots, or the cluster is down. `EXEC` is routed by the keys
    /// and flags of all queued commands.
    fn get_node_by_query(
        &self,
        cluster: &Cluster,
        slot: ConnSlot,
        command: Command,
        flags: Flags,
        turn: &Turn<'_>,
    ) -> Serves {
        let client = &self.clients[slot.0 as usize];
        let alone = [(Tag::own(0), command)];
        let commands = if command.kind() != CommandKind::Exec {
            alone.as_slice()
        } else if client.in_multi {
            client.queue.as_slice()
        } else {
            return Serves::Myself;
        };
        let mut found: Option<(HashSlot, NodeId, u32)> = None;
        let (mut migrating, mut importing) = (None, false);
        let mut keys = Keys::default();
        for (_, command) in commands {
            for key in turn.keys_of(*command) {
                let of = HashSlot::of_key(key, cluster.spec.keys_per_tag);
                if let Some((slot, _, first)) = found {
                    if of != slot {
                        return Serves::Nobody(ErrorKind::CrossSlot);
                    }
                    keys.different |= key != first;
                } else {
                    let Some(owner) = cluster.owners.of(of) else {
                        return Serves::Nobody(ErrorKind::ClusterDownUnbound);
                    };
                    found = Some((of, owner, key));
                    if cluster.myself().is_primary() || client.readonly {
                        migrating = cluster
                            .migrating_to(of)
                            .filter(|_| owner == cluster.my_primary());
                        importing = migrating.is_none() && cluster.importing_from(of).is_some();
                    }
                }
                if migrating.is_some() || importing {
                    match self.data.get(key) {
                        Value::Absent => keys.missing = true,
                        Value::Text(_) | Value::Number(_) | Value::List(_) | Value::Stream(_) => {
                            keys.existing = true;
                        }
                    }
                }
            }
        }
        let Some((hash_slot, owner, _)) = found else {
            return Serves::Myself;
        };
        if cluster.state != ClusterHealth::Ok && !turn.has(Defect::DownClusterServes) {
            if !turn.config.cluster_allow_reads_when_down {
                return Serves::Nobody(ErrorKind::ClusterDown);
            }
            if flags.any(Flags::WRITE) {
                return Serves::Nobody(ErrorKind::ClusterDownReadOnly);
            }
        }
        if let Some(target) = migrating
            && keys.missing
            && !turn.has(Defect::AskUnsaid)
        {
            return if keys.existing && turn.behaviour.redis.half_moved_waits {
                Serves::Nobody(ErrorKind::TryAgain)
            } else {
                Serves::Ask(hash_slot, target)
            };
        }
        if importing && client.asking {
            return if keys.different && keys.missing {
                Serves::Nobody(ErrorKind::TryAgain)
            } else {
                Serves::Myself
            };
        }
        let replica = !cluster.myself().is_primary();
        let served = client.readonly && !turn.has(Defect::ReadersRedirected);
        let reads_here =
            served && !flags.any(Flags::WRITE) && replica && cluster.my_primary() == owner;
        if owner == cluster.me || reads_here {
            Serves::Myself
        } else if turn.has(Defect::MovedToFirstOwner) {
            Serves::Moved(hash_slot, cluster.node(owner).shard)
        } else {
            Serves::Moved(hash_slot, owner)
        }
    }

    /// Returns the reply of `clusterRedirectClient`, or `None` if this node serves the command.
    fn redirection(&self, serves: Serves, turn: &Turn<'_>) -> Option<Reply> {
        let redirect = |kind, node| {
            let redirect = Redirect::new(kind, turn.endpoint(node), self.belief());
            Some(Reply::Redirect(redirect))
        };
        match serves {
            Serves::Myself => None,
            Serves::Moved(slot, node) => redirect(RedirectKind::Moved(slot), node),
            Serves::Ask(slot, node) => redirect(RedirectKind::Ask(slot), node),
            Serves::Nobody(error) => Some(Reply::Error(error)),
        }
    }

    /// Routes a client that is blocked on `key` (`clusterRedirectBlockedClientIfNeeded`, 8.0.1,
    /// cluster.c:1228).
    fn blocked_elsewhere(&self, cluster: &Cluster, key: u32) -> Serves {
        if cluster.state != ClusterHealth::Ok {
            return Serves::Nobody(ErrorKind::ClusterDown);
        }
        let slot = HashSlot::of_key(key, cluster.spec.keys_per_tag);
        let owner = cluster.owners.of(slot);
        if owner == Some(cluster.me) || cluster.importing_from(slot).is_some() {
            return Serves::Myself;
        }
        match owner {
            Some(owner) => Serves::Moved(slot, owner),
            None => Serves::Nobody(ErrorKind::ClusterDownUnbound),
        }
    }

    /// Redirects a blocked client if this node no longer serves its key. The connection stays open.
    /// After `READONLY`, a replica of the slot's owner keeps serving a read.
    pub(in crate::valkey::server) fn redirect_blocked_client_if_needed(
        &mut self,
        slot: ConnSlot,
        turn: &mut Turn<'_>,
    ) {
        let client = &self.clients[slot.0 as usize];
        let (tag, key, reads) = match client.blocked {
            Blocked::List { tag, key, .. } => (tag, key, false),
            Blocked::Stream { tag, key, .. } => (tag, key, true),
            Blocked::No | Blocked::Postponed(_) | Blocked::Released(_) | Blocked::Wait { .. } => {
                return;
            }
        };
        let Some(cluster) = &self.cluster else { return };
        let here = reads && client.readonly && !cluster.myself().is_primary();
        let serves = match self.blocked_elsewhere(cluster, key) {
            Serves::Moved(_, owner) if here && owner == cluster.my_primary() => Serves::Myself,
            serves @ (Serves::Myself | Serves::Moved(..) | Serves::Ask(..) | Serves::Nobody(_)) => {
                serves
            }
        };
        if let Some(reply) = self.redirection(serves, turn) {
            self.unblock(slot, tag, reply, turn);
        }
    }
}
