//! Puts a health-checked proxy between the clients and the nodes.

use std::net::{IpAddr, SocketAddr};

use itertools::Itertools;
use rebound_sim::scenario::{quote_config_word, shell_word};
use serde_json::Value;

use super::DrillServers;
use super::hidden_access::entries;
use super::machines::host_in;
use super::sections::ProxyEntry;
use crate::defect::DefectKind;
use crate::deployment::ImportedDeployment;
use crate::deployment::settings::ImportedSettings;
use crate::deployment::topology::{ImportedNode, check_cluster_domain, find_by_name};
use crate::directive::MASK;
use crate::drill::PROXY;
use crate::drill::warnings::acl::AclUser;
use crate::files::ImportedProxy;
use crate::network::{is_host_name, resolves_in_cluster};
use crate::notes::ImportNotes;
use crate::source::node_name;
use crate::template::find_placeholder;

/// The commands that health checks use, with their ACL categories.
const CHECK_COMMANDS: [(&str, &str); 3] = [
    ("ping", "fast connection"),
    ("info", "slow dangerous"),
    ("role", "admin fast dangerous"),
];

/// Returns whether the settings of `server` speak against one of the `requests` of a health check.
fn refuses(server: &ImportedSettings, requests: &[String]) -> bool {
    let commands = requests
        .iter()
        .map(|request| request.split(' ').collect_vec())
        .collect_vec();
    let sends = |name: &str| {
        commands
            .iter()
            .any(|words| words[0].eq_ignore_ascii_case(name))
    };

    // A login is taken to be the first request: `AUTH [USER] PASSWORD`.
    let (user_name, sent_password) = match commands.first().map(Vec::as_slice) {
        _ if !sends("auth") => ("default", None),
        Some([_, user, password]) => (*user, Some(*password)),
        other => ("default", other.and_then(|words| words.last().copied())),
    };

    // A password that the inputs hide may be the right one.
    let is_hidden =
        |password: &str| password.starts_with(MASK) || find_placeholder(password).is_some();
    let mut users = entries(server, "user").into_iter();
    let accepts = if let Some((_, rules)) = users.find(|(name, _)| name == user_name) {
        let user = AclUser(rules).with_roles(&entries(server, "role"));
        let has_password = |password| is_hidden(password) || user.has_password(password);
        let may_run_check = CHECK_COMMANDS
            .into_iter()
            .all(|(name, categories)| !sends(name) || user.may_run((name, categories)));
        user.is_enabled()
            && (!user.needs_password() || sent_password.is_some_and(has_password))
            && may_run_check
    } else if let Some(sent) = sent_password {
        match server
            .server_config
            .get("requirepass")
            .and_then(Value::as_str)
        {
            Some(required) if user_name == "default" => {
                is_hidden(required) || is_hidden(sent) || required == quote_config_word(sent)
            }
            // Without a server's file or reply, the line is 0, and nothing contradicts the login.
            _ => server.place.line == 0,
        }
    } else {
        true
    };

    let renames = entries(server, "rename-command");
    let sends_old_name = renames.iter().any(|(old_name, _)| sends(old_name));
    (!requests.is_empty() && !accepts) || sends_old_name
}

/// Returns whether the container of `server` listens at an address, whose domain must fit too.
fn listens_at(server: &ImportedSettings, host: &str, port: &str) -> bool {
    let found = find_by_name(&[server], host).zip(server.container.as_ref());
    found.is_some_and(|((_, is_forwarded), facts)| {
        let resolves = if facts.is_pod {
            resolves_in_cluster(facts, host)
        } else {
            let mut names = facts.aliases.iter().chain([&facts.host]);
            !host.contains('.') || names.any(|name| name.eq_ignore_ascii_case(host))
        };
        resolves && (is_forwarded || server.network.may_listen_on(port))
    })
}

/// Reports the addresses at which no container listens. A wrong address of a replica goes unnoticed
/// until that replica is promoted.
fn check_containers(proxy: &ImportedProxy, servers: &[&ImportedSettings], notes: &mut ImportNotes) {
    for (host, port) in proxy.servers.iter().chain(&proxy.templates) {
        if host.is_empty() || servers[0].container.is_none() {
            continue;
        }

        // An SRV record and Swarm's `tasks.NAME` list the instances of a service.
        let name = host
            .split_once("._tcp.")
            .map_or(host.as_str(), |(_, name)| name);
        let name = name.trim_start_matches("tasks.");
        let listeners = servers
            .iter()
            .filter(|server| listens_at(server, name, port));
        let containers = listeners.flat_map(|server| &server.container).collect_vec();
        if let Some(first) = containers.first() {
            check_cluster_domain(first, name, notes);
        }

        // Unlike a template, a `server` line checks one pod of a Service, which can be any of them.
        let is_server_line = proxy.servers.iter().any(|(listed, _)| listed == host);
        let is_ambiguous = is_server_line
            && containers
                .iter()
                .any(|facts| facts.is_pod && facts.host != containers[0].host);
        if is_ambiguous && !notes.is_ignored(host) {
            notes.unknown(format!(
                "{}: {host} leads to several pods. Name one pod in each server line, or use \
                 server-template.",
                proxy.place
            ));
        } else if containers.is_empty() && !notes.is_ignored(host) {
            notes.unknown(format!(
                "{}: no server of the drill listens at {host}:{port}. Correct the address, or pass \
                 --ignore {host} if it leads to one.",
                proxy.place
            ));
        }
    }
}

