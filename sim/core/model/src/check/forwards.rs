//! Tracks the nodes that forward each open command under a stated rule, for the `bounce` check.

use std::collections::BTreeMap;

use crate::trace::Event;
use rebound_client::ClientId;
use rebound_diagnosis::words::join_with_and;
use rebound_engine::Time;
use rebound_scenario::scenario::Plan;
use rebound_server::text::grouped;
use rebound_server::valkey::{CommandKind, GateVerdict, NodeId, ServerEvent};

/// The consecutive forwards of one command.
pub(super) struct ForwardChain {
    pub(super) kind: CommandKind,
    pub(super) hops: u32,
    /// The distinct nodes that have forwarded the command, in order.
    pub(super) nodes: Vec<NodeId>,
    /// `true` if it was forwarded to one of `nodes`.
    is_loop: bool,
    pub(super) since: Time,
    pub(super) until: Time,
}

impl ForwardChain {
    pub(super) fn describe(&self, plan: &Plan) -> String {
        let name = |node: &NodeId| plan.quoted_node(*node).to_string();
        let nodes: Vec<String> = self.nodes.iter().map(name).collect();
        let times = match self.hops {
            1 => "once".to_owned(),
            hops => format!("{} times in a row", grouped(hops.into())),
        };

        let nodes = join_with_and(&nodes);
        let mut text = format!("The stated rule made {nodes} forward the command {times}.");
        if self.is_loop {
            text += " It was sent in a circle.";
        }
        text
    }
}

/// The chains of the open commands that were forwarded, by client and command number.
pub(super) type ForwardChains = BTreeMap<(ClientId, u32), ForwardChain>;

/// Adds the forward in `event` to its command's chain. A resent command starts a new chain, unless
/// its earlier one is longer than `max_hops`.
#[cold]
pub(super) fn observe_forward(
    chains: &mut ForwardChains,
    now: Time,
    event: &Event,
    plan: &Plan,
    max_hops: u32,
) {
    let Event::Node(
        node,
        ServerEvent::Gate {
            peer,
            number: Some(number),
            command: kind,
            verdict: GateVerdict::Forwarded { to, hops },
            ..
        },
    ) = *event
    else {
        return;
    };
    let Some(client) = plan.client_at(peer) else {
        return;
    };

    let command = (client, number);
    let has_bounced = chains.get(&command).is_some_and(|old| old.hops > max_hops);
    if hops == 1 && !has_bounced {
        let chain = ForwardChain {
            kind,
            hops: 0,
            nodes: Vec::new(),
            is_loop: false,
            since: now,
            until: now,
        };
        chains.insert(command, chain);
    }

    // A command can still be under way after its client has given up.
    if let Some(chain) = chains.get_mut(&command)
        && u32::from(hops) > chain.hops
    {
        if !chain.nodes.contains(&node) {
            chain.nodes.push(node);
        }
        let receiver = plan.addresses.node(to);
        chain.is_loop |= receiver.is_some_and(|receiver| chain.nodes.contains(&receiver));
        chain.hops = hops.into();
        chain.until = now;
    }
}
