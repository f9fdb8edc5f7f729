//! `connection-storm`: one client or node opens too many connections in an interval.

use std::sync::Arc;

use super::event_kind::{EventKind, EventKinds};
use super::rate_window::RateWindow;
use super::{Cause, Check, CheckState, Findings, RawFinding};
use crate::trace::Event;
use rebound_engine::Time;
use rebound_net::TcpEvent;
use rebound_scenario::scenario::Plan;

pub(super) struct ConnectionStorm {
    plan: Arc<Plan>,
    hosts: Vec<RateWindow>,
}

impl Check for ConnectionStorm {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Dialled]);

    fn new(plan: &Arc<Plan>) -> ConnectionStorm {
        let hosts = plan.hosts() as usize;
        ConnectionStorm {
            plan: plan.clone(),
            hosts: vec![RateWindow::default(); hosts],
        }
    }

    fn reset(&mut self, _plan: &Arc<Plan>) {
        self.hosts.iter_mut().for_each(RateWindow::reset);
    }

    fn observe(&mut self, now: Time, event: &Event, _state: &CheckState, findings: &mut Findings) {
        let Event::Net(TcpEvent::Dialled { from: host, .. }) = *event else {
            return;
        };
        let config = &self.plan.checks.connection_storm;
        let window = &mut self.hosts[host.0 as usize];
        let Some(took) = window.record(now, config.max_opened, config.within) else {
            return;
        };
        let client = self.plan.client_at(host);
        let cause = match client {
            Some(_) => Cause::ByClient,
            None => Cause::ByServer,
        };
        if let Some(client) = client {
            findings.affected(cause, client);
        }
        findings.add(cause, || {
            let initiator = match client {
                Some(_) => "The client".to_owned(),
                None => self.plan.names().host(host),
            };
            let why = format!(
                "{initiator} opened {} connections within {took}; {} in {} are allowed.",
                config.max_opened + 1,
                config.max_opened,
                config.within
            );
            RawFinding {
                client,
                ..RawFinding::of_nodes(cause, now, why)
            }
        });
    }
}
