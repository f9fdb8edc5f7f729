//! The periodic DNS lookups of a modelled client (`keepalive.lookup_every`).
//!
//! The client dials the address that it last resolved, as Jedis does because of the JVM's cache.
//! Redisson also replaces its connections once the name no longer has that address
//! (`DNSMonitor.monitorMasters`, 4.7.0).

use super::clients::SimulatedClient;
use super::{ActiveRun, ScheduledEvent, Scheduler};
use crate::trace::Annotation;
use rebound_client::{ClientId, ConnSlot, Input, Policy};
use rebound_net::{CloseReason, ConnectionSide};
use rebound_server::valkey::Addr;

impl SimulatedClient {
    /// Replaces the name that the client monitors with its latest answer.
    pub(super) fn address_to_dial(&self, address: Addr) -> Addr {
        match self.monitored_address {
            Some(resolved) if address == self.start_address => resolved,
            Some(_) | None => address,
        }
    }
}

impl ActiveRun<'_> {
    /// Looks up a client's name and schedules the next lookup, if its policy asks for that.
    #[cold]
    pub(super) fn monitor_name(&mut self, id: ClientId, sched: &mut Scheduler) {
        let state = &mut *self.state;
        let Some(client) = state.clients.get(id.0 as usize) else {
            return;
        };
        let Policy {
            keepalive,
            notices_close,
            ..
        } = state.client_specs[client.group].policy;
        let Some(interval) = keepalive.and_then(|keepalive| keepalive.lookup_every) else {
            return;
        };
        // A proxy or a Service keeps its address when its target changes.
        let name = client.start_address;
        let Some(record) = state.plan.dns.record_at(name) else {
            return;
        };

        let now = sched.now();
        sched.schedule(now + interval, ScheduledEvent::ClientLookup(id).into());

        let host = state.plan.client_host(id);
        let answer = state
            .resolver
            .look_up(now, host, &state.plan.dns.records[record].name);
        self.sink
            .inner
            .annotate(now, host, &Annotation::Lookup(name, answer.clone()));
        self.log_dns_notes(now);

        let addresses = answer.unwrap_or_default().addresses;
        let known = &mut self.state.clients[id.0 as usize].monitored_address;
        let is_current = known.is_some_and(|address| addresses.contains(&address));
        if !is_current && let Some(address) = addresses.first() {
            *known = Some(*address);
            // A library that does not watch idle connections keeps those to the old address.
            if notices_close {
                self.close_client_connections(id, sched);
            }
        }
    }

    fn close_client_connections(&mut self, id: ClientId, sched: &mut Scheduler) {
        let now = sched.now();
        let old_slots = self.state.clients[id.0 as usize].slots.clone();

        for (slot, old) in old_slots.into_iter().enumerate() {
            // The loss of one connection may have made the client replace another.
            let current = &mut self.state.clients[id.0 as usize].slots[slot];
            if let Some(conn) = current.take_if(|conn| Some(*conn) == old) {
                self.state
                    .net
                    .close(sched, now, conn, ConnectionSide::Initiator);
                let closed = Input::Closed(ConnSlot(slot as u32), CloseReason::Fin);
                self.deliver_client_input(id, closed, sched);
            }
        }
    }
}
