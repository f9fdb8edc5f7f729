//! The monitored primary to rehearse, as all Sentinels together describe it.

use itertools::Itertools;
use rebound_formats::info::member;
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
    /// Whether a reply shows an earlier failover.
    pub has_failed_over: bool,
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
        let files = join_fragments(
            inputs
                .processes
                .iter()
                .filter(|process| process.is_sentinel),
        );
        let name = choose_service(&files, inputs, options, notes);
        let Some(name) = notes.accept(name) else {
            return MonitoredPrimary::default();
        };
        let mut service = MonitoredPrimary {
            name,
            ..MonitoredPrimary::default()
        };

        let has_reply = inputs
            .sentinel_replies
            .iter()
            .any(SentinelReplyEntry::is_primary);
        service.add_files(&files, has_reply, notes);
        service.add_replies(&inputs.sentinel_replies, notes);
        if let Some(address) = service
            .sentinels
            .iter()
            .find_map(|sentinel| sentinel.primary.clone())
        {
            service.address = Some(address);
        }
        for info in &inputs.infos {
            service.add_info(info);
        }
        service
    }

    /// Adds a Sentinel for each of `files`, except those that monitor only other primaries.
    fn add_files(&mut self, files: &[ProcessConfig], has_reply: bool, notes: &mut ImportNotes) {
        let name = quoted(&self.name);
        for file in files {
            let sentinel = ImportedSentinel::read(file, &self.name, notes);
            let origin = file
                .container
                .as_ref()
                .map_or(&*file.place.file, |facts| &facts.workload);
            if services(file).next().is_none() {
                let text = format!(
                    "{origin} has no `sentinel monitor` line. The drill assumes that a script or \
                     an operator adds one, with a majority as quorum (--set quorum=N)."
                );
                match &file.container {
                    // A Sentinel's reply shows a monitored primary, so nothing is assumed.
                    _ if has_reply => {}
                    Some(facts) if facts.is_uncertain => notes.assume(text),
                    Some(_) => notes.unknown_in_script_at("start", &file.place, text),
                    None => notes.warn(text),
                }
            } else if !services(file).contains(&&*self.name) {
                notes.warn(format!(
                    "{origin} does not monitor {name}, so it takes no part in the failover. Give \
                     `sentinel monitor` the same name in every file."
                ));
                continue;
            }

            if !sentinel.peers.is_empty() {
                self.sentinel_count = self.sentinel_count.max(Some(sentinel.peers.len() + 1));
            }
            self.replicas.extend(sentinel.replicas.clone());
            self.add_sentinel_addresses(&sentinel);
            self.sentinels.push(sentinel);
        }

        // The number of plain files is no count of Sentinels, because one may be a template for
        // all. It counts if a manifest starts them, or if some files monitor another primary.
        let has_containers = files.iter().any(|file| file.container.is_some());
        if has_containers || self.sentinels.len() < files.len() {
            self.sentinel_count = self.sentinel_count.max(Some(self.sentinels.len()));
        }
    }

    /// Adds the addresses of `sentinel` and of its peers.
    fn add_sentinel_addresses(&mut self, sentinel: &ImportedSentinel) {
        // A file does not list its own Sentinel among the peers.
        let value = |name: &str| {
            sentinel
                .settings
                .network
                .get(name)
                .map(ConfigDirective::value)
        };
        let port = value("sentinel announce-port").or(value("port"));
        let port = port.filter(|port| port != "0").or(value("tls-port"));
        let hosts = value("sentinel announce-ip").or(value("bind"));
        for host in hosts.iter().flat_map(|hosts| hosts.split(' ')) {
            if let Some(address) = node_name(host, port.as_deref().unwrap_or("26379")) {
                self.sentinel_addresses.push(address);
            }
        }

        for peer in &sentinel.peers {
            if let [host, port, ..] = peer.split(' ').collect_vec()[..]
                && let Some(address) = node_name(host, port)
            {
                self.sentinel_addresses.push(address);
            }
        }
    }

    /// Adds the replies of Sentinels about primaries, replicas and other Sentinels.
    fn add_replies(&mut self, entries: &[SentinelReplyEntry], notes: &mut ImportNotes) {
        let (primaries, other_primaries): (Vec<_>, Vec<_>) = entries
            .iter()
            .filter(|entry| entry.is_primary())
            .partition(|entry| entry.get("name") == self.name);
        self.add_primary_entries(&primaries, notes);
        self.has_failed_over = primaries
            .iter()
            .any(|entry| !matches!(entry.get("config-epoch"), "" | "0"));

        let mut peers = Vec::new();
        for entry in entries.iter().filter(|entry| !entry.is_primary()) {
            let is_of_other_service = other_primaries.iter().any(|primary| {
                primary.get("ip") == entry.get("primary-host")
                    && primary.get("port") == entry.get("primary-port")
            });
            // Sentinel neither promotes nor asks an instance to which it has no link.
            let is_unsettled = entry.has_flag("disconnected") && !entry.has_flag("s_down");
            if is_unsettled && !is_of_other_service {
                let host = entry.get("ip");
                notes.unknown(format!("A Sentinel has no link to {host}. Ask again."));
            }

            if entry.is_sentinel() {
                peers.push(entry);
                if let Some(address) = node_name(entry.get("ip"), entry.get("port")) {
                    self.sentinel_addresses.retain(|known| *known != address);
                    if !entry.has_flag("s_down") {
                        self.sentinel_addresses.push(address);
                    }
                }
            } else if !entry.is_replica() {
                notes.error(
                    entry.place(),
                    "the reply ends before its flags: pass all of it",
                );
            } else if !is_of_other_service {
                self.add_replica(entry, notes);
            }
        }

        // Each reply lists all Sentinels but its sender, so two replies overlap.
        for reply in peers.chunk_by(|entry, next| entry.place().file == next.place().file) {
            let listed = reply.iter().unique_by(|peer| peer.get("name"));
            self.sentinel_count = self.sentinel_count.or(Some(listed.clone().count() + 1));
            let down = listed.filter(|peer| peer.has_flag("s_down")).count();
            self.sentinels_down = self.sentinels_down.max(down);
        }
    }

    /// Adds what Sentinels have replied about this primary. The entries override the files, in
    /// their order, and any further entry adds a Sentinel.
    fn add_primary_entries(&mut self, entries: &[&SentinelReplyEntry], notes: &mut ImportNotes) {
        let declared = self.sentinels.len();
        let mut observed_count = None;
        for (index, entry) in entries.iter().enumerate() {
            if let Some(sender) = &entry.place().server {
                self.sentinel_addresses.push(sender.to_string());
            }
            let peers = entry.get("num-other-sentinels").parse::<u16>().ok();
            observed_count = observed_count.max(peers.map(|count| usize::from(count) + 1));
            self.sentinel_count = observed_count.or(self.sentinel_count);
            if let Ok(count) = entry.get("num-replicas").parse() {
                self.replica_count = Some(count);
            }

            if entry.has_flag("s_down") || entry.has_flag("disconnected") {
                notes.problem(
                    "The Sentinel cannot reach the primary. If the primary runs, check its \
                     address, bind and `sentinel auth-pass`.",
                );
            }
            check_settled(entry, notes);

            let lacks_sentinels = self
                .sentinel_count
                .is_none_or(|count| self.sentinels.len() < count);
            if entry.field("quorum").is_none() {
                notes.error(
                    entry.place(),
                    "the reply ends before its quorum: pass all of it",
                );
            } else if index < declared {
                let observed = ImportedSentinel::read(&entry.to_config(), &self.name, notes);
                // The first reply also stands for the Sentinels without one.
                let end = if index == 0 { declared } else { index + 1 };
                for sentinel in &mut self.sentinels[index..end] {
                    let settings = &mut sentinel.settings;
                    settings.config.extend(observed.settings.config.clone());
                    // A Sentinel that reaches the primary can log in, whatever its file seems to say.
                    sentinel.shows_credentials &=
                        settings.server_config.contains_key("sentinel auth-user");
                }
            } else if lacks_sentinels {
                self.add_observed_sentinel(entry, notes);
            }
        }

        // A Sentinel's own count outranks the number of files.
        if let Some(count) = observed_count {
            self.sentinels.truncate(count);
        }
    }

    /// Adds a Sentinel of which there is a reply, but no file.
    fn add_observed_sentinel(&mut self, entry: &SentinelReplyEntry, notes: &mut ImportNotes) {
        let mut observed = ImportedSentinel::read(&entry.to_config(), &self.name, notes);

        // The first file stands for the settings that no reply shows.
        if let Some(first) = self.sentinels.first()
            && first.has_file
        {
            let settings = &mut observed.settings;
            let from_file = first.settings.config.clone();
            settings.config = from_file
                .into_iter()
                .chain(settings.config.clone())
                .collect();
            settings
                .server_config
                .clone_from(&first.settings.server_config);
            observed.has_file = true;
            observed.shows_credentials = first.shows_credentials;
        }
        self.sentinels.push(observed);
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
            self.replicas.retain(|replica| *replica != name);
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
            .find(|entry| member(entry, "name") == Some(&self.name))
        else {
            return;
        };

        self.sentinel_addresses
            .extend(info.server().map(str::to_owned));
        let address = member(entry, "address").and_then(|address| address.rsplit_once(':'));
        self.address = self
            .address
            .take()
            .or(address.map(|(host, port)| (host.to_owned(), port.to_owned())));

        let number = |name| {
            member(entry, name)
                .and_then(|text| text.parse::<u16>().ok())
                .map(usize::from)
        };
        self.replica_count = self.replica_count.or(number("slaves"));
        self.sentinel_count = self.sentinel_count.max(number("sentinels"));
    }
}

