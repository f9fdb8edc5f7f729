//! Finds the mistakes that keep processes from connecting to each other. No run reproduces them, so
//! they become the scenario's `known_problems`.

use std::net::IpAddr;

use itertools::Itertools;
use serde_json::Value;

use super::DrillServers;
use crate::deployment::ImportedDeployment;
use crate::deployment::settings::ImportedSettings;
use crate::directive::ConfigDirective;
use crate::drill::versions::is_before;
use crate::network::{is_host_name, is_loopback};
use crate::notes::ImportNotes;
use crate::options::DeploymentMode;
use crate::process::ContainerFacts;
use crate::template::find_placeholder;

/// The address of the primary in the settings of another process.
struct PrimaryReference<'s> {
    sender: &'s ImportedSettings,
    /// `replicaof` or `sentinel monitor`.
    setting: &'static str,
    host: &'s str,
    port: &'s str,
}

impl PrimaryReference<'_> {
    /// Returns whether the addresses are certain to differ. A name may stand for any IP address.
    fn contradicts(&self, other: &Self) -> bool {
        let hosts = [self.host, other.host].map(str::parse::<IpAddr>);
        let ports = [self.port, other.port].map(str::parse::<u16>);
        matches!(hosts, [Ok(one), Ok(other)] if one != other)
            || matches!(ports, [Ok(one), Ok(other)] if one != other)
    }
}

impl DrillServers {
    /// Notes the problems of servers that run `version`.
    pub fn check_connectivity(
        &self,
        deployment: &ImportedDeployment,
        version: &str,
        notes: &mut ImportNotes,
    ) {
        self.check_loopback(deployment, !is_before(version, (7, 0)), notes);
        self.check_announcements(notes);
        // A Sentinel that lists a connected replica monitors the right server, under whichever address.
        if deployment.containers.is_empty() && deployment.service.replica_settings.is_empty() {
            self.check_addresses(deployment, notes);
        }
        if deployment.servers().next().is_some() {
            self.check_tls(notes);
        }
        self.check_host_names(notes);
    }

