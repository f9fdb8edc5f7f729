//! The connections of reshardings to modelled servers.

use crate::real::reshard::{
    ClusterNodesEntry, ClusterNodesView, KEYS_PER_MIGRATE, MIGRATE_TIMEOUT_MS, ReshardReply,
    ReshardRequest, ReshardingId,
};
use crate::world::{ActiveRun, Scheduler};
use rebound_engine::Time;
use rebound_server::valkey::{
    ClusterInfo, Command, ConnSlot, ErrorKind, Input, KeyList, Message, MigrateArguments, NodeId,
    Reply, Request, RequestTag, SetSlot, SlotRange,
};

impl ActiveRun<'_> {
    /// Returns the model's command for a request. The model has one database, and answers the
    /// commands about databases when it would answer `INFO`.
    fn modelled_command(&mut self, id: ReshardingId, request: ReshardRequest) -> Command {
        match request {
            ReshardRequest::Info | ReshardRequest::Databases | ReshardRequest::Select(_) => {
                Command::Info
            }
            ReshardRequest::Nodes => Command::ClusterNodes,
            ReshardRequest::Slots => Command::ClusterSlots,
            ReshardRequest::SetSlot(slot, subcommand) => Command::ClusterSetSlot(slot, subcommand),
            ReshardRequest::ListKeys(slot) => Command::ClusterGetKeysInSlot(slot, KEYS_PER_MIGRATE),
            ReshardRequest::Migrate(target, _) => Command::Migrate(MigrateArguments {
                target,
                keys: self
                    .resharding(id)
                    .listed_keys
                    .expect("the keys were listed first"),
                timeout_ms: MIGRATE_TIMEOUT_MS,
                copy: false,
                replace: false,
            }),
        }
    }

    /// Hands a modelled server a request, on a connection that the first one opens.
    pub(in crate::world) fn send_modelled_reshard_request(
        &mut self,
        node: NodeId,
        id: ReshardingId,
        request: ReshardRequest,
        sched: &mut Scheduler,
    ) {
        let command = self.modelled_command(id, request);
        if self.sink.wants_records() {
            self.log_reshard_request(node, request, command, sched.now());
        }

        let model = self.modelled_server(node);
        let open = model.reshard_conns.iter().find(|(_, owner)| *owner == id);
        let slot = open.map(|(slot, _)| *slot).unwrap_or_else(|| {
            let slot = model.server.accept_operator();
            model.reshard_conns.push((slot, id));
            slot
        });
        let tag = RequestTag::own(0);
        model
            .server
            .deliver(Input::Request(slot, Request { tag, command }));
        self.run_or_schedule_turn(node, sched);
    }

    /// Shows the arguments of a request in a replay. The trace has only the command's name.
    fn log_reshard_request(
        &mut self,
        node: NodeId,
        request: ReshardRequest,
        command: Command,
        now: Time,
    ) {
        let plan = &self.state.plan;
        let arguments = match request {
            ReshardRequest::SetSlot(slot, subcommand) => {
                let (state, peer) = match subcommand {
                    SetSlot::Importing(peer) => ("importing", plan.node_name(peer)),
                    SetSlot::Migrating(peer) => ("migrating", plan.node_name(peer)),
                    SetSlot::Node(peer) => ("node", plan.node_name(peer)),
                    SetSlot::Stable => ("stable", ""),
                };
                format!("{} {state} {peer}", slot.0)
            }
            ReshardRequest::ListKeys(slot) => format!("{} {KEYS_PER_MIGRATE}", slot.0),
            ReshardRequest::Migrate(target, database) => {
                let keys = if let Command::Migrate(arguments) = command {
                    arguments.keys.resolve(&self.state.payloads.elements)
                } else {
                    Vec::new()
                };
                let keys: Vec<String> = keys.into_iter().map(|key| plan.names().key(key)).collect();
                let target = plan.node_name(target);
                format!(
                    "{target} \"\" {database} {MIGRATE_TIMEOUT_MS} KEYS {}",
                    keys.join(" ")
                )
            }
            ReshardRequest::Info
            | ReshardRequest::Nodes
            | ReshardRequest::Databases
            | ReshardRequest::Select(_)
            | ReshardRequest::Slots => return,
        };
        let line = format!(
            "(the resharding sends {} {arguments})",
            request.kind().name()
        );
        self.sink.log(now, plan.node_host(node), &line);
    }

    /// Handles a message on a connection that has no socket, if it is that of a resharding.
    #[cold]
    pub(in crate::world) fn on_modelled_reshard_reply(
        &mut self,
        node: NodeId,
        slot: ConnSlot,
        message: Message,
        sched: &mut Scheduler,
    ) {
        let conns = &self.modelled_server(node).reshard_conns;
        let Some(&(_, id)) = conns.iter().find(|(open, _)| *open == slot) else {
            return;
        };
        let (Message::Reply { reply, .. }, Some((_, request))) =
            (message, self.resharding(id).tool.request())
        else {
            return;
        };

        let command = self.modelled_command(id, request);
        let traced = if request == ReshardRequest::Databases {
            Reply::Array(2)
        } else {
            reply
        };
        self.trace_operator_reply(node, request.kind(), command, traced, sched.now());

        let reply = self.build_reshard_reply(node, id, request, reply, sched);
        self.on_reshard_reply(id, node, reply, sched);
    }

    /// Handles the end of a connection that has no socket, if it is that of a resharding.
    #[cold]
    pub(in crate::world) fn on_modelled_reshard_closed(
        &mut self,
        node: NodeId,
        slot: ConnSlot,
        sched: &mut Scheduler,
    ) {
        let conns = &mut self.modelled_server(node).reshard_conns;
        if let Some(index) = conns.iter().position(|(open, _)| *open == slot) {
            let (_, id) = conns.remove(index);
            self.on_reshard_reply(id, node, ReshardReply::Closed, sched);
        }
    }

    fn build_reshard_reply(
        &mut self,
        node: NodeId,
        id: ReshardingId,
        request: ReshardRequest,
        reply: Reply,
        sched: &mut Scheduler,
    ) -> ReshardReply {
        if matches!(reply, Reply::Error(_) | Reply::Redirect(_)) {
            let mut text = self.error_text(node, request.kind(), reply);
            if let Reply::Error(ErrorKind::UnknownNode | ErrorKind::SetSlotUnknownPartner) = reply
                && let ReshardRequest::SetSlot(_, subcommand) = request
                && let Some(stranger) = subcommand.node()
            {
                text = format!("{text} {}", self.state.plan.node_name(stranger));
            }
            ReshardReply::Error(text)
        } else if let Reply::Elements(keys) = reply {
            self.resharding(id).listed_keys = Some(KeyList::listed(keys));
            ReshardReply::Count(keys.count.into())
        } else if request == ReshardRequest::Nodes {
            let info = self.with_turn(node, sched, |server, turn| server.cluster_info(turn));
            ReshardReply::Nodes(info.map(to_view).unwrap_or_default())
        } else if let Reply::Topology(table) = reply {
            let entries = self.state.payloads.topologies.get(table).iter();
            let ranges = entries.map(|entry| SlotRange {
                first: entry.first,
                last: entry.last,
            });
            ReshardReply::ServedSlots(ranges.collect())
        } else {
            ReshardReply::Ok
        }
    }
}

fn to_view(info: ClusterInfo) -> ClusterNodesView {
    let members = info.members.into_iter().map(|member| ClusterNodesEntry {
        node: member.node,
        is_replica: member.replica_of.is_some(),
        is_failed: member.failed,
        slots: member.slots,
    });
    let open = info.migrating.iter().chain(&info.importing);
    ClusterNodesView {
        members: members.collect(),
        open_slots: open.map(|(slot, _)| *slot).collect(),
    }
}
