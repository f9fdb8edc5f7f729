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
use crate::options::{DeploymentMode, ImportOptions};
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
    pub(crate) fn check_connectivity(
        &self,
        deployment: &ImportedDeployment,
        version: &str,
        options: &ImportOptions,
        notes: &mut ImportNotes,
    ) {
        self.check_loopback(deployment, !is_before(version, (7, 0)), notes);
        self.resolve_values(deployment, version, notes);
        // A Sentinel that lists a connected replica monitors the right server, under whichever address.
        if deployment.containers.is_empty() && deployment.service.replica_settings.is_empty() {
            self.check_addresses(deployment, notes);
        }
        if deployment.servers().next().is_some() {
            self.check_tls(notes);
        }
        self.check_host_names(options, notes);
    }

    fn monitored(&self) -> impl Iterator<Item = PrimaryReference<'_>> {
        self.sentinels.iter().filter_map(|sentinel| {
            let (host, port) = sentinel.primary.as_ref()?;
            Some(PrimaryReference {
                sender: &sentinel.settings,
                setting: "sentinel monitor",
                host,
                port,
            })
        })
    }

    fn replicated(&self) -> impl Iterator<Item = PrimaryReference<'_>> {
        self.nodes
            .iter()
            .filter(|node| node.replica_of.is_some())
            .filter_map(|node| {
                let (host, port) = node.settings.primary_address()?;
                Some(PrimaryReference {
                    sender: &node.settings,
                    setting: "replicaof",
                    host,
                    port,
                })
            })
    }

    /// Returns whether all processes meet on one loopback interface, if the inputs show it.
    fn shares_loopback(&self, deployment: &ImportedDeployment) -> Option<bool> {
        let containers = self.settings().flat_map(|settings| &settings.container);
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
            .filter_map(|node| Some(node.name.rsplit_once(':')?.0.trim_matches(['[', ']'])));
        let shown = deployment
            .server_infos
            .iter()
            .filter_map(|info| info.get("master_host"));
        let written = self
            .monitored()
            .chain(self.replicated())
            .map(|reference| reference.host);

        written
            .chain(named)
            .chain(shown)
            .filter(|host| !host.is_empty() && find_placeholder(host).is_none())
            .map(|host| is_loopback(host) || host == "0.0.0.0")
            // All hosts must be local, and there is no answer without one.
            .min()
    }

    /// Reports the settings that work only on one machine, unless all processes share one.
    /// With `protects_despite_bind`, protected mode also applies to a server that has `bind`.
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
            // Protected mode matters only without a password, and the inputs may not show one.
            let may_have_users = settings.has_hidden_users
                && (settings.network.get("aclfile").is_some() || deployment.shows_replication());
            let may_hide_password = settings.has_include || may_have_users;
            let can_protect = !may_hide_password
                && (protects_despite_bind || settings.network.get("bind").is_none());

            for (directive, mistake) in local_only_settings(settings, can_protect) {
                let text = format!("`{}` {mistake}.", directive.name);
                // It is a mistake only if the inputs show separate machines.
                if shares_loopback.is_some() {
                    notes.problem_at(&directive.place, text);
                } else {
                    notes.warn(format!(
                        "{}: {text} The files do not show whether there are other machines, so the \
                         drills ignore it.",
                        directive.place
                    ));
                }
            }
        }

        for reference in self
            .monitored()
            .chain(self.replicated())
            .filter(|reference| is_loopback(reference.host))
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

    /// Compares the addresses in plain files. Those of a manifest are resolved with its topology.
    fn check_addresses(&self, deployment: &ImportedDeployment, notes: &mut ImportNotes) {
        let Some(first) = self.monitored().next() else {
            return;
        };

        let fix = "Give `sentinel monitor` the primary's address in every file";
        if self.monitored().any(|other| other.contradicts(&first)) {
            notes.problem(format!(
                "The Sentinels monitor different addresses, and agree on a failure only for the \
                 same one. {fix}."
            ));
        } else if self.monitored().any(|other| other.host != first.host) {
            notes.warn(format!(
                "The Sentinels name the primary differently. The drill assumes that the names \
                 have one address. {fix}."
            ));
        }

        let has_only_stray_replicas = self.replicated().next().is_some()
            && self
                .replicated()
                .all(|reference| reference.contradicts(&first));
        // Only on loopback is the port certain not to be forwarded.
        let is_closed = is_loopback(first.host)
            && deployment.primary.as_ref().is_some_and(|primary| {
                primary.network.get("port").is_some() && !primary.network.may_listen_on(first.port)
            });
        // A second name that a Sentinel monitors is the likelier mistake, and has its own advice.
        if has_only_stray_replicas && notes.problems.is_empty() {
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

    /// Reports processes that disagree about whether a connection between them uses TLS.
    fn check_tls(&self, notes: &mut ImportNotes) {
        let nodes = self.nodes.iter().map(|node| &node.settings).collect_vec();
        // A Sentinel's reply does not show its TLS settings.
        let sentinels = self
            .sentinels
            .iter()
            .filter(|sentinel| sentinel.shows_credentials)
            .map(|sentinel| &sentinel.settings)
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

        // A sender needs a port of its own kind at each process to which it may connect.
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

        // An address in a file must not name the primary's port of the other kind.
        let mut references = Vec::new();
        if !sentinels.is_empty() {
            references.extend(self.monitored());
        }
        references.extend(self.replicated());
        for reference in references {
            if let Some(is_tls) = uses_tls(reference.sender)
                && let Ok(port) = reference.port.parse::<u16>()
                && nodes[0].network.port(!is_tls) == Some(port)
                && nodes[0].network.port(is_tls) != Some(port)
            {
                report(reference.sender, is_tls);
            }
        }

        if self.mode == DeploymentMode::Cluster
            && !nodes
                .iter()
                .filter_map(|settings| settings.network.flag("tls-cluster"))
                .all_equal()
        {
            notes.problem(
                "Only some nodes use TLS on the cluster bus. Give all the same \
                tls-cluster.",
            );
        }
    }

    /// Reports Sentinels that meet a host name without being allowed to resolve it.
    fn check_host_names(&self, options: &ImportOptions, notes: &mut ImportNotes) {
        const SETTING: &str = "sentinel resolve-hostnames";

        // A reply does not show this setting, just as it shows no credentials.
        for sentinel in self
            .sentinels
            .iter()
            .filter(|sentinel| sentinel.shows_credentials && !sentinel.settings.is_uncertain())
        {
            let settings = &sentinel.settings;
            let network = &settings.network;
            let tag = settings
                .container
                .as_ref()
                .and_then(|facts| facts.version.as_deref());
            let version = options.from.as_deref().or(tag);
            let predates_setting = version.is_some_and(|version| is_before(version, (6, 2)));
            if predates_setting && let Some(line) = network.get(SETTING) {
                let text = format!("Before 6.2, a Sentinel does not start with `{SETTING}`.");
                notes.problem_at(&line.place, text);
            }
            if network.flag(SETTING) != Some(false) || predates_setting {
                continue;
            }

            // An excerpt or a file with `include` may just not show the setting.
            let has_general_settings = [SETTING, "port", "dir", "bind"]
                .iter()
                .any(|name| network.get(name).is_some());
            let is_whole_file = settings.container.is_some()
                || (network.get("include").is_none() && has_general_settings);

            let lines = sentinel.address_lines.iter();
            let mut hosts = lines.filter_map(|line| line.arguments.first());
            if hosts.any(|host| is_host_name(host)) {
                if is_whole_file {
                    notes.problem_at(
                        &settings.place.file,
                        format!(
                            "From 6.2 on, a Sentinel whose file has a host name does not start. \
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

            let mut announced = self.settings().filter_map(|process| {
                process
                    .network
                    .get("replica-announce-ip")
                    .or(process.network.get("sentinel announce-ip"))
            });
            if is_whole_file && announced.any(|directive| is_host_name(&directive.value())) {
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
) -> Vec<(&ConfigDirective, String)> {
    const ANNOUNCES: &str = "is a loopback address, to which other machines cannot connect. \
        Announce the machine's address";
    const PROTECTS: &str = "refuses other machines while the default user has no password. \
        Set requirepass and masterauth on every server, remove any `user default … nopass`, and \
        give any Sentinels auth-pass";
    const WITH_BIND: &str = ". Before Redis 7.0, `bind` turns protected mode off, so pass --from \
        if you run such a release";
    let network = &settings.network;
    let mut found = Vec::new();

    if let Some(directive) = network.only_loopback("bind") {
        found.push((
            directive,
            "has only loopback addresses, so no other machine can connect. Add the machine's \
             address"
                .to_owned(),
        ));
    }

    let is_protected =
        can_protect && network.flag("protected-mode") == Some(true) && !has_password(settings);
    if is_protected && let Some(directive) = network.get("protected-mode") {
        let has_bind = network.get("bind").is_some();
        let exception = if has_bind { WITH_BIND } else { "" };
        found.push((directive, format!("{PROTECTS}{exception}")));
    }

    for (name, applies) in [
        ("replica-announce-ip", true),
        ("cluster-announce-ip", settings.is_cluster()),
        ("sentinel announce-ip", true),
    ] {
        if applies && let Some(directive) = network.only_loopback(name) {
            found.push((directive, ANNOUNCES.to_owned()));
        }
    }
    found
}

/// Returns whether the default user lacks `nopass`. Its `user` line overrides `requirepass`.
fn has_password(settings: &ImportedSettings) -> bool {
    let config = &settings.server_config;
    let mut users = config
        .get("user")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    match users.find_map(|line| line.as_str()?.strip_prefix("default ")) {
        Some(rules) => !rules
            .split(' ')
            .any(|rule| rule.eq_ignore_ascii_case("nopass")),
        None => config.contains_key("requirepass"),
    }
}
