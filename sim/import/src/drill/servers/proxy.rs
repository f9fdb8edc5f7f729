//! Puts a health-checked proxy between the clients and the nodes.

use std::net::{IpAddr, SocketAddr};

use itertools::Itertools;
use rebound_sim::scenario::quote_config_word;
use serde_json::{Value, json};

use super::DrillServers;
use super::hidden_access::entries;
use super::machines::host_in;
use crate::deployment::ImportedDeployment;
use crate::deployment::settings::ImportedSettings;
use crate::deployment::topology::{check_cluster_domain, find_by_name};
use crate::directive::{MASK, sha256};
use crate::drill::PROXY;
use crate::drill::warnings::acl::AclUser;
use crate::files::ImportedProxy;
use crate::network::{is_host_name, resolves_in_cluster};
use crate::notes::ImportNotes;
use crate::source::node_name;
use crate::template::find_placeholder;

/// Returns whether the settings of `server` speak against one of the `requests` of a health check.
fn refuses(server: &ImportedSettings, requests: &[String]) -> bool {
    let words = requests
        .iter()
        .map(|it| it.split(' ').collect_vec())
        .collect_vec();
    let sends = |command: &str| words.iter().any(|it| it[0].eq_ignore_ascii_case(command));
    let (name, sent) = match words.first().filter(|_| sends("auth")).map(Vec::as_slice) {
        Some([_, user, password]) => (*user, Some(*password)),
        other => ("default", other.and_then(|it| it.last().copied())),
    };
    let is_hidden = |it: &str| it.starts_with(MASK) || find_placeholder(it).is_some();
    let user = entries(server, "user").into_iter().find(|it| it.0 == name);
    let required = server
        .server_config
        .get("requirepass")
        .and_then(Value::as_str);
    let accepts = match (
        user.map(|it| AclUser(it.1)),
        sent,
        required.filter(|_| name == "default"),
    ) {
        (Some(user), ..) => {
            let matches = |it| {
                is_hidden(it)
                    || user.0.contains(&format!(">{it}"))
                    || user.0.contains(&format!("#{}", sha256(it)))
            };
            let commands = [
                ("ping", "fast connection"),
                ("info", "slow dangerous"),
                ("role", "admin fast dangerous"),
            ];
            user.is_enabled()
                && (!user.needs_password() || sent.is_some_and(matches))
                && commands
                    .into_iter()
                    .all(|it| !sends(it.0) || user.may_run(it))
        }
        (None, Some(sent), Some(own)) => {
            is_hidden(own) || is_hidden(sent) || own == quote_config_word(sent)
        }
        // Without a server's file or reply, nothing contradicts the login.
        (None, Some(_), None) => server.place.line == 0,
        (None, None, _) => true,
    };
    !requests.is_empty() && !accepts
        || entries(server, "rename-command")
            .iter()
            .any(|it| sends(&it.0))
}

/// Returns whether the container of `server` listens at an address, whose domain must fit too.
fn listens_at(server: &ImportedSettings, host: &str, port: &str) -> bool {
    let found = find_by_name(&[server], host).zip(server.container.as_ref());
    found.is_some_and(|((_, is_forwarded), facts)| {
        let resolves = if facts.is_pod {
            resolves_in_cluster(facts, host)
        } else {
            let mut names = facts.aliases.iter().chain([&facts.host]);
            !host.contains('.') || names.any(|it| it.eq_ignore_ascii_case(host))
        };
        resolves && (is_forwarded || server.network.may_listen_on(port))
    })
}

