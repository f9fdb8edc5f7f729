//! The settings with which servers announce and resolve host names.

use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::InstanceId;
use rebound_sim::valkey::{AddressBook, NodeId};

use crate::addresses;

/// Returns those settings for a process. They precede the scenario's `server_config`.
pub(super) fn settings(plan: &Plan, process: InstanceId) -> Vec<String> {
    let name = &plan.dns.host_record(process).name;
    match process {
        InstanceId::Node(node) if plan.cluster.is_some() => cluster_settings(plan, node, name),
        _ if !plan.dns.uses_hostnames => Vec::new(),
        InstanceId::Node(_) => vec![format!("replica-announce-ip {name}")],
        InstanceId::Sentinel(_) => vec![
            "sentinel resolve-hostnames yes".to_owned(),
            "sentinel announce-hostnames yes".to_owned(),
            format!("sentinel announce-ip {name}"),
        ],
    }
}

fn cluster_settings(plan: &Plan, node: NodeId, own_name: &str) -> Vec<String> {
    let has_hostname = |node| plan.addresses.endpoint(node) != AddressBook::of(node);
    let name = if plan.dns.uses_hostnames && !has_hostname(node) {
        own_name.to_owned()
    } else if plan.addresses.nodes().any(|(other, _)| has_hostname(other)) {
        // Without a `dns` section this is an IP address, which is a valid host name too.
        addresses::host_and_port(plan, plan.addresses.endpoint(node)).0
    } else {
        return Vec::new();
    };
    vec![
        format!("cluster-announce-hostname {name}"),
        "cluster-preferred-endpoint-type hostname".to_owned(),
    ]
}
