//! The monitored primary to rehearse, as all Sentinels together describe it.

use itertools::Itertools;
use rebound_host::info::member;
use rebound_sim::scenario::{MONITORED, is_sentinel_setting, no_such, quoted};

use crate::deployment::sentinel::{ImportedSentinel, services, services_with};
use crate::deployment::settings::ImportedSettings;
use crate::directive::ConfigDirective;
use crate::files::{InfoOutput, InitInputs, SentinelReplyEntry};
use crate::notes::ImportNotes;
use crate::options::ImportOptions;
use crate::process::ProcessConfig;
use crate::source::node_name;

/// A primary that Sentinels monitor.
#[derive(Default)]
pub struct MonitoredPrimary {
    /// The name under which it is monitored.
    pub name: String,
    /// Its host and port.
    pub address: Option<(String, String)>,
    pub replicas: Vec<String>,
    /// The settings that `SENTINEL REPLICAS` shows, by the replica's name.
    pub replica_settings: Vec<(String, ImportedSettings)>,
    /// The number of replicas, if a reply gives it.
    pub replica_count: Option<usize>,
    /// The Sentinels whose settings are known.
    pub sentinels: Vec<ImportedSentinel>,
    /// The number of Sentinels, if an input shows it.
    pub sentinel_count: Option<usize>,
    /// The number of those that are down.
    pub sentinels_down: usize,
    /// The addresses that the inputs show for the others, with repetitions.
    pub(crate) sentinel_addresses: Vec<String>,
}

impl MonitoredPrimary {
    /// Collects what `inputs` say about the primary that the options select.
    pub fn collect(
        inputs: &InitInputs,
        options: &ImportOptions,
        notes: &mut ImportNotes,
    ) -> MonitoredPrimary {
        let files = join_fragments(inputs.processes.iter().filter(|it| it.is_sentinel));
        let name = choose_service(&files, inputs, options, notes);
        let Some(name) = notes.accept(name) else {
            return MonitoredPrimary::default();
        };
        let mut service = MonitoredPrimary {
            name,
            ..MonitoredPrimary::default()
        };
        service.add_files(
            &files,
            inputs
                .sentinel_replies
                .iter()
                .any(SentinelReplyEntry::is_primary),
            notes,
        );
        service.add_replies(&inputs.sentinel_replies, notes);
        service.address = service
            .sentinels
            .iter()
            .find_map(|it| it.primary.clone())
            .or(service.address);
        inputs.infos.iter().for_each(|info| service.add_info(info));
        service
    }

    fn add_files(&mut self, files: &[ProcessConfig], has_reply: bool, notes: &mut ImportNotes) {
        let name = quoted(&self.name);
        for file in files {
            let sentinel = ImportedSentinel::read(file, &self.name, notes);
            let origin = file
                .container
                .as_ref()
                .map_or(&*file.place.file, |it| &it.workload);
            if services(file).next().is_none() {
                let text = format!(
                    "{origin} has no `sentinel monitor` line. The drill assumes that a script or \
                     an operator adds one, with a majority as quorum (--set quorum=N)."
                );
                match &file.container {
                    _ if has_reply => {}

                    Some(facts) if facts.is_uncertain => notes.assume(text),
                    Some(_) => notes.unknown_in_script("start", format!("{}: {text}", file.place)),
                    None => notes.warn(text),
                }
            } else if !services(file).contains(&&*self.name) {
                notes.warn(format!(
                    "{origin} does not monitor {name}, so it takes no part in the failover. Give \
                     `sentinel monitor` the same name in every file."
                ));
                continue;
            }
            self.sentinel_count = self
                .sentinel_count
                .max((!sentinel.peers.is_empty()).then(|| sentinel.peers.len() + 1));
            self.replicas.extend(sentinel.replicas.clone());
            // A file does not list its own Sentinel among the peers.
            let value = |name: &str| sentinel.settings.network.get(name).map(|it| it.value());
            let port = value("sentinel announce-port").or(value("port"));
            let port = port.filter(|it| it != "0").or(value("tls-port"));
            let hosts = value("sentinel announce-ip").or(value("bind"));
            for host in hosts.iter().flat_map(|it| it.split(' ')) {
                let address = node_name(host, port.as_deref().unwrap_or("26379"));
                self.sentinel_addresses.extend(address);
            }
            for peer in &sentinel.peers {
                if let [host, port, ..] = peer.split(' ').collect_vec()[..] {
                    self.sentinel_addresses.extend(node_name(host, port));
                }
            }
            self.sentinels.push(sentinel);
        }
        if files.iter().any(|it| it.container.is_some()) || self.sentinels.len() < files.len() {
            self.sentinel_count = self.sentinel_count.max(Some(self.sentinels.len()));
        }
    }