/// Returns whether a Sentinel or a prompt shows the address `node`, so that it is not an invented name.
fn is_reported(deployment: &ImportedDeployment, node: &str) -> bool {
    let service = &deployment.service;
    let primary = service
        .address
        .as_ref()
        .and_then(|(host, port)| node_name(host, port));
    service
        .replicas
        .iter()
        .chain(&primary)
        .any(|name| name == node)
        || deployment
            .server_infos
            .iter()
            .any(|info| info.server() == Some(node))
}

fn may_have_port(node: &str, port: &str) -> bool {
    port.parse::<u16>().is_err() || node.rsplit_once(':').map_or("6379", |(_, port)| port) == port
}

/// Returns whether an address may be another spelling of `node`. Only DNS relates a name to an IP
/// address, whereas two names must be equal but for a search domain.
pub(super) fn may_lead_to(host: &str, port: &str, node: &str) -> bool {
    let node_host = host_in(node);
    let are_names = is_host_name(host) && is_host_name(node_host);
    let mut labels = host.split('.').zip(node_host.split('.'));
    let has_same_labels = labels.all(|(label, other)| label.eq_ignore_ascii_case(other));
    !host.is_empty() && may_have_port(node, port) && (!are_names || has_same_labels)
}

/// Returns whether the inputs speak against any server line of the proxy leading to `node`.
/// `resolved` has the node of each line, if it is known.
fn may_be_unlisted(
    node: &ImportedNode,
    proxy: &ImportedProxy,
    resolved: &[Option<usize>],
    deployment: &ImportedDeployment,
) -> bool {
    // A copied line leads to no further server, even if the servers have host names.
    let lines = proxy.servers.iter().zip(resolved);
    let mut known_lines = lines.clone().filter(|(_, target)| target.is_some());
    if !known_lines.all_unique() {
        return true;
    }

    // An IP address is no other spelling of a different one.
    let mut stray_lines = lines
        .filter(|(_, target)| target.is_none())
        .map(|(address, _)| address);
    let has_stray_ip = stray_lines
        .clone()
        .any(|(host, _)| host.parse::<IpAddr>().is_ok());
    let repeats_node = !resolved.iter().flatten().all_unique();
    if (has_stray_ip || repeats_node) && node.name.parse::<SocketAddr>().is_ok() {
        return true;
    }

    // The node has a real address, and neither a line nor a template fits it.
    node.settings.container.is_none()
        && is_reported(deployment, &node.name)
        && !stray_lines.any(|(host, port)| may_lead_to(host, port, &node.name))
        && !proxy
            .templates
            .iter()
            .any(|(_, port)| may_have_port(&node.name, port))
}

/// Reports a health check that lets writes reach a replica, or that a server may not pass.
fn check_health_check(
    proxy: &ImportedProxy,
    servers: &[&ImportedSettings],
    target_count: usize,
    notes: &mut ImportNotes,
) {
    let place = &proxy.place;
    if target_count > 1 && !proxy.check.is_some_and(|check| check.only_primary) {
        let fix = "Give it `option tcp-check`, a rule that expects role:master, and `check` for each \
                   server.";
        // A proxy that prefers its first server errs only once that one is a replica.
        if proxy.check.is_some_and(|check| check.only_first) {
            notes.warn(format!(
                "{place}: the proxy can send writes to a replica. {fix}"
            ));
        } else {
            let text = format!(
                "The proxy has no role check, so it sends {} of {target_count} connections to a \
                 replica. {fix} If no client writes through it, pass --ignore {}.",
                target_count - 1,
                shell_word(&proxy.name)
            );
            notes.defect(DefectKind::NoRoleCheck, place, text);
        }
    }

    if proxy.lacks_login
        && proxy.check.is_some()
        && servers[0].server_config.contains_key("requirepass")
    {
        notes.problem_at(
            place,
            "The proxy's health check does not log in, so no server passes it. Send AUTH first.",
        );
    }

    let may_be_refused = servers
        .iter()
        .any(|server| refuses(server, &proxy.requests));
    if may_be_refused && !notes.is_ignored("tcp-check") {
        notes.unknown(format!(
            "{place}: a server may refuse the login or a command of the health check. Compare it \
             with requirepass, the ACL users and rename-command, or pass --ignore tcp-check."
        ));
    }
}

