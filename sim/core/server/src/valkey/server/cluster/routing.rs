//! Routing of commands by hash slot (`getNodeByQuery`, `clusterRedirectClient`,
//! `clusterRedirectBlockedClientIfNeeded`, 8.0.1, cluster.c:978–1290).

use super::Cluster;
use crate::valkey::server::client::BlockingOperation;
use crate::valkey::{
    ClusterHealth, Command, CommandKind, ConnSlot, ErrorKind, EventLoopTurn, Flags, Gate,
    GateVerdict, HashSlot, InjectedDefect, NodeId, Redirect, RedirectKind, Reply, Request,
    RequestTag, Server, StoredValue,
};

/// The node that serves a command.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum CommandRouting {
    /// This node.
    Myself,
    /// This node, whose shard imports the slot, after `ASKING`.
    Importer,
    /// Another node owns the slot: `-MOVED`.
    Moved(HashSlot, NodeId),
    /// Another node serves this one command: `-ASK`.
    Ask(HashSlot, NodeId),
    /// No node can serve it, for this reason.
    Nobody(ErrorKind),
}

/// A summary of the keys of a query.
#[derive(Copy, Clone, Debug, Default)]
struct KeyPresenceSummary {
    missing: bool,
    existing: bool,
    different: bool,
}

/// The properties of a command, or of a transaction, that decide its routing beside its keys.
#[derive(Copy, Clone, Debug)]
struct RoutedQuery {
    kind: CommandKind,
    flags: Flags,
    /// It uses a shard channel.
    sharded: bool,
}

impl Server {
    /// Evaluates [`Gate::ClusterRedirect`], and returns whether it redirected or rejected the
    /// command. In every version that aborts a transaction.
    #[inline(never)]
    pub(in crate::valkey::server) fn redirect_in_cluster(
        &mut self,
        slot: ConnSlot,
        request: Request,
        flags: Flags,
        turn: &mut EventLoopTurn<'_>,
    ) -> bool {
        // Some versions update a restarted node's cluster state before the first `clusterCron`.
        if self.cluster.as_deref().is_some_and(Cluster::is_starting) && self.loading.is_none() {
            self.with_cluster(turn, Cluster::update_state_at_startup);
        }
        let Some(cluster) = &self.cluster else {
            return false;
        };

        let routing = self.get_node_by_query(cluster, slot, request.command, flags, turn);
        self.clients[slot.0 as usize].uses_imported_slot = routing == CommandRouting::Importer;
        let gate = Gate::ClusterRedirect;
        let verdict = match routing {
            CommandRouting::Myself | CommandRouting::Importer => return false,
            CommandRouting::Moved(_, node) | CommandRouting::Ask(_, node) => {
                GateVerdict::Redirected(gate, turn.client_endpoint(node))
            }
            CommandRouting::Nobody(error) => GateVerdict::Rejected(gate, error),
        };

        let kind = request.command.kind();
        self.trace_gate(slot, request.tag, kind, verdict, turn);
        self.flag_transaction(slot, kind);
        self.reset_asking(slot, kind, verdict);
        if let Some(reply) = self.redirect_reply(routing, turn) {
            self.reply(slot, request.tag, reply, turn);
        }
        true
    }

    /// `getNodeByQuery` (8.0.1, cluster.c:978) returns the slot's owner, unless the slot is
    /// migrating, the keys span several slots, or the cluster is down. `EXEC` is routed by the keys
    /// and flags of all queued commands.
    ///
    /// Any node of the owner's shard serves a shard channel, even while its slot migrates or the
    /// cluster is down (`cluster-allow-pubsubshard-when-down`, which is on by default).
    fn get_node_by_query(
        &self,
        cluster: &Cluster,
        slot: ConnSlot,
        command: Command,
        flags: Flags,
        turn: &EventLoopTurn<'_>,
    ) -> CommandRouting {
        let client = &self.clients[slot.0 as usize];
        let kind = command.kind();
        if let Command::Migrate(arguments) = command {
            let keys = arguments.keys.resolve(turn.elements);
            return self.route_listed_keys(cluster, slot, kind, &keys, turn);
        }

        let single_command = [(RequestTag::own(0), command)];
        let commands = if kind != CommandKind::Exec {
            single_command.as_slice()
        } else if client.in_multi {
            self.commands_of_exec(slot, turn)
        } else {
            return CommandRouting::Myself;
        };
        let sharded = (commands.iter()).any(|(_, command)| command.kind().is_sharded_pubsub());

        let keys = commands
            .iter()
            .flat_map(|(_, command)| turn.keys_of(*command));
        self.route_keys(
            cluster,
            slot,
            RoutedQuery {
                kind,
                flags,
                sharded,
            },
            keys,
            turn,
        )
    }