    fn add_replies(&mut self, entries: &[SentinelReplyEntry], notes: &mut ImportNotes) {
        let (declared, mut observed_count) = (self.sentinels.len(), None);
        let (ours, others): (Vec<_>, Vec<_>) = entries
            .iter()
            .filter(|it| it.is_primary())
            .partition(|it| it.get("name") == self.name);
        for (index, entry) in ours.into_iter().enumerate() {
            let sender = entry.place().server.as_deref();
            self.sentinel_addresses.extend(sender.map(str::to_owned));
            let peers = entry.get("num-other-sentinels").parse::<u16>().ok();
            observed_count = observed_count.max(peers.map(|count| usize::from(count) + 1));
            self.sentinel_count = observed_count.or(self.sentinel_count);
            self.replica_count = entry
                .get("num-replicas")
                .parse()
                .ok()
                .or(self.replica_count);
            if entry.has_flag("s_down") || entry.has_flag("disconnected") {
                notes.problem(
                    "The Sentinel cannot reach the primary. If the primary runs, check its \
                     address, bind and `sentinel auth-pass`.",
                );
            }
            check_settled(entry, notes);
            if entry.field("quorum").is_none() {
                notes.error(
                    entry.place(),
                    "the reply ends before its quorum: pass all of it",
                );
            } else if index < declared {
                let observed = ImportedSentinel::read(&entry.to_config(), &self.name, notes);
                // The first reply also stands for the Sentinels without one.
                for sentinel in
                    &mut self.sentinels[index..if index == 0 { declared } else { index + 1 }]
                {
                    sentinel
                        .settings
                        .config
                        .extend(observed.settings.config.clone());
                    // A Sentinel that reaches the primary can log in, whatever its file seems to say.
                    sentinel.shows_credentials &= sentinel
                        .settings
                        .server_config
                        .contains_key("sentinel auth-user");
                }
            } else if self
                .sentinel_count
                .is_none_or(|count| self.sentinels.len() < count)
            {
                let mut observed = ImportedSentinel::read(&entry.to_config(), &self.name, notes);
                // The first file stands for the settings that no reply shows.
                if let Some(first) = self.sentinels.first().filter(|it| it.has_file) {
                    let own = &mut observed.settings;
                    own.config = first
                        .settings
                        .config
                        .clone()
                        .into_iter()
                        .chain(own.config.clone())
                        .collect();
                    own.server_config.clone_from(&first.settings.server_config);
                    (observed.has_file, observed.shows_credentials) =
                        (true, first.shows_credentials);
                }
                self.sentinels.push(observed);
            }
        }
        self.sentinels
            .truncate(observed_count.unwrap_or(usize::MAX));
        let mut peers = Vec::new();
        for entry in entries.iter().filter(|it| !it.is_primary()) {
            let is_its_primary = |it: &&SentinelReplyEntry| {
                it.get("ip") == entry.get("primary-host")
                    && it.get("port") == entry.get("primary-port")
            };
            // Sentinel neither promotes nor asks an instance to which it has no link.
            let is_unsettled = entry.has_flag("disconnected") && !entry.has_flag("s_down");
            if is_unsettled && !others.iter().any(is_its_primary) {
                let host = entry.get("ip");
                notes.unknown(format!("A Sentinel has no link to {host}. Ask again."));
            }
            if entry.is_sentinel() {
                peers.push(entry);
                let address = node_name(entry.get("ip"), entry.get("port"));
                let known = &mut self.sentinel_addresses;
                known.retain(|it| Some(it) != address.as_ref());
                known.extend(address.filter(|_| !entry.has_flag("s_down")));
            } else if !entry.is_replica() {
                notes.error(
                    entry.place(),
                    "the reply ends before its flags: pass all of it",
                );
            } else if !others.iter().any(is_its_primary) {
                self.add_replica(entry, notes);
            }
        }
        // Each reply lists all Sentinels but its sender, so two replies overlap.
        for reply in peers.chunk_by(|one, next| one.place().file == next.place().file) {
            let reply = reply.iter().unique_by(|it| it.get("name"));
            self.sentinel_count = self.sentinel_count.or(Some(reply.clone().count() + 1));
            self.sentinels_down = self
                .sentinels_down
                .max(reply.filter(|it| it.has_flag("s_down")).count());
        }
    }

    fn add_replica(&mut self, entry: &SentinelReplyEntry, notes: &mut ImportNotes) {
        let Some(name) = node_name(entry.get("ip"), entry.get("port")) else {
            return notes.error(entry.place(), "expected the replica's ip and port");
        };
        if entry.has_flag("s_down") || entry.get("primary-link-status") == "err" {
            notes.warn(format!(
                "The replica {name} is down or does not replicate, so Sentinel may not promote it. \
                 Repair it, or remove it with SENTINEL RESET."
            ));
            self.replicas.retain(|it| *it != name);
            self.replica_count = Some(self.replicas.len());
            return;
        }
        self.address = Some((
            entry.get("primary-host").to_owned(),
            entry.get("primary-port").to_owned(),
        ));
        let priority: Vec<ConfigDirective> = entry
            .field("replica-priority")
            .into_iter()
            .cloned()
            .collect();
        let settings =
            ImportedSettings::read(&ProcessConfig::of_file(entry.place(), priority), notes);
        self.replicas.push(name.clone());
        self.replica_settings.push((name, settings));
    }

