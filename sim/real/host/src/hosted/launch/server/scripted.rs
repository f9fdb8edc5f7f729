//! The identity and the accounts of a server that a script configures.

use std::collections::BTreeSet;
use std::path::Path;
use std::{fs, io};

use rebound_sim::scenario::{AccessSettings, Plan, ServerSetting, setting_name};
use rebound_sim::sentinel::InstanceId;

use super::RealServerInstance;
use crate::addresses;
use crate::hosted::launch::access::ServerAccess;
use crate::hosted::launch::config::{self, CONFIG_FILE};

/// The way in which a process comes to run.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum StartMethod {
    Direct,
    /// `--start-script`. The scenario says which files persist.
    Script,
    /// `--scripts`. The pod says which files persist.
    Container {
        loses_volume: bool,
    },
}

/// The names that scripts have given to a server in this run.
#[derive(Default)]
pub(super) struct ScriptedIdentity {
    /// True if a process has run in the current incarnation.
    is_used: bool,
    sentinel_ids: BTreeSet<String>,
    /// Connections to these ports lead to the one that Rebound has assigned.
    ports: BTreeSet<u16>,
    announced_host: Option<String>,
}

impl RealServerInstance {
    /// Begins a new incarnation, from which the checks expect no memory of earlier votes.
    pub(super) fn forget_identity(&mut self) {
        self.incarnation += u32::from(std::mem::take(&mut self.scripted.is_used));
    }

    /// Writes a cluster node's `nodes.conf` if its script has left none. The first one describes the formed
    /// cluster.
    pub(crate) fn complete_directory(&mut self, plan: &Plan, directory: &Path) -> io::Result<()> {
        let size = fs::metadata(directory.join("nodes.conf")).map_or(0, |file| file.len());
        if plan.cluster.is_some() && size == 0 {
            self.forget_identity();
            let files = config::initial_files(plan, self.id, self.incarnation, &self.binary);
            for (name, text) in files.iter().filter(|(name, _)| *name != CONFIG_FILE) {
                fs::write(directory.join(name), text)?;
            }
        }
        self.scripted.is_used = true;
        Ok(())
    }

    /// Takes the accounts and the ID from a container's `settings`, and returns the configuration file.
    pub(crate) fn adopt_settings(
        &mut self,
        plan: &Plan,
        mut settings: Vec<ServerSetting>,
        port: Option<u16>,
    ) -> String {
        if let InstanceId::Sentinel(sentinel) = self.id {
            let value_of = |wanted: &str| {
                settings
                    .iter()
                    .rfind(|(name, _)| name == wanted)
                    .map(|(_, value)| value.clone())
            };
            // A Sentinel saves `current-epoch`, so a file without it has no earlier votes either.
            if value_of("sentinel current-epoch").is_none() {
                self.forget_identity();
            }
            if let Some(id) = value_of("sentinel myid") {
                self.scripted.sentinel_ids.insert(id);
            } else {
                settings.push((
                    "sentinel myid".to_owned(),
                    addresses::process_id(sentinel.0.into(), self.incarnation),
                ));
            }
        }

        self.scripted.ports.extend(port);
        let announced = settings
            .iter()
            .rfind(|(name, _)| setting_name(name) == "replica-announce-ip");
        self.scripted.announced_host = announced.map(|(_, host)| host.clone());

        let mut access = AccessSettings::default();
        access.apply(settings.iter());
        let text = config::container_file(plan, self.id, &self.binary, &settings, &access);
        self.access = ServerAccess::from_settings(access);
        text
    }

    /// Returns the `replica-announce-ip` that its container has set.
    pub(crate) fn scripted_host(&self) -> Option<String> {
        self.scripted.announced_host.clone()
    }

    pub(crate) fn has_scripted_sentinel_id(&self, id: &str) -> bool {
        self.scripted.sentinel_ids.contains(id)
    }

    /// Returns the port that a connection to `port` reaches.
    pub(crate) fn assigned_port(&self, port: u16) -> u16 {
        if self.scripted.ports.contains(&port) {
            self.address.port()
        } else {
            port
        }
    }
}
