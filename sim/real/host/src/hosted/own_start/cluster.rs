//! The formation and the health of a cluster.

use rebound_sim::real::own_start::OwnRole;
use rebound_sim::valkey::{HASH_SLOTS, HashSlot};

use super::halt::Halt;
use super::network::Network;
use super::servers::{KEY, info_field};
use crate::addresses::bus_port;
use crate::reply::Resp;

/// The flags and the link state in `CLUSTER NODES` of a node that is not reached.
const UNREACHED: [&str; 5] = ["fail", "fail?", "handshake", "noaddr", "disconnected"];

/// Returns a key in one of these slots.
fn key_between(first: u16, last: u16) -> String {
    let mut keys = (0..).map(|number: u32| format!("{KEY}:{number}"));
    let key = keys.find(|key| (first..=last).contains(&HashSlot::of(key.as_bytes()).0));
    key.expect("every slot has a key")
}

impl Network<'_> {
    /// Divides the slots among the primaries and introduces the nodes, as `valkey-cli` does.
    pub(super) fn introduce_nodes(&mut self) -> Result<(), Halt> {
        let primaries = self.with_role(|role| role == OwnRole::Primary);
        let slots: Vec<String> = (0..HASH_SLOTS).map(|slot| slot.to_string()).collect();
        let shares = slots.chunks(slots.len().div_ceil(primaries.len()));
        for (primary, share) in primaries.into_iter().zip(shares) {
            let mut request = vec!["CLUSTER", "ADDSLOTS"];
            request.extend(share.iter().map(String::as_str));
            self.ask(primary, &request)?;
        }

        let first = self.processes[0].own;
        let host = first.address.ip().to_string();
        let port = first.address.port();
        let bus = first.bus_port.unwrap_or(bus_port(port)).to_string();
        for node in self.servers() {
            self.ask(
                node,
                &["CLUSTER", "SET-CONFIG-EPOCH", &(node + 1).to_string()],
            )?;
            if node > 0 {
                self.ask(node, &["CLUSTER", "MEET", &host, &port.to_string(), &bus])?;
            }
        }
        Ok(())
    }

    /// Gives each replica its primary. The nodes must know each other.
    pub(super) fn assign_replicas(&mut self) -> Result<(), Halt> {
        for node in self.servers() {
            if let OwnRole::Replica(primary) = self.processes[node].own.role {
                let id = self.ask_text(primary, &["CLUSTER", "MYID"])?;
                self.ask(node, &["CLUSTER", "REPLICATE", &id])?;
            }
        }
        Ok(())
    }

    /// Requires that each node reaches all others on the bus.
    pub(super) fn check_bus(&mut self) -> Result<(), Halt> {
        let nodes = self.servers();
        for &node in &nodes {
            let name = self.name(node);
            let table = self.ask_text(node, &["CLUSTER", "NODES"])?;
            for line in table.lines() {
                let mut words = line.split([' ', ',']);
                let address = words.nth(1).unwrap_or_default();
                if let Some(state) = words.find(|word| UNREACHED.contains(word)) {
                    let symptom = format!("{name} has {address} as \"{state}\" in CLUSTER NODES.");
                    return Err(Halt::unwell(symptom));
                }
            }

            let known = table.lines().count();
            if known < nodes.len() {
                let symptom = format!(
                    "{name} has {known} of {} nodes in CLUSTER NODES.",
                    nodes.len()
                );
                return Err(Halt::unwell(symptom));
            }
        }
        Ok(())
    }

    /// Requires that all nodes are linked, and that a client finds each where the slot map has it.
    pub(super) fn check_cluster(&mut self) -> Result<(), Halt> {
        self.check_bus()?;
        self.check_replication()?;

        for node in self.servers() {
            let info = self.ask_text(node, &["CLUSTER", "INFO"])?;
            if info_field(&info, "cluster_state") != Some("ok") {
                let symptom = format!("{} has cluster_state:fail.", self.name(node));
                return Err(Halt::seen_by(node, symptom));
            }
        }

        // A node announces itself by other rules than its peers, so one map does not show all.
        for node in self.servers().into_iter().take(2) {
            let map = self.ask(node, &["CLUSTER", "SLOTS"])?;
            for range in map.items().unwrap_or_default() {
                self.check_range(node, range.items().unwrap_or_default(), &["SET", "1"])?;
            }
        }
        Ok(())
    }

    /// Follows one entry of the `CLUSTER SLOTS` of `source` to each of its nodes, and sends their primary
    /// `request` with a key after its first word.
    fn check_range(&mut self, source: usize, range: &[Resp], request: &[&str]) -> Result<(), Halt> {
        let [first, last, members @ ..] = range else {
            return Ok(());
        };
        let slot = |bound: &Resp| bound.to_integer().unwrap_or(0);
        let key = key_between(slot(first), slot(last));
        let request = [&request[..1], &[key.as_str()], &request[1..]].concat();
        let giver = format!("CLUSTER SLOTS of {}", self.name(source));

        for (rank, member) in members.iter().enumerate() {
            let [host, port, id, ..] = member.items().unwrap_or_default() else {
                continue;
            };
            // Without a host, a client uses the one to which it has sent the request.
            let host = match host.text() {
                Some(host) if !host.is_empty() => host,
                Some(_) | None => self.processes[source].own.address.ip().to_string(),
            };
            let port = port.to_integer().unwrap_or(0);

            let (reached, own_id) = self.ask_at(&giver, (&host, port), &["CLUSTER", "MYID"])?;
            if own_id != *id {
                return Err(Halt::unwell(format!(
                    "{giver} gives a client {host}:{port} for another node than {}, which is there.",
                    self.name(reached)
                )));
            }
            if rank == 0 {
                self.ask_at(&giver, (&host, port), &request)?;
            }
        }
        Ok(())
    }

    /// Follows another primary's entry for the first slot. The `successor` may still refuse writes for
    /// want of a replica.
    fn check_successor(&mut self, successor: usize) -> Result<(), Halt> {
        let primaries = self.with_role(|role| role == OwnRole::Primary);
        let source = primaries.get(1).copied().unwrap_or(successor);

        let map = self.ask(source, &["CLUSTER", "SLOTS"])?;
        let ranges = map.items().unwrap_or_default().iter();
        let mut ranges = ranges.filter_map(Resp::items);
        let first = ranges.find(|range| range.first().and_then(Resp::to_integer) == Some(0_u16));
        match first.and_then(|range| range.get(..3)) {
            Some(owner) => self.check_range(source, owner, &["EXISTS"]),
            None => Err(Halt::unwell(format!(
                "CLUSTER SLOTS of {} lacks slot 0.",
                self.name(source)
            ))),
        }
    }

    /// Requires that a replica of the first node has become a primary, and that a client finds it.
    pub(super) fn check_promoted(&mut self) -> Result<(), Halt> {
        let replicas = self.with_role(|role| role == OwnRole::Replica(0));
        for &replica in &replicas {
            if self.is_primary(replica)? {
                return self.check_successor(replica);
            }
        }

        let symptom = format!("{} is still a replica.", self.name(replicas[0]));
        Err(Halt::seen_by(replicas[0], symptom))
    }
}
