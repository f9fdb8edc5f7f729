//! Fires the steps that wait for a request of a program.

use rebound_engine::StopReason;
use rebound_net::{ConnId, ConnectionSide};
use rebound_scenario::scenario::Trigger;
use rebound_scenario::scenario::programs::requests::{ProgramRequest, RequestNames, RequestStage};
use rebound_server::valkey::{ExternalRequestId, Message, NodeId, Reply};

use super::control::ControlInput;
use super::{ActiveRun, Scheduler};

/// A request of a program, with its way to a node.
pub(super) struct RoutedRequest {
    request: ProgramRequest,
    node: NodeId,
    conn: ConnId,
}

impl ActiveRun<'_> {
    #[cold]
    pub(super) fn awaits_request(&self) -> bool {
        let mut pending = self.state.pending_steps.iter();
        self.has_controller() || pending.any(|step| matches!(step.trigger, Trigger::Request(_)))
    }

    /// Describes the request that a message completes or serves, if a step may be waiting for it.
    pub(super) fn request_in(&self, conn: ConnId, message: &Message) -> Option<RoutedRequest> {
        let clients = self.external.as_ref()?;
        if !self.awaits_request() {
            return None;
        }

        let plan = &self.state.plan;
        let net = &self.state.net;
        let client = plan.client_at(net.host(conn, ConnectionSide::Initiator))?;
        if !plan.is_external(client) {
            return None;
        }

        // An error or a redirect has not served the request.
        let tag = if let Message::Request(request) = message {
            request.tag
        } else if let Message::Reply { tag, reply } = message
            && !matches!(reply, Reply::Error(_) | Reply::Redirect(_))
        {
            *tag
        } else {
            return None;
        };
        let request = clients
            .external
            .open_request(ExternalRequestId(tag.part_of()?))?;
        let node = plan.node_at(net.host(conn, ConnectionSide::Acceptor))?;
        Some(RoutedRequest {
            request,
            node,
            conn,
        })
    }

    /// Runs the steps that wait for this stage of the result of [`request_in`](Self::request_in).
    pub(super) fn fire_request_triggers(
        &mut self,
        request: Option<RoutedRequest>,
        stage: RequestStage,
        sched: &mut Scheduler,
    ) {
        let Some(RoutedRequest {
            request,
            node,
            conn,
        }) = request
        else {
            return;
        };
        self.notify_controller(ControlInput::Request(&request, node, stage), sched);

        let plan = self.state.plan.clone();
        for (index, wanted) in (0..).zip(&plan.awaited_requests) {
            let trigger = Trigger::Request(index);
            let is_due = self
                .state
                .pending_steps
                .iter()
                .any(|step| step.trigger == trigger && step.not_before <= sched.now());
            if !is_due || wanted.stage != stage || !wanted.matches(&request, node) {
                continue;
            }

            // A timeline refers to the first trigger's request by names such as `request/node`.
            // If the plan has assumed other values for them, the run is repeated with these.
            let names = RequestNames::of(&plan, node, request.slot);
            if index == 0
                && names != plan.request_names
                && self
                    .external
                    .as_mut()
                    .is_some_and(|clients| clients.external.start_over(names))
            {
                self.state.pending_steps.clear();
                // This run is discarded, so the reason is never reported.
                return sched.stop(StopReason::Deadline);
            }

            let outer = self.request_connection.replace(conn);
            self.fire_trigger(trigger, sched);
            self.request_connection = outer;
        }
    }
}
