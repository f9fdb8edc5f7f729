//! The processes that have settings of their own, and the reasons why a deployment has too few.

use itertools::Itertools;
use rebound_sim::real::own_start::OwnRole;
use rebound_sim::scenario::Plan;

use super::StartObstacle;
use crate::deployment::ImportedDeployment;
use crate::deployment::settings::ImportedSettings;
use crate::deployment::topology::ImportedNode;
use crate::directive::ConfigDirective;
use crate::process::ContainerFacts;

/// Each is a real process, and the nodes of a cluster have two connections with every other.
pub(super) const MAX_PROCESSES: usize = 30;

/// A server or a Sentinel.
pub(super) struct Member<'a> {
    pub settings: &'a ImportedSettings,
    pub role: OwnRole,
    /// The name of a server in the drills, which can be its address.
    pub node_name: Option<&'a str>,
}

impl Member<'_> {
    pub(super) fn container(&self) -> Option<&ContainerFacts> {
        self.settings.container.as_ref()
    }

    /// Returns the name of its file, its pod or its Compose service.
    pub(super) fn name(&self) -> String {
        match self.container() {
            Some(facts) if facts.is_pod && self.role == OwnRole::Sentinel => {
                format!("the Sentinel of {}", facts.host)
            }
            Some(facts) => facts.host.clone(),
            None => self.settings.place.file.to_string(),
        }
    }

    /// Returns the value of a setting, which for a Sentinel's own begins with `sentinel `.
    pub(super) fn value(&self, name: &str) -> Option<String> {
        self.settings.network.get(name).map(ConfigDirective::value)
    }

    pub(super) fn number(&self, name: &str) -> Option<u64> {
        self.value(name)?.parse().ok()
    }

    pub(super) fn port(&self) -> u16 {
        let default = if self.role == OwnRole::Sentinel {
            26379
        } else {
            6379
        };
        let port = self.value("port").and_then(|port| port.parse().ok());
        port.unwrap_or(default)
    }

    /// Returns a value that is equal for a process and for one that the drills have copied from it.
    fn identity(&self) -> (String, Option<(String, usize)>) {
        let instance = self
            .container()
            .map(|facts| (facts.host.clone(), facts.process_index));
        (self.settings.place.to_string(), instance)
    }

    fn check_startable(&self) -> Result<(), StartObstacle> {
        let settings = self.settings;
        if settings.is_uncertain() || settings.has_hidden_users {
            return Err(StartObstacle::PartialSettings(self.name()));
        }
        if settings.network.port(true) != Some(0) {
            return Err(StartObstacle::Tls);
        }
        Ok(())
    }
}

/// Returns the servers, each primary before its replicas, and then the Sentinels. It leaves out the
/// replicas without a file, if another has one.
pub(super) fn of_deployment<'a>(
    deployment: &'a ImportedDeployment,
    nodes: &'a [ImportedNode],
    plan: &Plan,
) -> Result<Vec<Member<'a>>, StartObstacle> {
    let is_cluster = plan.cluster.is_some();
    let is_described = |node: &&ImportedNode| {
        !node.settings.is_assumed && !node.settings.directives.is_empty()
            || node.settings.container.is_some()
    };
    let described = nodes.iter().filter(is_described).collect_vec();
    let has_enough = described.len() == nodes.len()
        || (!is_cluster && described.len() > 1 && described[0].replica_of.is_none());
    if !has_enough {
        return Err(StartObstacle::MissingFiles("server"));
    }

    let mut members = Vec::new();
    for node in &described {
        let mut names = described.iter().map(|other| Some(&other.name));
        let primary = names.position(|name| name == node.replica_of.as_ref());
        let member = Member {
            settings: &node.settings,
            role: primary.map_or(OwnRole::Primary, OwnRole::Replica),
            node_name: Some(&node.name),
        };

        // Something outside its settings gives it the role that it has in the drills.
        if !is_cluster && node.settings.is_replica() != primary.is_some() {
            return Err(StartObstacle::PartialSettings(member.name()));
        }
        members.push(member);
    }
    if !members.iter().map(Member::identity).all_unique() {
        return Err(StartObstacle::MissingFiles("server"));
    }

    if plan.sentinel.is_some() {
        members.extend(sentinels(deployment, plan)?);
    }
    if members.len() > MAX_PROCESSES {
        return Err(StartObstacle::TooLarge);
    }
    members.iter().try_for_each(Member::check_startable)?;
    Ok(members)
}

fn sentinels<'a>(
    deployment: &'a ImportedDeployment,
    plan: &Plan,
) -> Result<Vec<Member<'a>>, StartObstacle> {
    let mut members = Vec::new();
    for sentinel in &deployment.service.sentinels {
        let member = Member {
            settings: &sentinel.settings,
            role: OwnRole::Sentinel,
            node_name: None,
        };
        if sentinel.primary.is_none() {
            return Err(StartObstacle::PartialSettings(member.name()));
        }
        members.push(member);
    }

    let has_copies = !members.iter().map(Member::identity).all_unique();
    if has_copies || members.len() != plan.sentinels().count() {
        return Err(StartObstacle::MissingFiles("Sentinel"));
    }
    Ok(members)
}