    fn monitored(&self) -> impl Iterator<Item = PrimaryReference<'_>> {
        self.sentinels.iter().filter_map(|it| {
            let (host, port) = it.primary.as_ref()?;
            Some(PrimaryReference {
                sender: &it.settings,
                setting: "sentinel monitor",
                host,
                port,
            })
        })
    }

    fn replicated(&self) -> impl Iterator<Item = PrimaryReference<'_>> {
        self.nodes
            .iter()
            .filter(|it| it.replica_of.is_some())
            .filter_map(|it| {
                let (host, port) = it.settings.primary_address()?;
                Some(PrimaryReference {
                    sender: &it.settings,
                    setting: "replicaof",
                    host,
                    port,
                })
            })
    }

    /// Returns whether all processes meet on one loopback interface, if the inputs show it.
    fn shares_loopback(&self, deployment: &ImportedDeployment) -> Option<bool> {
        let containers = self.settings().flat_map(|it| &it.container);
        if !containers
            .map(ContainerFacts::network_namespace)
            .all_equal()
        {
            return Some(false);
        }
        // A node that is named by its address has the form `IP:PORT`.
        let named = self
            .nodes
            .iter()
            .filter_map(|it| Some(it.name.rsplit_once(':')?.0.trim_matches(['[', ']'])));
        let shown = deployment
            .server_infos
            .iter()
            .filter_map(|it| it.get("master_host"));
        let written = self.monitored().chain(self.replicated()).map(|it| it.host);
        written
            .chain(named)
            .chain(shown)
            .filter(|it| !it.is_empty() && find_placeholder(it).is_none())
            .map(|it| is_loopback(it) || it == "0.0.0.0")
            .min()
    }

    fn check_loopback(
        &self,
        deployment: &ImportedDeployment,
        protects_despite_bind: bool,
        notes: &mut ImportNotes,
    ) {
        let shares_loopback = self.shares_loopback(deployment);
        if shares_loopback == Some(true) {
            if deployment.containers.is_empty() {
                notes.assume(
                    "Everything runs on one machine, because all addresses are loopback \
                     addresses. The drill gives each process its own.",
                );
            }
            return;
        }
        for settings in self.settings() {
            let may_hide_password = settings.has_include
                || settings.has_hidden_users
                    && (settings.network.get("aclfile").is_some()
                        || deployment.shows_replication());
            let can_protect = !may_hide_password
                && (protects_despite_bind || settings.network.get("bind").is_none());
            for (directive, mistake) in local_only_settings(settings, can_protect) {
                let text = format!("`{}` {mistake}.", directive.name);
                if shares_loopback.is_some() {
                    notes.problem_at(&directive.place, text);
                } else {
                    notes.warn(format!(
                        "{}: {text} The drill assumes that everything runs on one machine.",
                        directive.place
                    ));
                }
            }
        }
        for reference in self
            .monitored()
            .chain(self.replicated())
            .filter(|it| is_loopback(it.host))
        {
            notes.problem_at(
                &reference.sender.place.file,
                format!(
                    "`{}` has a loopback address, which leads each machine or container to \
                     itself. Give it the primary's address.",
                    reference.setting
                ),
            );
        }
    }

    fn check_announcements(&self, notes: &mut ImportNotes) {
        for settings in self
            .nodes
            .iter()
            .map(|node| &node.settings)
            .filter(|settings| settings.container.is_some() && !self.sentinels.is_empty())
        {
            let network = &settings.network;
            if let Some(port) = network.get("replica-announce-port").filter(|port| {
                port.value() != "0"
                    && network.get("replica-announce-ip").is_none()
                    && !network.may_listen_on(&port.value())
            }) {
                notes.unknown(port.error(
                    "the server announces its container's address with a port on which it does \
                     not listen, but Sentinel reaches it in the drill. Announce its own port.",
                ));
            }
        }
        if self.settings().any(|settings| {
            [
                "replica-announce-ip",
                "cluster-announce-ip",
                "sentinel announce-ip",
            ]
            .iter()
            .any(|name| settings.network.get(name).is_some())
        }) {
            notes.assume("Each announced address leads to the process that announces it.");
        }
        // Nodes without a file of their own have a copy of another's settings.
        let described = self.nodes.iter().map(|it| &it.settings).unique_by(|it| {
            (
                it.place.to_string(),
                it.container.as_ref().map(|facts| facts.host.clone()),
            )
        });
        let names = described
            .filter_map(ImportedSettings::own_name)
            .duplicates();
        for name in names.filter(|it| !self.sentinels.is_empty() && find_placeholder(it).is_none())
        {
            notes.problem(format!(
                "Several servers announce {name}, so Sentinel sees only one. Give each its own \
                 replica-announce-ip or replica-announce-port."
            ));
        }
    }

    /// Compares the addresses in plain files. Those of a manifest are resolved with its topology.
    fn check_addresses(&self, deployment: &ImportedDeployment, notes: &mut ImportNotes) {
        let Some(first) = self.monitored().next() else {
            return;
        };
        let fix = "Give `sentinel monitor` the primary's address in every file";
        if self.monitored().any(|it| it.contradicts(&first)) {
            notes.problem(format!(
                "The Sentinels monitor different addresses, and agree on a failure only for the \
                 same one. {fix}."
            ));
        } else if self.monitored().any(|it| it.host != first.host) {
            notes.warn(format!(
                "The Sentinels name the primary differently. The drill assumes that the names \
                 have one address. {fix}."
            ));
        }
        let is_replicated = self.replicated().map(|it| !it.contradicts(&first)).max();
        // Only on loopback is the port certain not to be forwarded.
        let is_closed = is_loopback(first.host)
            && deployment.primary.as_ref().is_some_and(|it| {
                it.network.get("port").is_some() && !it.network.may_listen_on(first.port)
            });
        if is_replicated == Some(false) {
            notes.problem(
                "No replica replicates the address that the Sentinels monitor. Give \
                replicaof and `sentinel monitor` the same address.",
            );
        } else if is_closed {
            notes.problem(format!(
                "The primary does not listen on the monitored port. {fix}."
            ));
        }
    }

    fn check_tls(&self, notes: &mut ImportNotes) {
        let nodes = self.nodes.iter().map(|it| &it.settings).collect_vec();
        // A Sentinel's reply does not show its TLS settings.
        let sentinels = self
            .sentinels
            .iter()
            .filter(|it| it.shows_credentials)
            .map(|it| &it.settings)
            .collect_vec();
        let uses_tls = |sender: &ImportedSettings| sender.network.flag("tls-replication");
        let mut report = |sender: &ImportedSettings, is_tls| {
            notes.problem_at(
                &sender.place.file,
                if is_tls {
                    "A process with tls-replication connects to a port without TLS. Give every \
                     process a tls-port, and use that port."
                } else {
                    "A process without tls-replication connects to a port that needs TLS. Set \
                     tls-replication yes on every server and Sentinel."
                },
            );
        };
        for (senders, targets) in [
            (&nodes, &nodes),
            (&sentinels, &nodes),
            (&sentinels, &sentinels),
        ] {
            for (&sender, &target) in senders.iter().cartesian_product(targets) {
                if let Some(is_tls) = uses_tls(sender)
                    && !std::ptr::eq(sender, target)
                    && target.network.port(is_tls) == Some(0)
                {
                    report(sender, is_tls);
                }
            }
        }
        let in_files = self.monitored().filter(|_| !sentinels.is_empty());
        for reference in in_files.chain(self.replicated()) {
            if let (Some(is_tls), Ok(port)) =
                (uses_tls(reference.sender), reference.port.parse::<u16>())
                && nodes[0].network.port(!is_tls) == Some(port)
                && nodes[0].network.port(is_tls) != Some(port)
            {
                report(reference.sender, is_tls);
            }
        }
        if self.mode == DeploymentMode::Cluster
            && !nodes
                .iter()
                .filter_map(|it| it.network.flag("tls-cluster"))
                .all_equal()
        {
            notes.problem(
                "Only some nodes use TLS on the cluster bus. Give all the same \
                tls-cluster.",
            );
        }
    }

    fn check_host_names(&self, notes: &mut ImportNotes) {
        const SETTING: &str = "sentinel resolve-hostnames";
        for sentinel in self.sentinels.iter().filter(|it| it.shows_credentials) {
            let (settings, network) = (&sentinel.settings, &sentinel.settings.network);
            let image = settings
                .container
                .as_ref()
                .and_then(|it| it.version.as_deref());
            if network.flag(SETTING) != Some(false) || image.is_some_and(|it| is_before(it, (6, 2)))
            {
                continue;
            }
            let is_whole_file = settings.container.is_some()
                || network.get("include").is_none()
                    && [SETTING, "port", "dir", "bind"]
                        .iter()
                        .any(|it| network.get(it).is_some());
            if sentinel
                .primary
                .as_ref()
                .is_some_and(|(host, _)| is_host_name(host))
            {
                if is_whole_file {
                    notes.problem_at(
                        &settings.place.file,
                        format!(
                            "From 6.2 on, a Sentinel that monitors a host name does not start. \
                             Add `{SETTING} yes`."
                        ),
                    );
                } else {
                    notes.assume(format!(
                        "The Sentinels can resolve the primary's host name, which needs \
                         `{SETTING} yes`."
                    ));
                }
            }
            let mut announced = self.settings().filter_map(|it| {
                it.network
                    .get("replica-announce-ip")
                    .or(it.network.get("sentinel announce-ip"))
            });
            if is_whole_file && announced.any(|it| is_host_name(&it.value())) {
                notes.problem_at(
                    &settings.place.file,
                    format!(
                        "A Sentinel ignores the processes that announce a host name. Add \
                         `{SETTING} yes`."
                    ),
                );
            }
        }
    }
}