/// Reports the addresses at which no container listens. A wrong address of a replica goes unnoticed
/// until that replica is promoted.
fn check_containers(proxy: &ImportedProxy, servers: &[&ImportedSettings], notes: &mut ImportNotes) {
    let addresses = proxy.servers.iter().chain(&proxy.templates);
    for (host, port) in addresses.filter(|it| !it.0.is_empty() && servers[0].container.is_some()) {
        // An SRV record and Swarm's `tasks.NAME` list the instances of a service.
        let name = host.split_once("._tcp.").map_or(host.as_str(), |it| it.1);
        let name = name.trim_start_matches("tasks.");
        let listeners = servers.iter().filter(|it| listens_at(it, name, port));
        let containers = listeners.flat_map(|it| &it.container).collect_vec();
        if let Some(first) = containers.first() {
            check_cluster_domain(first, name, notes);
        }
        // Unlike a template, a `server` line checks one pod of a Service, which can be any of them.
        let is_ambiguous = proxy.servers.iter().any(|it| it.0 == *host)
            && containers
                .iter()
                .any(|it| it.is_pod && it.host != containers[0].host);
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
        .and_then(|it| node_name(&it.0, &it.1));
    service.replicas.iter().chain(&primary).any(|it| it == node)
        || deployment
            .server_infos
            .iter()
            .any(|it| it.server() == Some(node))
}

fn may_have_port(node: &str, port: &str) -> bool {
    port.parse::<u16>().is_err() || node.rsplit_once(':').map_or("6379", |it| it.1) == port
}

/// Returns whether an address may be another spelling of `node`. Only DNS relates a name to an IP
/// address, whereas two names must be equal but for a search domain.
fn may_lead_to(host: &str, port: &str, node: &str) -> bool {
    let own = host_in(node);
    let mut labels = host.split('.').zip(own.split('.'));
    !host.is_empty()
        && may_have_port(node, port)
        && (!is_host_name(host)
            || !is_host_name(own)
            || labels.all(|it| it.0.eq_ignore_ascii_case(it.1)))
}

impl DrillServers {
    /// Returns the entry of a scenario's `names`.
    pub fn proxy_json(
        &self,
        proxy: &ImportedProxy,
        deployment: &ImportedDeployment,
        notes: &mut ImportNotes,
    ) -> Value {
        let (place, settings) = (
            &proxy.place,
            self.nodes.iter().map(|node| &node.settings).collect_vec(),
        );
        let find = |(host, port): &(String, String)| {
            let name = node_name(host, port)?;
            self.nodes
                .iter()
                .position(|node| node.name == name)
                .or_else(|| Some(find_by_name(&settings, host)?.0))
        };
        let mut targets = proxy.servers.iter().filter_map(find).unique().collect_vec();
        check_containers(proxy, &settings, notes);
        let mut others = (0..self.nodes.len())
            .filter(|index| !targets.contains(index))
            .collect_vec()
            .into_iter();
        for index in others
            .by_ref()
            .take(proxy.servers.len().max(1) - targets.len())
        {
            let name = &self.nodes[index].name;
            let has_stray_ip = proxy
                .servers
                .iter()
                .any(|it| it.0.parse::<IpAddr>().is_ok() && find(it).is_none());
            let is_doubtful = has_stray_ip || !proxy.servers.iter().filter_map(find).all_unique();
            // A copied line leads to no further server, even if the servers have host names.
            let mut known = proxy.servers.iter().filter(|&it| find(it).is_some());
            let is_unreachable = settings[index].container.is_none()
                && is_reported(deployment, name)
                && !proxy
                    .servers
                    .iter()
                    .any(|it| find(it).is_none() && may_lead_to(&it.0, &it.1, name))
                && !proxy.templates.iter().any(|it| may_have_port(name, &it.1));
            if (is_unreachable
                || is_doubtful && name.parse::<SocketAddr>().is_ok()
                || !known.all_unique())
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
        for index in others {
            notes.warn(format!("{place}: the proxy does not list {}, so clients cannot follow a failover to it. Add it.", self.nodes[index].name));
        }
        if proxy
            .servers
            .iter()
            .filter(|(host, _)| !host.is_empty())
            .count()
            > targets.len()
        {
            notes.unknown(format!("{place}: the proxy has more servers than the drill. Check that each replicates the \
                 primary, or pass --replicas."));
        }
        if targets.len() > 1 && !proxy.check.is_some_and(|check| check.only_primary) {
            notes.warn(format!("{place}: the proxy can send writes to a replica. Give it `option tcp-check`, a rule \
                 that expects role:master, and `check` for each server."));
        }
        if proxy.lacks_login
            && proxy.check.is_some()
            && settings[0].server_config.contains_key("requirepass")
        {
            notes.problem_at(place, "The proxy's health check does not log in, so no server passes it. Send AUTH first.");
        }
        if settings.iter().any(|it| refuses(it, &proxy.requests)) && !notes.is_ignored("tcp-check")
        {
            notes.unknown(format!("{place}: a server may refuse the login or a command of the health check. Compare it \
                 with requirepass, the ACL users and rename-command, or pass --ignore tcp-check."));
        }
        notes.assume("The clients go through the proxy, which runs beside them, does not fail, and closes no idle connection.");
        json!({"name": PROXY, "leads_to": targets.iter().map(|index| &self.nodes[*index].name).collect_vec(), "health_check": proxy.check})
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::process::ContainerFacts;
    use crate::source::InputPlace;

    #[test]
    fn an_address_needs_the_domain_and_port_of_its_server() {
        let facts = ContainerFacts {
            host: "db-1".to_owned(),
            subdomain: Some("db".to_owned()),
            namespace: Some("shop".to_owned()),
            is_pod: true,
            ..ContainerFacts::default()
        };
        let mut pod = ImportedSettings::default();
        pod.container = Some(facts);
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
        let pods = ["db-0", "db-1"].map(|host| {
            let facts = ContainerFacts {
                host: host.to_owned(),
                subdomain: Some("db".to_owned()),
                aliases: vec!["db".to_owned()],
                is_pod: true,
                ..ContainerFacts::default()
            };
            let mut pod = ImportedSettings::default();
            pod.container = Some(facts);
            pod
        });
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
            let proxy = ImportedProxy::parse(&lines, &mut notes).unwrap();
            check_containers(&proxy, &pods.each_ref(), &mut notes);
            assert_eq!(notes.unknowns.len(), unknowns, "{line}");
        }
    }
}