    /// Routes a single command that has these keys.
    #[cold]
    fn route_listed_keys(
        &self,
        cluster: &Cluster,
        slot: ConnSlot,
        kind: CommandKind,
        keys: &[u32],
        turn: &EventLoopTurn<'_>,
    ) -> CommandRouting {
        let query = RoutedQuery {
            kind,
            flags: kind.flags(),
            sharded: false,
        };
        self.route_keys(cluster, slot, query, keys.iter().copied(), turn)
    }

    /// `scriptVerifyClusterState` (8.0.1, script.c:421) routes each call of a script like a command
    /// of the script's client. The error for a redirect is [`ErrorKind::ScriptNonLocal`].
    pub(in crate::valkey::server) fn route_script_call(
        &mut self,
        slot: ConnSlot,
        kind: CommandKind,
        keys: &[u32],
        changes_slot: bool,
        turn: &EventLoopTurn<'_>,
    ) -> Result<(), ErrorKind> {
        let Some(cluster) = &self.cluster else {
            return Ok(());
        };
        let routing = self.route_listed_keys(cluster, slot, kind, keys, turn);

        // `getKeySlot` (8.0.1, db.c) still returns the slot of the earlier keys, so the source of a
        // migration misses the keys that it has.
        let is_migrating = |key: &u32| {
            let hash_slot = HashSlot::of_key(*key, cluster.spec.keys_per_tag);
            cluster.migrating_to(hash_slot).is_some()
        };
        let misses_keys = changes_slot
            && turn.version.base.stores_keys_by_slot()
            && keys.iter().any(is_migrating);

        self.clients[slot.0 as usize].uses_imported_slot = routing == CommandRouting::Importer;
        match routing {
            CommandRouting::Myself if misses_keys => Err(ErrorKind::ScriptNonLocal),
            CommandRouting::Myself | CommandRouting::Importer => Ok(()),
            CommandRouting::Moved(..) | CommandRouting::Ask(..) => Err(ErrorKind::ScriptNonLocal),
            CommandRouting::Nobody(error) => Err(error),
        }
    }

    /// The part of `getNodeByQuery` that follows the extraction of the keys.
    #[inline(always)]
    fn route_keys(
        &self,
        cluster: &Cluster,
        slot: ConnSlot,
        RoutedQuery {
            kind,
            flags,
            sharded,
        }: RoutedQuery,
        keys: impl Iterator<Item = u32> + Clone,
        turn: &EventLoopTurn<'_>,
    ) -> CommandRouting {
        let client = &self.clients[slot.0 as usize];
        let slot_of = |key| HashSlot::of_key(key, cluster.spec.keys_per_tag);
        let mut other_keys = keys.clone();
        let Some(hash_slot) = other_keys.next().map(slot_of) else {
            return CommandRouting::Myself;
        };
        let owner = cluster.owners.owner_of(hash_slot);
        if (owner.is_some() || turn.version.base.compares_slots_first())
            && other_keys.any(|key| slot_of(key) != hash_slot)
        {
            return CommandRouting::Nobody(ErrorKind::CrossSlot);
        }
        let Some(owner) = owner else {
            return CommandRouting::Nobody(ErrorKind::ClusterDownUnbound);
        };

        // If the slot is moving, the routing also depends on which of the keys are on this node.
        let mut migrating = None;
        let mut importing = false;
        if cluster.myself().is_primary() || client.readonly {
            if owner == cluster.my_primary() {
                migrating = cluster.migrating_to(hash_slot);
            }
            importing = migrating.is_none() && cluster.importing_from(hash_slot).is_some();
        }
        let waits_for_exec = client.in_multi
            && kind != CommandKind::Exec
            && turn.version.base.looks_up_keys_only_at_exec();
        let keys = if (migrating.is_some() || importing) && !sharded && !waits_for_exec {
            self.look_up_keys(keys)
        } else {
            KeyPresenceSummary::default()
        };

        let serves_when_down = sharded || turn.has_defect(InjectedDefect::DownClusterServes);
        if cluster.state != ClusterHealth::Ok && !serves_when_down {
            if !turn.config.cluster_allow_reads_when_down {
                return CommandRouting::Nobody(ErrorKind::ClusterDown);
            }
            if flags.any(Flags::WRITE) {
                return CommandRouting::Nobody(ErrorKind::ClusterDownReadOnly);
            }
        }

        // A primary runs `MIGRATE` in an open slot, whichever of the keys it has.
        if (migrating.is_some() || importing)
            && kind == CommandKind::Migrate
            && cluster.myself().is_primary()
        {
            return CommandRouting::Myself;
        }

        // A missing key may have moved to the target already. If other keys are still here, neither
        // node can serve the command.
        if let Some(target) = migrating
            && keys.missing
            && !turn.has_defect(InjectedDefect::AskUnsaid)
        {
            // Before Redis PR 9526 the reply was `-ASK` in that case too.
            return if keys.existing && turn.version.redis.half_moved_waits {
                CommandRouting::Nobody(ErrorKind::TryAgain)
            } else {
                CommandRouting::Ask(hash_slot, target)
            };
        }

        // The target serves a client after `ASKING`, unless some of several keys are missing.
        if importing && (client.asking || kind == CommandKind::RestoreAsking) {
            return if keys.different && keys.missing {
                CommandRouting::Nobody(ErrorKind::TryAgain)
            } else {
                CommandRouting::Importer
            };
        }

        let is_replica = !cluster.myself().is_primary();
        let may_use_replica =
            sharded || (client.readonly && !turn.has_defect(InjectedDefect::ReadersRedirected));
        let reads_here = may_use_replica
            && !flags.any(Flags::WRITE)
            && is_replica
            && cluster.my_primary() == owner;
        if owner == cluster.me || reads_here {
            CommandRouting::Myself
        } else if turn.has_defect(InjectedDefect::MovedToFirstOwner) {
            // A shard is identified by its original primary.
            CommandRouting::Moved(hash_slot, cluster.node(owner).shard)
        } else {
            CommandRouting::Moved(hash_slot, owner)
        }
    }

