//! Validation of the `dns` section, of announced host names and of DNS faults.

use std::collections::BTreeSet;

use rebound_engine::Duration;
use rebound_server::sentinel::{InstanceId, SentinelId};
use rebound_server::text::{no_such, quoted};
use rebound_server::valkey::AddressBook;

use super::names::{ScenarioNameTable, resolve_each};
use super::real::{announced_host, is_host_name, resolve_process};
use super::{FieldError, Result, check};
use crate::scenario::dns::{DnsFault, DnsPlan, DnsRecord, DnsTarget};
use crate::scenario::dns_format::{DnsRecordSpec, DnsSection};
use crate::scenario::format::ScenarioFile;
use crate::scenario::plan::SENTINEL;
use crate::scenario::real::RealServerPlan;

const MAX_RECORDS: u64 = 1_000;

/// Collects the records of a scenario, and adds the names that clients can dial to `addresses`.
pub(super) fn plan(
    scenario: &ScenarioFile,
    names: &ScenarioNameTable<'_>,
    real: &RealServerPlan,
    addresses: &mut AddressBook,
) -> Result<DnsPlan> {
    let section = &scenario.dns.clone().unwrap_or_default();
    check_times("dns", section.ttl, section.delay)?;
    let failure_latency = section.failure_latency.unwrap_or_default();
    check::not_longer_than_a_run("dns.failure_latency", failure_latency)?;
    check::between("dns.records", section.records.len() as u64, 0, MAX_RECORDS)?;

    let mut builder = DnsPlanBuilder {
        section,
        names,
        plan: DnsPlan::default(),
    };
    builder.add_hosts(scenario, addresses)?;
    for (index, named) in scenario.names.iter().enumerate() {
        let address = names.address_of(index);
        let record = builder.add(&named.name, DnsTarget::LoadBalancer(address));
        builder.plan.records[record].address = Some(address);
    }

    // The entries of `dns.records` change those records, or add new ones.
    let mut listed = BTreeSet::new();
    for (index, written) in section.records.iter().enumerate() {
        let path = format!("dns.records[{index}]");
        if !listed.insert(builder.add_written(&path, written)?) {
            let name = quoted(&written.name);
            bail!(
                format!("{path}.name"),
                "{name} is listed twice: expected one record"
            );
        }
    }
    builder.add_announced(real);

    let mut plan = builder.plan;
    plan.uses_hostnames = section.hostnames;
    plan.failure_latency = failure_latency;
    plan.is_configured = scenario.dns.is_some() || !plan.announcing.is_empty();
    if plan.is_configured {
        add_addresses(&mut plan, addresses)?;
    }
    Ok(plan)
}

/// A [`DnsPlan`] that lacks some records yet.
struct DnsPlanBuilder<'a> {
    section: &'a DnsSection,
    names: &'a ScenarioNameTable<'a>,
    plan: DnsPlan,
}

