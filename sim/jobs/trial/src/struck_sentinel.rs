//! The evidence that a frozen or lost Sentinel was one that the program uses.

use std::collections::BTreeMap;

use rebound_diagnosis::events::{Event, Record};
use rebound_engine::Time;
use rebound_net::{ConnId, HostId, TcpEvent};
use rebound_scenario::scenario::{ActionKind, ActionTarget, Plan, SentinelTarget, TimelineStep};

/// Follows the connections between clients and Sentinels.
#[derive(Default)]
pub(crate) struct StruckSentinelWatch {
    /// The Sentinel's host of each open connection.
    open: BTreeMap<ConnId, HostId>,
    /// The host of the disabled Sentinel, and the end of its fault.
    struck: Option<(HostId, Time)>,
    is_used: bool,
}

impl StruckSentinelWatch {
    /// Returns whether a Sentinel was disabled while no client had a connection to it.
    pub(crate) fn has_missed_clients(&self) -> bool {
        self.struck.is_some() && !self.is_used
    }

    pub(crate) fn note_step(&mut self, plan: &Plan, at: Time, step: &TimelineStep) {
        if matches!(step.action.kind(), ActionKind::Pause | ActionKind::HostDown)
            && let ActionTarget::Sentinel(SentinelTarget::This(id)) = step.action.target()
        {
            let host = plan.sentinel_host(id);
            let until = step
                .action
                .duration()
                .map_or(Time::NEVER, |length| at + length);
            self.struck = Some((host, until));
            self.is_used |= self.open.values().any(|peer| *peer == host);
        }
    }

    pub(crate) fn note_record(&mut self, plan: &Plan, record: &Record) {
        if let Event::Net(TcpEvent::Closed { conn, .. }) = record.event {
            self.open.remove(&conn);
        } else if let Event::Net(TcpEvent::Dialled { conn, from, to }) = record.event
            && plan.client_at(from).is_some()
            && plan.sentinels().any(|id| plan.sentinel_host(id) == to)
        {
            self.open.insert(conn, to);
            if let Some((host, until)) = self.struck {
                self.is_used |= host == to && record.at < until;
            }
        }
    }
}
