//! Managed services, imitated with ordinary servers and steps.
//!
//! `profiles` has the facts about each service, and `report` puts them into words. A scenario names
//! its service in `platform`, so a drill or a kept run needs no option to stay on it.

mod commands;
mod profiles;
mod report;

use rebound_engine::Duration;
use rebound_scenario::scenario::draft::{DnsRecordDraft, ScenarioDraft};
use rebound_scenario::scenario::steps::NameList;
use rebound_scenario::scenario::{ManagedService, Plan};

pub use commands::newer_command_warnings;
pub use profiles::PlatformProfile;
pub use report::{PlatformFact, PlatformFactBasis, PlatformReport};

/// Returns the service whose servers report this `os` in `INFO`.
pub fn service_with_os(os: &str) -> Option<ManagedService> {
    ManagedService::all().find(|&platform| PlatformProfile::of(platform).os == Some(os))
}

/// Returns the service to which a host name belongs. A port may follow the name.
pub fn service_with_host(address: &str) -> Option<ManagedService> {
    let host = address.split(':').next()?.to_ascii_lowercase();
    ManagedService::all().find(|&platform| {
        let suffix = PlatformProfile::of(platform).host_suffix;
        suffix.is_some_and(|suffix| host.ends_with(suffix))
    })
}

/// Returns the name of the service to which a host name belongs, if no profile imitates it.
pub fn other_service_at(address: &str) -> Option<&'static str> {
    let host = address.split(':').next()?.to_ascii_lowercase();
    let mut services = profiles::OTHER_SERVICES.iter();
    let (title, ..) =
        services.find(|(_, label, suffix)| host.contains(label) && host.ends_with(suffix))?;
    Some(title)
}

/// Moves a scenario to `service`. Without a cluster, its clients start at the name `endpoint`,
/// which leads to its first node. A cluster keeps the settings that it states.
pub fn move_to_service(scenario: &mut ScenarioDraft, service: ManagedService, endpoint: &str) {
    const NODE_TIMEOUT: &str = "cluster-node-timeout";
    const FULL_COVERAGE: &str = "cluster-require-full-coverage";

    let profile = PlatformProfile::of(service);
    scenario.set_platform(service);

    if scenario.has_cluster() {
        if !scenario.has_setting(NODE_TIMEOUT) {
            scenario.set_setting(NODE_TIMEOUT, profile.node_timeout.value);
        }
        if !scenario.has_setting(FULL_COVERAGE) {
            scenario.set_setting(FULL_COVERAGE, profile.requires_full_coverage.value);
        }
        return;
    }

    let primary = scenario.first_node().unwrap_or_default().to_owned();
    scenario.set_endpoint(endpoint, &NameList::One(primary));
    if let Some(ttl) = profile.record_ttl.value {
        scenario.set_dns_records(&[DnsRecordDraft {
            name: endpoint.to_owned(),
            ttl: Some(ttl),
            ..DnsRecordDraft::default()
        }]);
    }
}

/// Returns the longest time from the failure of a primary until a service's endpoint leads every
/// client to the successor. It is `None` for a cluster, and for servers that no service manages.
pub fn endpoint_failover_time(plan: &Plan) -> Option<Duration> {
    if plan.cluster.is_some() {
        return None;
    }

    let repair = PlatformProfile::of(plan.platform?).repair_time.value;
    Some(repair + endpoint_ttl(plan).unwrap_or_default())
}

/// Returns the TTL of the clients' endpoint, which the user may have changed, if its record moves.
fn endpoint_ttl(plan: &Plan) -> Option<Duration> {
    if plan.document.dns.as_ref()?.records.is_empty() {
        return None;
    }
    let record = plan.dns.record_at(plan.groups.first()?.start[0])?;
    Some(plan.dns.records[record].ttl)
}
