//! The reason why a real client that is subscribed gets no messages.

use rebound_engine::Time;
use rebound_scenario::results::ReadOrWrite;
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::wire_evidence::SubscriberSilence;
use rebound_server::valkey::NodeId;

use super::obstacle::{DeliveryProblem, Obstacle};
use super::view::ClientView;
use crate::events::ClientOutage;
use crate::state::DeploymentState;

/// Returns the silence that an outage stands for. A test on request may have cut one of its ends.
pub(super) fn silence_of<'a>(
    plan: &'a Plan,
    outage: &ClientOutage,
) -> Option<&'a SubscriberSilence> {
    if outage.kind != ReadOrWrite::Read {
        return None;
    }

    let silences = plan.visit.as_ref()?.subscriber_silences();
    silences.iter().find(|silence| {
        let period = &silence.period;
        let is_within = period.start <= outage.since && outage.until <= period.end;
        let shares_an_end = period.start == outage.since || period.end == outage.until;
        silence.client == outage.client
            && silence.shard == outage.shard
            && is_within
            && shares_an_end
    })
}

impl ClientView<'_> {
    /// Explains a silence, unless the client has no subscription or no node could serve it.
    /// `primary` is the newest available primary of the shard.
    pub(super) fn delivery_obstacle(
        &self,
        state: &DeploymentState,
        silence: &SubscriberSilence,
        primary: Option<NodeId>,
    ) -> Option<Obstacle> {
        let mut subscriptions = silence.subscriptions.iter();
        let (period, node) = subscriptions.rfind(|(period, _)| period.contains(&self.now))?;
        // Every node of a cluster delivers the messages of an unsharded channel.
        let is_right_node = silence.shard.is_none() || primary? == *node;
        let host = self.requests.from;

        let problem = if state.is_silent(host, *node, Time::NEVER) {
            DeliveryProblem::Unresponsive
        } else if self.now < silence.period.start {
            return None;
        } else if !is_right_node && state.plan.cluster.is_none() {
            DeliveryProblem::NotPrimary
        } else if state.was_disrupted(host, *node, period.start.max(silence.period.start)) {
            DeliveryProblem::DisruptedConnection
        } else {
            DeliveryProblem::NotForwarded(silence.publishing_node.filter(|other| other != node))
        };
        Some(Obstacle::Undelivered(*node, problem))
    }
}
