//! The processes that have settings of their own, and the reasons why a deployment has too few.

use itertools::Itertools;
use rebound_sim::real::own_start::OwnRole;
use rebound_sim::scenario::Plan;

use super::StartObstacle;
use crate::deployment::ImportedDeployment;
use crate::deployment::settings::ImportedSettings;
use crate::deployment::topology::ImportedNode;
use crate::process::ContainerFacts;
use crate::source::is_listed;

/// Each is a real process, and the nodes of a cluster have two connections with every other.
pub(super) const MAX_PROCESSES: usize = 30;

/// The settings that describe one process, and that a copy of its file therefore lacks.
const INDIVIDUAL: &str = "bind bind-source-addr replicaof *announce-ip* *announce-hostname \
    *announce-client-ip* cluster-preferred-endpoint-type myid known-*";
/// The further ones if the copy has another port.
const PORTS: &str = "*announce-*port cluster-port";

/// A server or a Sentinel.
pub(super) struct Member<'a> {
    pub settings: &'a ImportedSettings,
    pub role: OwnRole,
    /// The name of a server in the drills, which can be its address.
    pub node_name: Option<&'a str>,
    /// True if it has no file, and takes that of another process as a template.
    pub is_copy: bool,
    /// The port of a copy that shares the machine of its template.
    pub spare_port: Option<u16>,
}

impl Member<'_> {
    pub(super) fn container(&self) -> Option<&ContainerFacts> {
        self.settings.container.as_ref()
    }

    /// Returns the name of its file, its pod or its Compose service.
    pub(super) fn name(&self) -> String {
        let file = &self.settings.place.file;
        match self.container() {
            Some(facts) if facts.is_pod && self.role == OwnRole::Sentinel => {
                format!("the Sentinel of {}", facts.host)
            }
            Some(facts) => facts.host.clone(),
            None if self.is_copy => format!("a copy of {file}"),
            None => file.to_string(),
        }
    }

    /// Returns whether a line with this setting applies to it.
    pub(super) fn takes(&self, name: &str) -> bool {
        let is_moved = self.spare_port.is_some() && is_listed(name, PORTS);
        !self.is_copy || !(is_listed(name, INDIVIDUAL) || is_moved)
    }

    /// Returns the value of a setting, which for a Sentinel's own begins with `sentinel `.
    pub(super) fn value(&self, name: &str) -> Option<String> {
        let line = self.settings.network.get(name)?;
        self.takes(name).then(|| line.value())
    }

    pub(super) fn number(&self, name: &str) -> Option<u64> {
        self.value(name)?.parse().ok()
    }

    /// Returns the port at which its peers reach it with TLS, if they use that.
    pub(super) fn tls_port(&self) -> Option<u16> {
        let network = &self.settings.network;
        let is_on = |name| network.flag(name) == Some(true);
        let is_used =
            is_on("tls-replication") || is_on("tls-cluster") || network.port(false) == Some(0);
        network.port(true).filter(|port| *port != 0 && is_used)
    }

    /// Returns the port on which it listens in the simulation, which has no TLS.
    pub(super) fn port(&self) -> u16 {
        let default = if self.role == OwnRole::Sentinel {
            26379
        } else {
            6379
        };
        let plain = self.value("port").and_then(|port| port.parse().ok());
        (self.spare_port.or(self.tls_port()).or(plain)).unwrap_or(default)
    }

    fn check_startable(&self) -> Result<(), StartObstacle> {
        let settings = self.settings;
        let lacks_port = settings.network.port(true).is_none();
        if settings.is_uncertain() || settings.has_hidden_users || lacks_port {
            return Err(StartObstacle::PartialSettings(self.name()));
        }
        Ok(())
    }
}

/// Returns the servers, each primary before its replicas, and then the Sentinels.
pub(super) fn of_deployment<'a>(
    deployment: &'a ImportedDeployment,
    nodes: &'a [ImportedNode],
    plan: &Plan,
) -> Result<Vec<Member<'a>>, StartObstacle> {
    let mut members = servers(nodes, plan)?;
    if plan.sentinel.is_some() {
        members.extend(sentinels(deployment, plan)?);
    }
    if members.len() > MAX_PROCESSES {
        return Err(StartObstacle::TooLarge);
    }
    members.iter().try_for_each(Member::check_startable)?;
    Ok(members)
}

/// Leaves out the replicas without a file if another has one, and otherwise makes them copies.
fn servers<'a>(nodes: &'a [ImportedNode], plan: &Plan) -> Result<Vec<Member<'a>>, StartObstacle> {
    let is_cluster = plan.cluster.is_some();
    let has_file = |node: &ImportedNode| {
        let settings = &node.settings;
        settings.container.is_some() || (!settings.is_assumed && !settings.directives.is_empty())
    };

    let mut started = nodes.iter().collect_vec();
    if !is_cluster && nodes[1..].iter().any(has_file) {
        started.retain(|node| has_file(node));
    }

    let mut members: Vec<Member<'a>> = Vec::new();
    for node in &started {
        let settings = &node.settings;
        let mut names = started.iter().map(|other| Some(&other.name));
        let primary = names.position(|name| name == node.replica_of.as_ref());
        let mut earlier = members.iter().map(|member| member.settings.identity());
        let member = Member {
            settings,
            role: primary.map_or(OwnRole::Primary, OwnRole::Replica),
            node_name: Some(&node.name),
            is_copy: !has_file(node) || earlier.contains(&settings.identity()),
            spare_port: None,
        };

        // Without Sentinel or a cluster, nothing shows that the replicas exist.
        let can_be_copy = (is_cluster || plan.sentinel.is_some())
            && settings.container.is_none()
            && !settings.directives.is_empty();
        if !has_file(&nodes[0]) || (member.is_copy && !can_be_copy) {
            return Err(StartObstacle::MissingFiles("server"));
        }

        // Something outside its settings gives it the role that it has in the drills.
        if !is_cluster && !member.is_copy && settings.is_replica() != primary.is_some() {
            return Err(StartObstacle::PartialSettings(member.name()));
        }
        members.push(member);
    }
    Ok(members)
}

/// Returns the Sentinels that have files, and copies of the first for the others.
fn sentinels<'a>(
    deployment: &'a ImportedDeployment,
    plan: &Plan,
) -> Result<Vec<Member<'a>>, StartObstacle> {
    let described = &deployment.service.sentinels;
    let mut members = Vec::new();
    for index in 0..plan.sentinels().count() {
        let template = described
            .first()
            .filter(|first| first.settings.container.is_none());
        let sentinel =
            (described.get(index).or(template)).ok_or(StartObstacle::MissingFiles("Sentinel"))?;
        let member = Member {
            settings: &sentinel.settings,
            role: OwnRole::Sentinel,
            node_name: None,
            is_copy: index >= described.len(),
            spare_port: None,
        };

        if sentinel.primary.is_none() {
            return Err(StartObstacle::PartialSettings(member.name()));
        }
        members.push(member);
    }
    Ok(members)
}
