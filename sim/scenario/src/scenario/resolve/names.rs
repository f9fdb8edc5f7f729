//! Names: nodes, groups and sets of hosts, behaviours.

use std::collections::BTreeSet;

use super::sentinel::USUAL;
use super::{Problem, Result, check};
use crate::scenario::either::{BehaviourName, Ends, Start};
use crate::scenario::format::Scenario;
use crate::scenario::plan::{SENTINEL, Selector};
use rebound_server::sentinel::SentinelId;
use rebound_server::text::{no_such, quoted};
use rebound_server::valkey::behaviour_named;
use rebound_server::valkey::{Addr, AddressBook, Behaviour, NodeId};

/// Nodes of a scenario at most, and names that lead to them.
const MOST_NODES: usize = 16;
/// Groups of clients at most.
const MOST_GROUPS: usize = 1_000;
/// Pairs of names that two lists may make.
const MOST_PAIRS: usize = 1_000;
/// Names of sets of hosts, which nothing else may have.
const SETS: [&str; 4] = ["all", "nodes", "clients", "bus"];
/// What follows a node's name where its end of the cluster bus is meant.
const BUS: &str = "@bus";

/// Every name that can be referred to.
pub struct Names<'s> {
    nodes: Vec<&'s str>,
    groups: Vec<&'s str>,
    /// Names that lead to nodes.
    led: Vec<&'s str>,
    /// All Sentinels together, and each of them.
    sentinels: Vec<String>,
    /// Whether there is a cluster bus.
    cluster: bool,
}

