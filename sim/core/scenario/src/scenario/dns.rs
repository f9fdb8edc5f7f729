//! The DNS records of a scenario, and the faults of its resolver.

use rebound_engine::Duration;
use rebound_server::sentinel::InstanceId;
use rebound_server::valkey::Addr;

use super::Plan;

/// The names that resolve in a scenario.
#[derive(Clone, Debug, Default)]
pub struct DnsPlan {
    /// One record for each node, Sentinel and entry of `names`, in that order, and then the others.
    pub records: Vec<DnsRecord>,
    /// The record under which each node and Sentinel is known.
    pub(super) hosts: Vec<(InstanceId, usize)>,
    /// The processes that announce that name in place of their IP address.
    pub(super) announcing: Vec<InstanceId>,
    /// `true` if the configuration files and the operator refer to servers by name.
    pub uses_hostnames: bool,
    /// `true` if the scenario has a `dns` section, or a server announces a name.
    pub is_configured: bool,
    /// The time that a lookup takes if the name does not resolve.
    pub failure_latency: Duration,
}

/// A name and its A records.
#[derive(Clone, Debug)]
pub struct DnsRecord {
    /// The name with its domain, in lower case.
    pub name: String,
    /// The length of the name without `dns.domain` or the suffix of a Kubernetes Service.
    pub(super) short_length: usize,
    pub target: DnsTarget,
    /// The entry of the address book that stands for the name, if one does.
    pub address: Option<Addr>,
    /// The time for which the resolver caches an answer.
    pub ttl: Duration,
    /// The time that a change takes to reach the record.
    pub delay: Duration,
    /// `true` if the record omits a process that is not running.
    pub vanishes: bool,
    /// `true` if it omits no process while none of them is running.
    pub always_resolves: bool,
}

/// The source of a record's addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DnsTarget {
    /// The addresses of these processes. The list is not empty.
    Processes(Vec<InstanceId>),
    /// The addresses of the nodes to which this entry of `names` points.
    Name(usize),
    /// The fixed address of an entry of `names` that acts as a load balancer.
    LoadBalancer(Addr),
}

/// A fault of name resolution.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum DnsFault {
    /// The resolver answers no query.
    Down,
    /// Each answer takes this long.
    Slow(Duration),
    /// The record at this index does not exist.
    Removed(usize),
}

impl DnsRecord {
    /// Returns the name without `dns.domain`.
    pub fn short_name(&self) -> &str {
        &self.name[..self.short_length]
    }

    /// Returns the process behind the name, if that is always the same one.
    pub fn process(&self) -> Option<InstanceId> {
        match &self.target {
            DnsTarget::Processes(all) => (all.len() == 1).then(|| all[0]),
            DnsTarget::Name(_) | DnsTarget::LoadBalancer(_) => None,
        }
    }

    /// As with a search list, a query may omit any number of the domain's last labels, unless it
    /// ends with a dot. No entry of a pod's list begins inside the cluster's own domain.
    fn matches(&self, query: &str) -> bool {
        if let Some(absolute) = query.strip_suffix('.') {
            return absolute.eq_ignore_ascii_case(&self.name);
        }
        let parts = self.name.split_at_checked(query.len());
        query.len() >= self.short_length
            && parts.is_some_and(|(head, rest)| {
                head.eq_ignore_ascii_case(query)
                    && (rest.is_empty() || (rest.starts_with('.') && !head.contains(".svc.")))
            })
    }
}

impl DnsPlan {
    /// Returns the index of the record for a name.
    pub fn find(&self, name: &str) -> Option<usize> {
        self.records.iter().position(|record| record.matches(name))
    }

    /// Returns the index of the record that must be resolved to reach `address`.
    #[inline]
    pub fn record_at(&self, address: Addr) -> Option<usize> {
        if !self.is_configured {
            return None;
        }
        (self.records.iter()).position(|record| record.address == Some(address))
    }

    /// Returns the record under which a node or Sentinel is known.
    ///
    /// # Panics
    /// If the scenario has no such process.
    pub fn host_record(&self, process: InstanceId) -> &DnsRecord {
        let found = self.hosts.iter().find(|(own, _)| *own == process);
        &self.records[found.expect("every process has a record").1]
    }

    /// Returns whether a process announces a name in place of its IP address.
    pub fn announces_name(&self, process: InstanceId) -> bool {
        self.uses_hostnames || self.announcing.contains(&process)
    }
}

impl Plan {
    /// Returns the host name of whatever listens at `address`, if the scenario uses DNS.
    pub fn host_name_of(&self, address: Addr) -> Option<&str> {
        let dns = Some(&self.dns).filter(|dns| dns.is_configured)?;
        if let Some(index) = dns.record_at(address) {
            return Some(&dns.records[index].name);
        }
        let node = self.addresses.node(address).map(InstanceId::Node);
        let process = node.or(self.sentinel_listening(address).map(InstanceId::Sentinel))?;
        Some(&dns.host_record(process).name)
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_query_is_completed_as_in_a_pod() {
        let text = r#"{"name": "s", "nodes": [{"name": "a"}], "dns": {"domain": "db.prod.svc.cluster.local"}}"#;
        let plan = crate::scenario::parse(text, "s.json").unwrap();
        for (query, resolves) in [
            ("a.db", true),
            ("a.db.", false),
            ("a.db.prod.svc", true),
            ("a.db.prod.svc.cluster", false),
            ("a.db.prod.svc.cluster.local.", true),
        ] {
            assert_eq!(plan.dns.find(query).is_some(), resolves, "{query}");
        }
    }
}