/// Adds each file without `sentinel monitor` to those that have it.
fn join_fragments<'p>(files: impl Iterator<Item = &'p ProcessConfig>) -> Vec<ProcessConfig> {
    let mut whole: Vec<ProcessConfig> = Vec::new();
    // The fragments so far, joined into one.
    let mut fragments: Option<ProcessConfig> = None;
    for file in files {
        let is_whole = file.container.is_some() || services(file).next().is_some();
        if is_whole {
            let mut file = file.clone();
            if let Some(fragments) = &fragments {
                file.directives.splice(..0, fragments.directives.clone());
            }
            whole.push(file);
        } else {
            for earlier in whole.iter_mut().chain(&mut fragments) {
                earlier.directives.extend(file.directives.clone());
            }
            fragments.get_or_insert_with(|| file.clone());
        }
    }

    if whole.is_empty() {
        fragments.into_iter().collect()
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
    // Replies overrule the files, unless the user has named a service.
    if !observed.is_empty() && options.service.is_none() {
        names.retain(|name| observed.contains(name));
    }
    names.extend(observed);
    names.extend(
        inputs
            .infos
            .iter()
            .flat_map(|info| info.list("master"))
            .filter_map(|entry| member(entry, "name")),
    );

    // Without `sentinel monitor`, the other settings may still name the primary.
    if names.is_empty() {
        names.extend(
            files
                .iter()
                .flat_map(|file| services_with(file, is_sentinel_setting)),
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
                    names[1..].iter().map(|name| quoted(name)).join(", ")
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