impl<'s> Names<'s> {
    /// Collects the names, none of them twice. With Sentinels theirs is taken.
    pub fn new(scenario: &'s Scenario) -> Result<Names<'s>> {
        check_numbers(scenario)?;
        let (nodes, groups) = (&scenario.nodes, &scenario.clients);
        let sentinels = sentinels(scenario);
        let mut seen: Vec<(String, &str)> = Vec::new();
        let indices = (nodes.iter().enumerate())
            .map(|(i, node)| (format!("nodes[{i}].name"), node.name.as_str()))
            .chain(
                (groups.iter().enumerate())
                    .map(|(i, group)| (format!("clients[{i}].name"), group.name.as_str())),
            )
            .chain(
                (scenario.names.iter().enumerate())
                    .map(|(i, named)| (format!("names[{i}].name"), named.name.as_str())),
            );
        for (path, name) in indices {
            check::identifier(&path, name)?;
            if SETS.iter().any(|set| set.eq_ignore_ascii_case(name)) {
                let message = format!("\"{name}\" means a set of hosts: expected another name");
                return Err(Problem::new(path, message));
            }
            if !sentinels.is_empty() && SENTINEL.eq_ignore_ascii_case(name) {
                let message = format!("\"{name}\" means the Sentinels: expected another name");
                return Err(Problem::new(path, message));
            }
            // Servers compare hosts regardless of case.
            if let Some((other, _)) = seen.iter().find(|(_, n)| n.eq_ignore_ascii_case(name)) {
                let message = format!(
                    "\"{name}\" is already the name of {}: expected another one",
                    other.trim_end_matches(".name")
                );
                return Err(Problem::new(path, message));
            }
            seen.push((path, name));
        }
        Ok(Names {
            nodes: nodes.iter().map(|node| node.name.as_str()).collect(),
            groups: groups.iter().map(|group| group.name.as_str()).collect(),
            led: (scenario.names.iter())
                .map(|named| named.name.as_str())
                .collect(),
            sentinels,
            cluster: scenario.cluster.is_some(),
        })
    }

    /// Whether the servers are a cluster, which has a bus.
    pub(crate) fn has_bus(&self) -> bool {
        self.cluster
    }

    /// The node of that name.
    pub fn node(&self, path: impl Into<String>, name: &str) -> Result<NodeId> {
        (self.find_node(name)).ok_or_else(|| Problem::new(path, self.no_node(name)))
    }

    fn find_node(&self, name: &str) -> Option<NodeId> {
        let place = self.nodes.iter().position(|node| *node == name)?;
        Some(NodeId(place as u16))
    }

    /// What is said of a name that no node has.
    fn no_node(&self, name: &str) -> String {
        let sentinels: Vec<&str> = self.sentinels().collect();
        if self.sentinel(name).is_some() {
            format!("\"{name}\" is a Sentinel: expected a node")
        } else if name.starts_with(SENTINEL) && !sentinels.is_empty() {
            no_such("Sentinel", "Sentinels", name, &sentinels)
        } else {
            no_such("node", "nodes", name, &self.nodes)
        }
    }

    /// One node, or a list of them.
    pub fn several(&self, path: &str, written: &Start) -> Result<Vec<NodeId>> {
        each(path, written, |path, name| self.node(path, name))
    }

    /// Whether there are Sentinels.
    pub(super) fn has_sentinels(&self) -> bool {
        !self.sentinels.is_empty()
    }

    /// What each Sentinel is called, in order.
    pub(super) fn sentinels(&self) -> impl Iterator<Item = &str> {
        self.sentinels.iter().skip(1).map(String::as_str)
    }

    /// The Sentinel of that name.
    pub fn sentinel(&self, name: &str) -> Option<SentinelId> {
        let place = self
            .sentinels
            .iter()
            .skip(1)
            .position(|known| known == name)?;
        Some(SentinelId(place as u8))
    }

    /// The name of that name, by its place.
    pub(crate) fn led(&self, path: impl Into<String>, name: &str) -> Result<usize> {
        (self.led.iter().position(|led| *led == name))
            .ok_or_else(|| Problem::new(path, no_such("name", "names", name, &self.led)))
    }

    /// Where clients start: nodes, names that lead to some, or Sentinels if they ask those.
    pub fn starts(&self, path: &str, written: &Start, ask_sentinels: bool) -> Result<Vec<Addr>> {
        each(path, written, |path, name| {
            if let Some(place) = self.led.iter().position(|led| *led == name) {
                return Ok(self.address_of(place));
            }
            match self.sentinel(name) {
                None => self.node(path, name).map(AddressBook::of),
                Some(sentinel) if ask_sentinels => {
                    Ok(self.address_of(self.led.len() + usize::from(sentinel.0)))
                }
                Some(_) => Err(Problem::new(
                    path,
                    "the policy asks no Sentinels: expected a node, or a policy such as \"sentinel-aware\"",
                )),
            }
        })
    }

    /// The address of a name: they follow the nodes', and Sentinels' follow them.
    pub(crate) fn address_of(&self, place: usize) -> Addr {
        Addr((self.nodes.len() + place) as u16)
    }

    /// The hosts of that name.
    fn hosts(&self, path: impl Into<String>, name: &str) -> Result<Selector> {
        match name {
            "all" => return Ok(Selector::All),
            "nodes" => return Ok(Selector::Nodes),
            "clients" => return Ok(Selector::Clients),
            "bus" if self.cluster => return Ok(Selector::Bus),
            _ => {}
        }
        let path = path.into();
        let (host, on_the_bus) = match name.strip_suffix(BUS) {
            Some(host) => (host, true),
            None => (name, name == "bus"),
        };
        if on_the_bus && !self.cluster {
            let message =
                "standalone servers have no cluster bus: expected \"cluster\": {} in the scenario";
            return Err(Problem::new(path, message));
        }
        if on_the_bus {
            return self.node(path, host).map(Selector::BusOf);
        }
        if let Some(node) = self.find_node(name) {
            return Ok(Selector::Node(node));
        }
        if let Some(group) = self.groups.iter().position(|group| *group == name) {
            return Ok(Selector::Group(group));
        }
        if let Some(sentinel) = self.sentinel(name) {
            return Ok(Selector::Sentinel(sentinel));
        }
        if !self.sentinels.is_empty() && name == SENTINEL {
            return Ok(Selector::Sentinels);
        }
        let sentinels: Vec<&str> = self.sentinels.iter().map(String::as_str).collect();
        let sets = SETS.iter().filter(|set| self.cluster || **set != "bus");
        let sets: Vec<&str> = sets.copied().collect();
        let names = [&sets[..], &sentinels, &self.nodes, &self.groups].concat();
        Err(Problem::new(
            path,
            no_such("node, group or set of hosts", "they", name, &names),
        ))
    }

    /// The two ends of paths, at `path.from` and `path.to`: every pair of the names between whose
    /// hosts there can be connections.
    pub fn ends(
        &self,
        path: &str,
        from: &Ends,
        to: &Ends,
        both_ways: bool,
    ) -> Result<Vec<(Selector, Selector)>> {
        let opens = self.end(&format!("{path}.from"), from)?;
        let accepts = self.end(&format!("{path}.to"), to)?;
        let number = opens.len() * accepts.len();
        if number > MOST_PAIRS {
            let message = format!("{number} pairs of names: expected {MOST_PAIRS} at most");
            return Err(Problem::new(path, message));
        }
        let mut pairs = Vec::new();
        let mut vacuous = None;
        for (accepts, name) in accepts.into_iter().zip(&to.0) {
            for opens in &opens {
                match vacuity(*opens, accepts, name, both_ways) {
                    Some(reason) => vacuous = vacuous.or(Some(reason)),
                    None => pairs.push((*opens, accepts)),
                }
            }
        }
        match vacuous {
            Some(reason) if pairs.is_empty() => Err(Problem::new(format!("{path}.to"), reason)),
            Some(_) | None => Ok(pairs),
        }
    }

    /// The hosts at one end.
    fn end(&self, path: &str, end: &Ends) -> Result<Vec<Selector>> {
        match &end.0[..] {
            [] => Err(Problem::new(
                path,
                "an empty list: expected at least one name",
            )),
            [one] => Ok(vec![self.hosts(path, one)?]),
            several => {
                let mut seen = BTreeSet::new();
                let mut hosts = Vec::new();
                for (index, name) in several.iter().enumerate() {
                    let path = format!("{path}[{index}]");
                    if !seen.insert(name) {
                        let found = quoted(name);
                        let message = format!("{found} is in the list already: expected it once");
                        return Err(Problem::new(path, message));
                    }
                    hosts.push(self.hosts(path, name)?);
                }
                Ok(hosts)
            }
        }
    }
}

/// How many of everything that has a name there are. This comes first, since each name is held against
/// all others.
fn check_numbers(scenario: &Scenario) -> Result<()> {
    let nodes = scenario.nodes.len();
    if !(1..=MOST_NODES).contains(&nodes) {
        let message = format!("{nodes} nodes: expected 1 to {MOST_NODES}");
        return Err(Problem::new("nodes", message));
    }
    let groups = scenario.clients.len();
    if groups > MOST_GROUPS {
        let message = format!("{groups} groups: expected {MOST_GROUPS} at most");
        return Err(Problem::new("clients", message));
    }
    check::between("names", scenario.names.len() as u64, 0, MOST_NODES as u64)
}

/// Why nobody at `opens` connects to `accepts`, which the scenario calls `name`.
fn vacuity(opens: Selector, accepts: Selector, name: &str, both_ways: bool) -> Option<String> {
    let one = matches!(
        opens,
        Selector::Node(_) | Selector::BusOf(_) | Selector::Sentinel(_)
    );
    if opens == accepts && one {
        return Some(format!(
            "\"{name}\" has no connections to itself: expected another host"
        ));
    }
    let reason = match (kind_of(opens), kind_of(accepts)) {
        (Kind::Clients, Kind::Clients) => "there are no connections between clients",
        (Kind::Sentinels | Kind::Nodes, Kind::Clients) if !both_ways => {
            "clients accept no connections: expected them as \"from\", the side that opens connections"
        }
        (Kind::Nodes, Kind::Sentinels) if !both_ways => {
            "nodes open no connections to Sentinels: expected the Sentinels as \"from\""
        }
        (
            Kind::Clients | Kind::Sentinels | Kind::Nodes,
            Kind::Clients | Kind::Sentinels | Kind::Nodes,
        ) => return None,
    };
    Some(reason.to_owned())
}

/// What hosts are, as far as it matters who opens connections to whom.
enum Kind {
    Clients,
    Sentinels,
    Nodes,
}

fn kind_of(hosts: Selector) -> Kind {
    match hosts {
        Selector::Clients | Selector::Group(_) => Kind::Clients,
        Selector::Sentinels | Selector::Sentinel(_) => Kind::Sentinels,
        Selector::All
        | Selector::Nodes
        | Selector::Node(_)
        | Selector::Bus
        | Selector::BusOf(_) => Kind::Nodes,
    }
}

/// What the Sentinels are called, together and each, if there are any.
fn sentinels(scenario: &Scenario) -> Vec<String> {
    let Some(written) = &scenario.sentinel else {
        return Vec::new();
    };
    let count = written.count.unwrap_or(USUAL).min(u8::MAX.into());
    let each = (0..count).map(|place| format!("{SENTINEL}/{place}"));
    std::iter::once(SENTINEL.to_owned()).chain(each).collect()
}

/// The behaviour of that name, alias or combination.
pub fn behaviour(path: impl Into<String>, name: &BehaviourName) -> Result<&'static Behaviour> {
    behaviour_named(&name.0).map_err(|problem| Problem::new(path, problem))
}

/// What a name, or each of a list, stands for.
fn each<T>(
    path: &str,
    written: &Start,
    meaning: impl Fn(String, &str) -> Result<T>,
) -> Result<Vec<T>> {
    match written {
        Start::One(name) => Ok(vec![meaning(path.to_owned(), name)?]),
        Start::Several(several) if several.is_empty() => Err(Problem::new(
            path,
            "an empty list: expected at least one node",
        )),
        Start::Several(several) => (several.iter().enumerate())
            .map(|(index, name)| meaning(format!("{path}[{index}]"), name))
            .collect(),
    }
}