    /// Returns which of a query's keys this node has.
    #[cold]
    fn look_up_keys(&self, keys: impl Iterator<Item = u32>) -> KeyPresenceSummary {
        let mut summary = KeyPresenceSummary::default();
        let mut first = None;
        for key in keys {
            summary.different |= key != *first.get_or_insert(key);
            if self.data.get(key) == StoredValue::Absent {
                summary.missing = true;
            } else {
                summary.existing = true;
            }
        }
        summary
    }

    /// Returns the reply of `clusterRedirectClient`, or `None` if this node serves the command.
    fn redirect_reply(&self, routing: CommandRouting, turn: &EventLoopTurn<'_>) -> Option<Reply> {
        let redirect = |kind, node| {
            let redirect =
                Redirect::new(kind, turn.client_endpoint(node), self.replication_status());
            Some(Reply::Redirect(redirect))
        };
        match routing {
            CommandRouting::Myself | CommandRouting::Importer => None,
            CommandRouting::Moved(slot, node) => redirect(RedirectKind::Moved(slot), node),
            CommandRouting::Ask(slot, node) => redirect(RedirectKind::Ask(slot), node),
            CommandRouting::Nobody(error) => Some(Reply::Error(error)),
        }
    }

    /// Routes a client that is blocked on `key` (`clusterRedirectBlockedClientIfNeeded`, 8.0.1,
    /// cluster.c:1228).
    fn route_blocked(&self, cluster: &Cluster, key: u32) -> CommandRouting {
        if cluster.state != ClusterHealth::Ok {
            return CommandRouting::Nobody(ErrorKind::ClusterDown);
        }
        let slot = HashSlot::of_key(key, cluster.spec.keys_per_tag);
        let owner = cluster.owners.owner_of(slot);
        if owner == Some(cluster.me) || cluster.importing_from(slot).is_some() {
            return CommandRouting::Myself;
        }
        match owner {
            Some(owner) => CommandRouting::Moved(slot, owner),
            None => CommandRouting::Nobody(ErrorKind::ClusterDownUnbound),
        }
    }

    /// Redirects a blocked client if this node no longer serves its key. The connection stays open.
    /// After `READONLY`, a replica of the slot's owner keeps serving a read.
    pub(in crate::valkey::server) fn redirect_blocked_client_if_needed(
        &mut self,
        slot: ConnSlot,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let client = &self.clients[slot.0 as usize];
        let (tag, key, is_read) = match client.blocked {
            BlockingOperation::List { tag, key, .. } => (tag, key, false),
            BlockingOperation::Stream { tag, key, .. } => (tag, key, true),
            BlockingOperation::No
            | BlockingOperation::Postponed(_)
            | BlockingOperation::Released(_)
            | BlockingOperation::Forwarded
            | BlockingOperation::Wait { .. } => {
                return;
            }
        };
        let Some(cluster) = &self.cluster else { return };

        let may_read_here = is_read && client.readonly && !cluster.myself().is_primary();
        let routing = match self.route_blocked(cluster, key) {
            CommandRouting::Moved(_, owner) if may_read_here && owner == cluster.my_primary() => {
                CommandRouting::Myself
            }
            routing @ (CommandRouting::Myself
            | CommandRouting::Importer
            | CommandRouting::Moved(..)
            | CommandRouting::Ask(..)
            | CommandRouting::Nobody(_)) => routing,
        };

        if let Some(reply) = self.redirect_reply(routing, turn) {
            self.unblock(slot, tag, reply, turn);
        }
    }
}
