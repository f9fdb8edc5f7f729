//! The things that a client has last learned about the deployment.

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_scenario::scenario::HostRole;
use rebound_server::sentinel::{SentinelEvent, SentinelId, SentinelReply};
use rebound_server::valkey::{Addr, NodeId, Reply};

use crate::events::DnsAnswer;

/// The answers that have reached one client.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClientKnowledge {
    /// The last answer of a Sentinel.
    pub(crate) advice: Option<(SentinelId, Reply)>,
    /// The new primary in the last `+switch-master`.
    pub(crate) announced_primary: Option<NodeId>,
    /// The time at which its last slot map was sent.
    pub(crate) slot_map_at: Option<Time>,
    /// The answer to its last lookup of each name, if one came.
    pub(crate) lookups: BTreeMap<Addr, Option<DnsAnswer>>,
}

impl ClientKnowledge {
    /// Returns whether [`learn`](Self::learn) can have a use for a reply.
    pub(super) fn is_news(sender: HostRole, reply: Reply) -> bool {
        matches!(sender, HostRole::Sentinel(_)) || matches!(reply, Reply::Topology(_))
    }

    pub(super) fn learn(&mut self, sent_at: Time, sender: HostRole, reply: Reply) {
        use SentinelReply::{Event, Primary};
        match (sender, reply) {
            (_, Reply::Topology(_)) => self.slot_map_at = Some(sent_at),
            (
                _,
                Reply::Sentinel(Event {
                    what: SentinelEvent::SwitchPrimary,
                    primary,
                    ..
                }),
            ) => self.announced_primary = Some(primary),
            (
                HostRole::Sentinel(id),
                Reply::Sentinel(Primary { .. }) | Reply::Module(_) | Reply::Array(_),
            ) => self.advice = Some((id, reply)),
            _ => {}
        }
    }
}
