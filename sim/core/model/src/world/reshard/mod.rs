//! The `reshard` action: runs the tool's logic against modelled or real servers.
//!
//! Like the operator's other commands, those of a resharding arrive on each node's own host, so no
//! network fault affects them. They have their own connections, and so hold up no other step.

mod modelled;
mod survey;
mod tool;

pub(super) use self::survey::ReshardRefusal;
pub(super) use self::tool::{ReshardFailure, ReshardProgress};

use self::tool::ReshardTool;
use super::{ActiveRun, ScheduledEvent, Scheduler};
use crate::real::Input;
use crate::real::reshard::{ReshardReply, ReshardRequest, ReshardingId};
use rebound_diagnosis::events::Annotation;
use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::Resharding;
use rebound_server::sentinel::InstanceId;
use rebound_server::valkey::{KeyList, NodeId};

/// The time after which a `MIGRATE` counts as an outage of its source. Each one blocks the source
/// for a round trip, which must not excuse the failures of a client.
const USUAL_MIGRATE_TIME: Duration = Duration::millis(50);

/// The time after which a resharding that awaits a reply no longer counts as making progress.
const STALL_TIME: Duration = Duration::secs(1);

/// The state of the tool's connection to one node. The tool never reconnects.
#[derive(Copy, Clone, PartialEq, Eq)]
enum ToolConnection {
    Unopened,
    Open,
    Closed,
}

/// A resharding that has begun.
pub(super) struct RunningResharding {
    tool: ReshardTool,
    /// Its timeline step, unless it is a random fault.
    step: Option<usize>,
    /// By node.
    connections: Vec<ToolConnection>,
    /// The node that owes it a reply.
    awaited: Option<NodeId>,
    /// The time at which it sent its last command.
    sent_at: Time,
    /// `true` while the checks know that its `MIGRATE` blocks the source.
    blocks_source: bool,
    /// The keys that a modelled source has listed last.
    listed_keys: Option<KeyList>,
}

impl RunningResharding {
    /// Returns its timeline step, if it has long been waiting for one reply.
    pub(super) fn stalled_step(&self, now: Time) -> Option<usize> {
        let is_stalled = self.awaited.is_some() && now.since(self.sent_at) >= STALL_TIME;
        self.step.filter(|_| is_stalled)
    }
}

impl ActiveRun<'_> {
    /// Begins a resharding, which belongs to `step` if that is given.
    #[cold]
    pub(super) fn begin_resharding(
        &mut self,
        arguments: &Resharding,
        step: Option<usize>,
        sched: &mut Scheduler,
    ) {
        let id = ReshardingId(self.state.reshardings.len() as u16);
        let tool = ReshardTool::new(arguments);
        if let Some(step) = step {
            self.state
                .recorder
                .steps
                .on_reshard_progress(step, tool.progress());
        }
        self.state.reshardings.push(RunningResharding {
            tool,
            step,
            connections: vec![ToolConnection::Unopened; self.state.nodes.len()],
            awaited: None,
            sent_at: sched.now(),
            blocks_source: false,
            listed_keys: None,
        });
        self.send_reshard_request(id, sched);
    }

    fn resharding(&mut self, id: ReshardingId) -> &mut RunningResharding {
        &mut self.state.reshardings[usize::from(id.0)]
    }

    /// Sends the next command of a resharding.
    #[cold]
    pub(super) fn send_reshard_request(&mut self, id: ReshardingId, sched: &mut Scheduler) {
        let Some((node, request)) = self.resharding(id).tool.request() else {
            return;
        };
        let is_alive = self.node_mut(node).life.alive;

        let resharding = self.resharding(id);
        resharding.awaited = Some(node);
        resharding.sent_at = sched.now();
        let connection = &mut resharding.connections[usize::from(node.0)];
        if *connection == ToolConnection::Closed || !is_alive {
            return self.on_reshard_reply(id, node, ReshardReply::Closed, sched);
        }
        *connection = ToolConnection::Open;
        if let ReshardRequest::SetSlot(slot, _) = request {
            self.annotate_setslot(node, slot, sched.now());
        } else if let ReshardRequest::Migrate(..) = request {
            let due = sched.now() + USUAL_MIGRATE_TIME;
            sched.schedule(due, ScheduledEvent::MigrateDue(id).into());
        }
        self.send_input(InstanceId::Node(node), Input::Reshard(id, request), sched);
    }

    /// Tells the checks about a `MIGRATE` that is still unanswered after its usual time.
    #[cold]
    pub(super) fn report_blocked_source(&mut self, id: ReshardingId, now: Time) {
        let resharding = self.resharding(id);
        let Some((source, ReshardRequest::Migrate(target, _))) = resharding.tool.request() else {
            return;
        };
        // The event may belong to an earlier `MIGRATE`.
        let since = resharding.sent_at;
        if resharding.awaited.is_none() || now.since(since) < USUAL_MIGRATE_TIME {
            return;
        }

        resharding.blocks_source = true;
        let host = self.state.plan.node_host(source);
        self.annotate(now, host, &Annotation::MigrateBlocks { target, since });
    }

    /// Handles a node's reply, or the end of the connection to it, which may come at any time.
    pub(super) fn on_reshard_reply(
        &mut self,
        id: ReshardingId,
        node: NodeId,
        reply: ReshardReply,
        sched: &mut Scheduler,
    ) {
        let resharding = &mut self.state.reshardings[usize::from(id.0)];
        if reply == ReshardReply::Closed {
            resharding.connections[usize::from(node.0)] = ToolConnection::Closed;
        }
        if resharding.awaited != Some(node) {
            return;
        }
        resharding.awaited = None;
        if std::mem::take(&mut resharding.blocks_source) {
            let host = self.state.plan.node_host(node);
            self.annotate(sched.now(), host, &Annotation::MigrateEnds);
        }

        let resharding = &mut self.state.reshardings[usize::from(id.0)];
        let result = resharding.tool.handle(reply);
        let continues = result.is_ok() && resharding.tool.request().is_some();
        if continues {
            let at = sched.now() + resharding.tool.pause();
            sched.schedule(at, ScheduledEvent::Reshard(id).into());
        }

        if let Some(step) = resharding.step {
            let steps = &mut self.state.recorder.steps;
            steps.on_reshard_progress(step, resharding.tool.progress());
            if !continues {
                steps.on_reshard_ended(step, result.err());
            }
        }
    }

    /// Ends the connections of all reshardings to a node whose process has ended.
    pub(super) fn close_reshard_connections(&mut self, node: NodeId, sched: &mut Scheduler) {
        for id in (0..self.state.reshardings.len() as u16).map(ReshardingId) {
            if self.resharding(id).connections[usize::from(node.0)] == ToolConnection::Open {
                self.on_reshard_reply(id, node, ReshardReply::Closed, sched);
            }
        }
    }
}
