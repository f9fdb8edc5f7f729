//! The health and the failovers of a deployment with Sentinels.

use std::collections::BTreeSet;

use rebound_sim::real::own_start::OwnRole;

use super::halt::Halt;
use super::network::Network;
use super::servers::KEY;
use crate::reply::{Resp, field};

/// Returns a field of an instance in a Sentinel's reply.
fn field_of(instance: &Resp, name: &str) -> String {
    field(instance.items().unwrap_or_default(), name).unwrap_or_default()
}

fn is_reached(instance: &Resp) -> bool {
    let flags = field_of(instance, "flags");
    !flags.contains("s_down") && !flags.contains("disconnected")
}

fn address_of(instance: &Resp) -> String {
    format!(
        "{}:{}",
        field_of(instance, "ip"),
        field_of(instance, "port")
    )
}

impl Network<'_> {
    pub(super) fn sentinels(&self) -> Vec<usize> {
        self.with_role(|role| role == OwnRole::Sentinel)
    }

    /// Requires that each Sentinel reaches all processes, and leads a client to the primary. Returns
    /// that primary.
    pub(super) fn check_sentinels(&mut self, service: &str) -> Result<usize, Halt> {
        let primary = self.check_single_primary()?;

        // Sentinel does not find the replica of a replica.
        let mut replicas =
            self.with_role(|role| matches!(role, OwnRole::Primary | OwnRole::Replica(0)));
        replicas.retain(|server| *server != primary && self.processes[*server].own.is_announced);

        let sentinels = self.sentinels();
        for &sentinel in &sentinels {
            self.check_monitored(sentinel)?;
            self.check_listed(sentinel, ["SENTINEL", "REPLICAS", service], replicas.len())?;
            self.check_listed(
                sentinel,
                ["SENTINEL", "SENTINELS", service],
                sentinels.len() - 1,
            )?;

            let reached = self.follow(sentinel, service, &["SET", KEY, "1"])?;
            if reached != primary {
                return Err(Halt::unwell(format!(
                    "{} leads a client to {}, but the primary is {}.",
                    self.name(sentinel),
                    self.name(reached),
                    self.name(primary)
                )));
            }
        }
        Ok(primary)
    }

    /// Requires that each server that a Sentinel monitors is a working primary, and has one name.
    fn check_monitored(&mut self, sentinel: usize) -> Result<(), Halt> {
        let reply = self.ask(sentinel, &["SENTINEL", "MASTERS"])?;
        let mut addresses = BTreeSet::new();
        for monitored in reply.items().unwrap_or_default() {
            let subject = format!(
                "{} monitors {} at {}",
                self.name(sentinel),
                field_of(monitored, "name"),
                address_of(monitored)
            );

            let flags = field_of(monitored, "flags");
            if field_of(monitored, "role-reported") == "slave" {
                return Err(Halt::unwell(format!("{subject}, which is a replica.")));
            } else if flags != "master" {
                return Err(Halt::unwell(format!("{subject} with the flags {flags}.")));
            }

            // After a failover of one name, each name demotes the other's primary. Whether both
            // succeed depends on the timing, so one run cannot rule that out.
            if !addresses.insert(address_of(monitored)) {
                return Err(Halt::unwell(format!(
                    "{subject}, which has another name too."
                )));
            }
        }
        Ok(())
    }

    /// Requires that a Sentinel's reply to `request` has this many instances that it reaches.
    fn check_listed(
        &mut self,
        sentinel: usize,
        request: [&str; 3],
        expected: usize,
    ) -> Result<(), Halt> {
        let reply = self.ask(sentinel, &request)?;
        let instances = reply.items().unwrap_or_default().iter();
        let (working, others): (Vec<_>, Vec<_>) =
            instances.partition(|instance| is_reached(instance));
        if working.len() >= expected {
            return Ok(());
        }

        let mut symptom = format!(
            "{} answers {} with {} of {expected} that it should reach.",
            self.name(sentinel),
            request.join(" "),
            working.len()
        );
        if let Some(other) = others.first() {
            let flags = field_of(other, "flags");
            symptom += &format!(" It has {} with the flags {flags}.", address_of(other));
        }
        Err(Halt::unwell(symptom))
    }

    /// Asks a Sentinel for the primary as a client does, and sends `words` there. Returns the process
    /// that has served them.
    fn follow(&mut self, sentinel: usize, service: &str, words: &[&str]) -> Result<usize, Halt> {
        let address = self.processes[sentinel].own.address;
        let own_host = address.ip().to_string();
        let request = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", service];
        let (_, reply) = self.ask_at("The deployment", (&own_host, address.port()), &request)?;

        let name = self.name(sentinel);
        let parts = reply.items().unwrap_or_default().iter();
        let parts: Vec<String> = parts.filter_map(Resp::text).collect();
        let [host, port] = &parts[..] else {
            return Err(Halt::unwell(format!("{name} does not know {service}.")));
        };
        let (process, _) = self.ask_at(name, (host, port.parse().unwrap_or(0)), words)?;
        Ok(process)
    }

    /// Requires that each Sentinel leads a client to a primary other than `former`. That may still
    /// refuse writes for want of a replica.
    pub(super) fn check_replaced(&mut self, service: &str, former: usize) -> Result<(), Halt> {
        for sentinel in self.sentinels() {
            let reply = self.ask(sentinel, &["SENTINEL", "MASTER", service])?;
            let flags = field_of(&reply, "flags");
            let stays = Halt::seen_by(
                sentinel,
                format!(
                    "{} still has {} as the primary, with the flags {flags}.",
                    self.name(sentinel),
                    address_of(&reply)
                ),
            );
            if flags != "master" {
                return Err(stays);
            }

            let reached = self.follow(sentinel, service, &["INFO", "replication"])?;
            if reached == former || !self.is_primary(reached)? {
                return Err(stays);
            }
        }
        Ok(())
    }
}