impl DrillServers {
    /// Returns the entry of a scenario's `names`.
    pub(crate) fn proxy_entry(
        &self,
        proxy: &ImportedProxy,
        deployment: &ImportedDeployment,
        notes: &mut ImportNotes,
    ) -> ProxyEntry {
        let place = &proxy.place;
        let settings = self.nodes.iter().map(|node| &node.settings).collect_vec();
        check_containers(proxy, &settings, notes);

        // Each server line of the proxy leads to a known node, or else to a node that no line names.
        let resolved = proxy
            .servers
            .iter()
            .map(|address| self.node_at(address, &settings))
            .collect_vec();
        let mut targets = resolved.iter().flatten().copied().unique().collect_vec();
        let unnamed = (0..self.nodes.len())
            .filter(|index| !targets.contains(index))
            .collect_vec();
        let spare_lines = proxy.servers.len().max(1) - targets.len();
        let (assumed, unlisted) = unnamed.split_at(spare_lines.min(unnamed.len()));

        for &index in assumed {
            let name = &self.nodes[index].name;
            if may_be_unlisted(&self.nodes[index], proxy, &resolved, deployment)
                && !notes.is_ignored(name)
            {
                notes.unknown(format!(
                    "{place}: the proxy does not list {name}. If one of its addresses leads there, \
                         pass --ignore {name}."
                ));
            }
            notes.assume(format!("One of the proxy's addresses leads to {name}."));
            targets.push(index);
        }
        for &index in unlisted {
            let name = &self.nodes[index].name;
            notes.warn(format!(
                "{place}: the proxy does not list {name}, so clients cannot follow a failover to \
                     it. Add it."
            ));
        }

        let addresses = proxy.servers.iter().filter(|(host, _)| !host.is_empty());
        if addresses.count() > targets.len() {
            notes.unknown(format!(
                "{place}: the proxy has more servers than the drill. Check that each replicates \
                     the primary, or pass --replicas."
            ));
        }
        check_health_check(proxy, &settings, targets.len(), notes);
        notes.assume(
            "The clients go through the proxy, which runs beside them, does not fail, and closes \
                 no idle connection.",
        );

        let names = targets.iter().map(|index| self.nodes[*index].name.clone());
        ProxyEntry {
            name: PROXY,
            leads_to: names.collect(),
            health_check: proxy.check,
        }
    }

    /// Returns the index of the node at an address of the proxy. `settings` are those of the nodes.
    fn node_at(
        &self,
        (host, port): &(String, String),
        settings: &[&ImportedSettings],
    ) -> Option<usize> {
        let name = node_name(host, port)?;
        let index = self.nodes.iter().position(|node| node.name == name);
        index.or_else(|| Some(find_by_name(settings, host)?.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::ProxyFile;
    use crate::process::ContainerFacts;
    use crate::source::InputPlace;

    fn pod_with(host: &str, namespace: Option<&str>, aliases: Vec<String>) -> ImportedSettings {
        let mut pod = ImportedSettings::default();
        pod.container = Some(ContainerFacts {
            host: host.to_owned(),
            subdomain: Some("db".to_owned()),
            namespace: namespace.map(str::to_owned),
            aliases,
            is_pod: true,
            ..ContainerFacts::default()
        });
        pod
    }

    #[test]
    fn an_address_needs_the_domain_and_port_of_its_server() {
        let pod = pod_with("db-1", Some("shop"), Vec::new());
        for (host, port, fits) in [
            ("db-1.db", "6379", true),
            ("db-1.db.shop.svc.cluster.local", "6379", true),
            ("db-1.db.shop.cluster.local", "6379", false),
            ("DB-1.DB.Shop.SVC", "6379", true),
            ("db-1.db.shop.svc.cluster.local.", "6379", true),
            ("db-1.db.", "6379", false),
            ("db-1.db.other", "6379", false),
            ("db-1.dx", "6379", false),
            ("dx-1.db", "6379", false),
            ("db-1.db", "6380", false),
        ] {
            assert_eq!(listens_at(&pod, host, port), fits, "{host}");
            assert_eq!(may_lead_to(host, port, "db-1.db.shop.svc"), fits, "{host}");
            assert_eq!(may_lead_to(host, port, "10.0.0.1:6379"), port == "6379");
        }
    }

    #[test]
    fn a_server_line_names_one_pod_in_a_plausible_domain() {
        let pods = ["db-0", "db-1"].map(|host| pod_with(host, None, vec!["db".to_owned()]));
        for (line, unknowns) in [
            ("server a db-1.db.shop.svc", 0),
            ("server a db-1.db.shop.svc.Cluster.Local.", 0),
            ("server a db-1.db.shop.svc.", 1),
            ("server a db-1.db.shop.svc.cluster", 1),
            ("server a db-1.db.shop.svc.cluster.locl", 1),
            ("server a db-1.db.shop.svc.corp.example", 0),
            ("server a db", 1),
            ("server-template a 2 db", 0),
        ] {
            let text = format!("listen valkey\nbind :6379\n{line}:6379");
            let lines = InputPlace::default().with_lines(&text);
            let mut notes = ImportNotes::default();
            let proxy = ProxyFile::parse(&lines, &mut notes).unwrap().route.unwrap();
            check_containers(&proxy, &pods.each_ref(), &mut notes);
            assert_eq!(notes.unknowns.len(), unknowns, "{line}");
        }
    }
}