impl DnsPlanBuilder<'_> {
    /// Adds a record with the section's settings, and returns its index.
    fn add(&mut self, name: &str, target: DnsTarget) -> usize {
        let name = name.trim_end_matches('.').to_ascii_lowercase();
        // A pod's search list supplies `NAMESPACE.svc.DOMAIN`.
        let in_namespace = name
            .split_once(".svc.")
            .and_then(|(head, _)| head.rfind('.'));
        self.plan.records.push(DnsRecord {
            short_length: in_namespace.unwrap_or(name.len()),
            name,
            target,
            address: None,
            ttl: self.section.ttl.unwrap_or_default(),
            delay: self.section.delay.unwrap_or_default(),
            vanishes: self.section.vanish,
            always_resolves: false,
        });
        self.plan.records.len() - 1
    }

    /// Adds a record for each node and Sentinel. One whose name is taken, or is no host name,
    /// is called `host-N`.
    fn add_hosts(&mut self, scenario: &ScenarioFile, addresses: &AddressBook) -> Result<()> {
        let nodes = addresses.nodes().map(|(node, _)| {
            let host = &addresses.entry(AddressBook::of(node)).host;
            (InstanceId::Node(node), host.to_ascii_lowercase())
        });
        let sentinels = (self.names.sentinels().zip(0..))
            .map(|(name, id)| (InstanceId::Sentinel(SentinelId(id)), name.replace('/', "-")));
        let names = scenario.names.iter();
        let mut taken: BTreeSet<String> =
            names.map(|named| named.name.to_ascii_lowercase()).collect();

        for (process, mut name) in nodes.chain(sentinels) {
            let mut number = self.plan.records.len();
            while !is_host_name(&name) || !taken.insert(name.clone()) {
                name = format!("host-{number}");
                number += 1;
            }

            let index = self.add(&name, DnsTarget::Processes(vec![process]));
            // The short name of a host is its `hostname`, which is the whole of its node's name.
            let record = &mut self.plan.records[index];
            record.short_length = record.name.len();
            self.plan.hosts.push((process, index));

            if let Some(domain) = &self.section.domain {
                require_host_name("dns.domain", domain)?;
                let full = format!("{name}.{}", domain.trim_end_matches('.'));
                require_host_name("dns.domain", &full)?;
                self.plan.records[index].name = full.to_ascii_lowercase();
            }
        }
        Ok(())
    }

    /// Applies an entry of `dns.records`, and returns the index of its record.
    fn add_written(&mut self, path: &str, written: &DnsRecordSpec) -> Result<usize> {
        require_host_name(&format!("{path}.name"), &written.name)?;
        check_times(path, written.ttl, written.delay)?;

        let name = quoted(&written.name);
        let at_targets = format!("{path}.leads_to");
        let index = match (self.plan.find(&written.name), &written.leads_to) {
            (Some(index), None) => index,
            (None, Some(list)) => {
                let targets = resolve_each(&at_targets, list, |at, name| self.processes(at, name))?;
                self.add(&written.name, DnsTarget::Processes(targets.concat()))
            }
            (Some(_), Some(_)) => bail!(
                at_targets,
                "{name} resolves already: expected no \"leads_to\", or another name"
            ),
            (None, None) => bail!(
                path,
                "missing field \"leads_to\": expected the nodes or Sentinels behind {name}"
            ),
        };

        let record = &mut self.plan.records[index];
        // An entry of `names` that `records` lists resolves to its nodes instead of a fixed
        // address. The records of `names` follow those of the hosts, in the same order.
        if let DnsTarget::LoadBalancer(_) = record.target {
            record.target = DnsTarget::Name(index - self.plan.hosts.len());
        }
        record.ttl = written.ttl.unwrap_or(record.ttl);
        record.delay = written.delay.unwrap_or(record.delay);
        record.vanishes = written.vanish.unwrap_or(record.vanishes);
        record.always_resolves = written.always_resolves;
        Ok(index)
    }

    fn processes(&self, path: String, name: &str) -> Result<Vec<InstanceId>> {
        let all = self.plan.hosts.iter().map(|(process, _)| *process);
        let is_node = |process: &InstanceId| matches!(process, InstanceId::Node(_));
        Ok(match name {
            "nodes" => all.filter(is_node).collect(),
            SENTINEL if self.names.has_sentinels() => {
                all.filter(|process| !is_node(process)).collect()
            }
            _ => vec![resolve_process(path, name, self.names)?],
        })
    }

    /// Notes the names in `server_config`. A new one leads to the processes that announce it.
    fn add_announced(&mut self, real: &RealServerPlan) {
        let first_new = self.plan.records.len();
        for position in 0..self.plan.hosts.len() {
            let process = self.plan.hosts[position].0;
            let settings = real.settings_of(process);
            let announced = settings.filter_map(|(name, value)| announced_host(name, value));
            let Some(host) = announced.last() else {
                continue;
            };
            let known = self.plan.find(host);
            let index = known.unwrap_or_else(|| self.add(host, DnsTarget::Processes(Vec::new())));
            if let DnsTarget::Processes(targets) = &mut self.plan.records[index].target
                && index >= first_new
            {
                targets.push(process);
            }
            self.plan.hosts[position].1 = index;
            self.plan.announcing.push(process);
        }
    }
}

/// Gives each name of nodes an entry of its own, so that a client that is sent there resolves it.
fn add_addresses(plan: &mut DnsPlan, addresses: &mut AddressBook) -> Result<()> {
    for record in &mut plan.records {
        if let DnsTarget::Processes(targets) = &record.target
            && let [InstanceId::Node(first), ..] = targets[..]
        {
            let port = addresses.entry(AddressBook::of(first)).port;
            let added = addresses.add(&record.name, port);
            let address = added.map_err(|why| FieldError::new("dns", why))?;
            if targets.len() == 1 {
                addresses.reserve(address, first);
            }
            record.address = Some(address);
        }
    }
    Ok(())
}

fn require_host_name(path: &str, name: &str) -> Result<()> {
    if !is_host_name(name) {
        bail!(
            path,
            "found {}, expected a host name of at most 253 characters, such as \"db.example.com\"",
            quoted(name)
        );
    }
    Ok(())
}

fn check_times(path: &str, ttl: Option<Duration>, delay: Option<Duration>) -> Result<()> {
    check::not_longer_than_a_run(format!("{path}.ttl"), ttl.unwrap_or_default())?;
    check::not_longer_than_a_run(format!("{path}.delay"), delay.unwrap_or_default())
}

/// Resolves a `remove_record` action.
pub(super) fn removed_record(path: String, name: &str, plan: &DnsPlan) -> Result<DnsFault> {
    plan.find(name).map(DnsFault::Removed).ok_or_else(|| {
        let known: Vec<&str> = plan.records.iter().map(DnsRecord::short_name).collect();
        FieldError::new(path, no_such("DNS record", "DNS records", name, &known))
    })
}