    /// Adds what a Sentinel's `INFO` says about this service.
    fn add_info(&mut self, info: &InfoOutput) {
        let Some(entry) = info
            .list("master")
            .find(|it| member(it, "name") == Some(&self.name))
        else {
            return;
        };
        self.sentinel_addresses
            .extend(info.server().map(str::to_owned));
        let address = member(entry, "address").and_then(|it| it.rsplit_once(':'));
        self.address = self
            .address
            .take()
            .or(address.map(|(host, port)| (host.to_owned(), port.to_owned())));
        let number = |name| {
            member(entry, name)
                .and_then(|it| it.parse::<u16>().ok())
                .map(usize::from)
        };
        self.replica_count = self.replica_count.or(number("slaves"));
        self.sentinel_count = self.sentinel_count.max(number("sentinels"));
    }
}

/// Adds each file without `sentinel monitor` to those that have it.
fn join_fragments<'p>(files: impl Iterator<Item = &'p ProcessConfig>) -> Vec<ProcessConfig> {
    let (mut whole, mut earlier) = (Vec::<ProcessConfig>::new(), None::<ProcessConfig>);
    for file in files {
        if file.container.is_some() || services(file).next().is_some() {
            let mut file = file.clone();
            file.directives
                .splice(..0, earlier.iter().flat_map(|it| it.directives.clone()));
            whole.push(file);
        } else {
            whole
                .iter_mut()
                .chain(&mut earlier)
                .for_each(|it| it.directives.extend(file.directives.clone()));
            earlier.get_or_insert_with(|| file.clone());
        }
    }
    if whole.is_empty() {
        Vec::from_iter(earlier)
    } else {
        whole
    }
}

/// Returns the name of the monitored primary to rehearse.
fn choose_service(
    files: &[ProcessConfig],
    inputs: &InitInputs,
    options: &ImportOptions,
    notes: &mut ImportNotes,
) -> Result<String, String> {
    let mut names: Vec<&str> = files.iter().flat_map(services).collect();
    let observed = inputs
        .sentinel_replies
        .iter()
        .filter(|entry| entry.is_primary())
        .map(|entry| entry.get("name"))
        .collect_vec();
    names
        .retain(|name| observed.is_empty() || observed.contains(name) || options.service.is_some());
    names.extend(observed);
    names.extend(
        inputs
            .infos
            .iter()
            .flat_map(|it| it.list("master"))
            .filter_map(|it| member(it, "name")),
    );
    if names.is_empty() {
        names.extend(
            files
                .iter()
                .flat_map(|it| services_with(it, is_sentinel_setting)),
        );
    }
    let names: Vec<&str> = names.into_iter().unique().collect();
    match (options.service.as_deref(), names.first()) {
        (Some(wanted), Some(_)) if !names.contains(&wanted) => {
            let message = no_such("monitored primary", "names", wanted, &names);
            Err(format!("--service: {message}"))
        }
        (Some(wanted), _) => Ok(wanted.to_owned()),
        (None, None) => Ok(MONITORED.to_owned()),
        (None, Some(first)) => {
            if names.len() > 1 {
                notes.warn(format!(
                    "The drill is for {}, and leaves out the other monitored primaries: {}. Choose \
                     each with --service.",
                    quoted(first),
                    names[1..].iter().map(|it| quoted(it)).join(", ")
                ));
            }
            Ok((*first).to_owned())
        }
    }
}

/// Notes an unknown during a failover: the roles are about to change, and Sentinel starts no second one.
fn check_settled(entry: &SentinelReplyEntry, notes: &mut ImportNotes) {
    if entry.has_flag("failover_in_progress") {
        notes.unknown(format!(
            "{}: a Sentinel shows failover_in_progress, but a drill starts with settled \
             roles. Ask again once the failover has ended.",
            entry.place()
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::InputPlace;

    #[test]
    fn a_failover_in_progress_is_an_unknown() {
        for (flags, unknowns) in [("master", 0), ("master,failover_in_progress", 1)] {
            let pairs = [
                ("name", "m"),
                ("ip", "10.0.0.1"),
                ("port", "6379"),
                ("quorum", "2"),
                ("flags", flags),
            ]
            .map(|(name, value)| ConfigDirective::new(&InputPlace::default(), name, &[value]));
            let mut service = MonitoredPrimary {
                name: "m".to_owned(),
                ..MonitoredPrimary::default()
            };
            let mut notes = ImportNotes::default();
            service.add_replies(&SentinelReplyEntry::split(&pairs).collect_vec(), &mut notes);
            assert_eq!(notes.unknowns.len(), unknowns, "{flags}");
        }
    }
}
