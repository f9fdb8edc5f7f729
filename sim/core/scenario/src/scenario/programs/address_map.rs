//! The addresses of an application's own configuration, which `--map` leads to the scenario's servers.

use std::net::Ipv4Addr;

use rebound_server::sentinel::InstanceId;
use rebound_server::text::{no_such, quoted};
use rebound_server::valkey::{Addr, AddressBook, split_host_and_port};

use crate::scenario::{Plan, ScenarioError};

/// One `HOST:PORT=TARGET`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddressMapping {
    /// A host name in lower case, or an IPv4 address. `localhost` is spelled `127.0.0.1`.
    pub host: String,
    pub port: u16,
    pub target: Addr,
}

impl AddressMapping {
    pub fn new(host: &str, port: u16, target: Addr) -> AddressMapping {
        let mut host = host.trim_end_matches('.').to_ascii_lowercase();
        if host == "localhost" {
            host = Ipv4Addr::LOCALHOST.to_string();
        }
        AddressMapping { host, port, target }
    }
}

fn is_host(text: &str) -> bool {
    // Compose allows underscores in the names of services.
    text.bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}

impl Plan {
    /// Returns the mappings of `--map`.
    pub fn address_map(&self) -> &[AddressMapping] {
        self.programs()
            .map_or(&[], |programs| &programs.address_map)
    }

    /// Returns the name and the address of each node, entry of `names` and Sentinel.
    fn mapping_targets(&self) -> Vec<(String, Addr)> {
        let nodes = self.addresses.nodes().map(|(node, _)| {
            // The address of a DNS record follows a node that moves.
            let record = self.dns.host_record(InstanceId::Node(node));
            let address = match record.address {
                Some(address) if record.process().is_some() => address,
                Some(_) | None => AddressBook::of(node),
            };
            (self.node_name(node).to_owned(), address)
        });
        let names = (self.nodes.len()..)
            .take(self.names.len())
            .map(|index| Addr(index as u16));
        let names = names.map(|address| (self.names().host_at(address).to_owned(), address));
        let sentinels = self
            .sentinels()
            .map(|id| (self.names().sentinel(id), self.sentinel_address(id)));
        nodes.chain(names).chain(sentinels).collect()
    }

    /// Resolves the values of `--map`, each of the form `HOST:PORT=TARGET`.
    pub(super) fn resolve_address_map(
        &self,
        texts: &[String],
    ) -> Result<Vec<AddressMapping>, ScenarioError> {
        let targets = self.mapping_targets();
        let mut map: Vec<AddressMapping> = Vec::new();
        for text in texts {
            let file = format!("{} with --map {}", self.path, quoted(text));
            let error = |message| ScenarioError::of_file(&file, message);

            let parts = text.split_once('=').and_then(|(address, name)| {
                let (host, port) = split_host_and_port(address)?;
                is_host(host).then_some((host, port?, name))
            });
            let Some((host, port, name)) = parts else {
                return Err(error(format!(
                    "expected HOST:PORT=TARGET with a host name or an IPv4 address, such as redis:6379={}",
                    targets[0].0
                )));
            };

            let Some((_, target)) = targets.iter().find(|(target_name, _)| target_name == name)
            else {
                let known: Vec<&str> = targets
                    .iter()
                    .map(|(target_name, _)| &**target_name)
                    .collect();
                return Err(error(no_such(
                    "node, name or Sentinel",
                    "targets",
                    name,
                    &known,
                )));
            };

            let mapping = AddressMapping::new(host, port, *target);
            if map
                .iter()
                .any(|other| other.host == mapping.host && other.port == port)
            {
                return Err(error(format!(
                    "{host}:{port} is mapped twice: expected one target"
                )));
            }
            map.push(mapping);
        }
        Ok(map)
    }
}