/// Returns the directives with which only its own machine reaches a process, each with its mistake.
fn local_only_settings(
    settings: &ImportedSettings,
    can_protect: bool,
) -> Vec<(&ConfigDirective, &'static str)> {
    const ANNOUNCES: &str = "is a loopback address, to which other machines cannot connect. \
        Announce the machine's address";
    let network = &settings.network;
    let is_protected =
        can_protect && network.flag("protected-mode") == Some(true) && !has_password(settings);
    [
        (
            network.only_loopback("bind"),
            "has only loopback addresses, so no other machine can connect. Add the machine's \
             address",
        ),
        (
            network.get("protected-mode").filter(|_| is_protected),
            "refuses other machines while the default user has no password. Set requirepass",
        ),
        (network.only_loopback("replica-announce-ip"), ANNOUNCES),
        (
            network
                .only_loopback("cluster-announce-ip")
                .filter(|_| settings.is_cluster()),
            ANNOUNCES,
        ),
        (network.only_loopback("sentinel announce-ip"), ANNOUNCES),
    ]
    .into_iter()
    .filter_map(|(directive, mistake)| Some((directive?, mistake)))
    .collect()
}

/// Returns whether the default user lacks `nopass`. Its `user` line overrides `requirepass`.
fn has_password(settings: &ImportedSettings) -> bool {
    let config = &settings.server_config;
    let mut users = config
        .get("user")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    match users.find_map(|it| it.as_str()?.strip_prefix("default ")) {
        Some(rules) => !rules.split(' ').any(|it| it.eq_ignore_ascii_case("nopass")),
        None => config.contains_key("requirepass"),
    }
}
