//! The `connection-storm` check: one client or node opens too many connections in an interval.

use std::collections::{BTreeMap, BTreeSet};

use super::event_kind::{EventKind, EventKinds};
use super::rate_window::RateWindow;
use super::{Cause, Check, CheckState, Findings, RawFinding};
use crate::trace::Event;
use rebound_engine::Time;
use rebound_net::{HostId, TcpEvent};
use rebound_scenario::scenario::{HostSelector, Plan};
use rebound_server::text::grouped;

/// With more nodes, attempts are counted per destination, since connecting to every node once is no
/// storm.
const MAX_NODES_COUNTED_TOGETHER: usize = 16;

#[derive(Default)]
pub(super) struct ConnectionStormCheck {
    hosts: Vec<RateWindow>,
    /// The windows by initiator and destination, if there are many nodes.
    paths: BTreeMap<(HostId, HostId), RateWindow>,
    /// The initiators of the `paths` that have been reported.
    reported: BTreeSet<HostId>,
}

impl Check for ConnectionStormCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Dialled]);

    fn new(plan: &Plan) -> ConnectionStormCheck {
        let hosts = plan.hosts() as usize;
        ConnectionStormCheck {
            hosts: vec![RateWindow::default(); hosts],
            ..ConnectionStormCheck::default()
        }
    }

    fn reset(&mut self, _plan: &Plan) {
        self.hosts.iter_mut().for_each(RateWindow::reset);
        self.paths.clear();
        self.reported.clear();
    }

    fn observe(&mut self, now: Time, event: &Event, state: &CheckState, findings: &mut Findings) {
        let Event::Net(TcpEvent::Dialled { from: host, to, .. }) = *event else {
            return;
        };

        let config = &state.plan.checks.connection_storm;
        let per_destination = state.plan.nodes.len() > MAX_NODES_COUNTED_TOGETHER;
        let window = if !per_destination {
            &mut self.hosts[host.0 as usize]
        } else if state.plan.selects(HostSelector::Bus, host) {
            // `clusterCron` dials each peer at most ten times a second.
            return;
        } else {
            self.paths.entry((host, to)).or_default()
        };

        let client = state.plan.client_at(host);
        // An application may open a connection for each request.
        let ordinary = state
            .plan
            .visit
            .as_ref()
            .zip(client)
            .map_or(0, |(visit, client)| visit.ordinary_dial_count(client));
        let allowed = config.max_opened.saturating_add(ordinary);
        let Some(took) = window.record(now, allowed, config.within) else {
            return;
        };

        // A host that is counted per destination is still reported only once.
        if per_destination && !self.reported.insert(host) {
            return;
        }

        let cause = match client {
            Some(_) => Cause::ByClient,
            None => Cause::ByServer,
        };
        if let Some(client) = client {
            findings.mark_affected(cause, client);
        }

        findings.add(cause, || {
            let initiator = match client {
                Some(_) => "The client".to_owned(),
                None => state.plan.names().quoted().host(host),
            };
            let destination = if per_destination {
                format!(" to {}", state.plan.names().quoted().host(to))
            } else {
                String::new()
            };
            let beyond = match ordinary {
                0 => String::new(),
                _ => format!(" beyond its usual {ordinary}"),
            };
            let why = format!(
                "{initiator} opened {} connections{destination} within {took}; \
                 {} in {} are allowed{beyond}.",
                grouped(allowed as u64 + 1),
                grouped(config.max_opened.into()),
                config.within
            );
            RawFinding {
                client,
                ..RawFinding::of_nodes(cause, now, why)
            }
        });
    }
}
