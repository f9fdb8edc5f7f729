//! The evidence that a frozen Sentinel was one that the program uses.

use std::collections::BTreeMap;

use rebound_diagnosis::events::{Event, Record};
use rebound_engine::Time;
use rebound_net::{ConnId, HostId, TcpEvent};
use rebound_scenario::scenario::{ActionKind, ActionTarget, Plan, SentinelTarget, TimelineStep};

/// Follows the connections between clients and Sentinels.
#[derive(Default)]
pub(crate) struct FrozenSentinelWatch {
    /// The Sentinel's host of each open connection.
    open: BTreeMap<ConnId, HostId>,
    /// The host of the frozen Sentinel, and the end of its freeze.
    frozen: Option<(HostId, Time)>,
    is_used: bool,
}

impl FrozenSentinelWatch {
    /// Returns whether a Sentinel was frozen while no client had a connection to it.
    pub fn has_missed_clients(&self) -> bool {
        self.frozen.is_some() && !self.is_used
    }

    pub fn note_step(&mut self, plan: &Plan, at: Time, step: &TimelineStep) {
        if step.action.kind() == ActionKind::Pause
            && let ActionTarget::Sentinel(SentinelTarget::This(id)) = step.action.target()
            && let Some(length) = step.action.duration()
        {
            let host = plan.sentinel_host(id);
            self.frozen = Some((host, at + length));
            self.is_used |= self.open.values().any(|peer| *peer == host);
        }
    }

    pub fn note_record(&mut self, plan: &Plan, record: &Record) {
        if let Event::Net(TcpEvent::Closed { conn, .. }) = record.event {
            self.open.remove(&conn);
        } else if let Event::Net(TcpEvent::Dialled { conn, from, to }) = record.event
            && plan.client_at(from).is_some()
            && plan.sentinels().any(|id| plan.sentinel_host(id) == to)
        {
            self.open.insert(conn, to);
            if let Some((host, until)) = self.frozen {
                self.is_used |= host == to && record.at < until;
            }
        }
    }
}
