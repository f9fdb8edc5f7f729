//! The primary and the replicas that configuration files and replies describe.

use rebound_formats::info::member;
use rebound_sim::scenario::MAX_NODES;

use super::ImportedNode;
use crate::deployment::ImportedDeployment;
use crate::deployment::settings::ImportedSettings;
use crate::notes::ImportNotes;
use crate::source::node_name;
use crate::variation::{AssumedSubject, Variation};

/// Returns a primary, followed by its replicas.
pub fn nodes(
    deployment: &ImportedDeployment,
    wanted: Option<usize>,
    notes: &mut ImportNotes,
) -> Vec<ImportedNode> {
    let primary = primary_name(deployment);
    let names = replica_names(deployment, &primary, wanted, notes);

    // A file describes the replica whose address it announces or binds, or the only one with its port. The
    // other files go to the remaining replicas in order.
    let files = &deployment.replicas;
    let describes = |file: &ImportedSettings, name: &String| {
        let has_port = |name: &&String| name.rsplit(':').next() == Some(file.port());
        let (host, port) = name.rsplit_once(':').unwrap_or((name, "6379"));
        let is_bound = file.network.has_address(host) && file.port() == port;
        file.own_name().as_ref() == Some(name)
            || is_bound
            || names.iter().filter(has_port).eq([name])
    };
    let mut unmatched = files
        .iter()
        .filter(|file| !names.iter().any(|name| describes(file, name)));

    let settings = deployment
        .primary
        .clone()
        .unwrap_or_else(|| assumed_settings(deployment, &primary, notes));
    let mut nodes = vec![ImportedNode::new(primary.clone(), None, settings)];

    for name in &names {
        let file = files
            .iter()
            .find(|file| describes(file, name))
            .or_else(|| unmatched.next());
        let mut settings = match file {
            Some(file) => {
                // A missing included file is taken to be the primary's, passed under another name.
                let mut settings = deployment
                    .primary
                    .clone()
                    .filter(|shared| file.has_include && !shared.has_include)
                    .unwrap_or_default();
                settings.overlay(file);
                settings
            }
            None => assumed_settings(deployment, name, notes),
        };
        for (replica, shown) in &deployment.service.replica_settings {
            if replica == name {
                settings.config.extend(shown.config.clone());
            }
        }
        let replica = ImportedNode::new(name.clone(), Some(primary.clone()), settings);
        nodes.push(replica);
    }

    // The file of a replica that has replied is in use for its next start.
    let has_replies = files.iter().any(|file| file.is_observed);
    for file in unmatched.filter(|file| file.is_observed || !has_replies) {
        notes.assume(match &file.place.server {
            Some(name) => {
                format!("{name} is left out, because it is not a connected replica of the primary.")
            }
            None => format!(
                "{} is left out, because there are fewer replicas than files (--replicas).",
                file.place.file
            ),
        });
    }
    nodes
}

/// Returns the settings of a node that has no file of its own.
fn assumed_settings(
    deployment: &ImportedDeployment,
    name: &str,
    notes: &mut ImportNotes,
) -> ImportedSettings {
    let Some(replica) = deployment.replicas.first() else {
        let mut settings = deployment.primary.clone().unwrap_or_default();
        settings.is_assumed = true;
        return settings;
    };

    let mut settings = deployment.primary.as_ref().unwrap_or(replica).clone();
    settings.is_assumed = true;
    let mut exception = "";
    if deployment.primary.is_none() && settings.config.remove("replica-priority").is_some() {
        exception = ", except replica-priority";
    }
    for (key, value) in &replica.server_config {
        if key.starts_with("master") && !settings.server_config.contains_key(key) {
            settings.server_config.insert(key.clone(), value.clone());
            exception = ", and logs in like the first replica";
        }
    }

    notes.assume(format!(
        "{name} has no file of its own, so it has the settings of {}{exception}.",
        settings.place.file
    ));
    settings
}

/// Returns the primary's name from the first input that shows it, or else a default.
fn primary_name(deployment: &ImportedDeployment) -> String {
    let mut infos = deployment.server_infos.iter();
    deployment
        .service
        .address
        .as_ref()
        .and_then(|(host, port)| node_name(host, port))
        .or_else(|| {
            infos.find_map(|info| node_name(info.get("master_host")?, info.get("master_port")?))
        })
        .or_else(|| (deployment.replicas.iter()).find_map(ImportedSettings::primary_name))
        .or_else(|| deployment.primary.as_ref()?.own_name())
        .or_else(|| {
            deployment
                .proxy
                .as_ref()?
                .servers
                .first()
                .and_then(|(host, port)| node_name(host, port))
        })
        .unwrap_or_else(|| "valkey-0".to_owned())
}

/// Returns the names of the replicas: those that the inputs show, and then invented ones, up to the
/// `wanted` number.
fn replica_names(
    deployment: &ImportedDeployment,
    primary: &str,
    wanted: Option<usize>,
    notes: &mut ImportNotes,
) -> Vec<String> {
    // Sentinel and `INFO` may have different names for one replica, so only one list is used.
    let mut listed = deployment.service.replicas.clone();
    if listed.is_empty() {
        let infos = deployment.server_infos.iter();
        let infos = infos.filter(|info| info.is_primary());
        let name = |entry| node_name(member(entry, "ip")?, member(entry, "port")?);
        listed.extend(infos.flat_map(|info| info.list("slave")).filter_map(name));
    }

    // Without any other sign of replicas, they are the other servers behind the primary's proxy.
    let files = &deployment.replicas;
    let proxied = deployment
        .proxy
        .iter()
        .flat_map(|proxy| &proxy.servers)
        .filter_map(|(host, port)| node_name(host, port));
    if listed.is_empty()
        && files.is_empty()
        && deployment.observed_replicas().is_none()
        && proxied.clone().any(|name| name == primary)
    {
        listed.extend(proxied);
    }

    let is_listed = !listed.is_empty();
    if !is_listed {
        listed.extend(files.iter().filter_map(ImportedSettings::own_name));
    }

    let mut names: Vec<String> = Vec::new();
    let add = |names: &mut Vec<String>, name: String| {
        let is_same = |other: &str| other.eq_ignore_ascii_case(&name);
        if !is_same(primary) && !names.iter().any(|other| is_same(other)) {
            names.push(name);
        }
    };
    for name in listed {
        add(&mut names, name);
    }

    let shown = is_listed.then_some(names.len());
    let known = wanted.or(shown).or(deployment.observed_replicas());
    let total = known.unwrap_or(files.len().max(2));
    if known.is_none() {
        notes.assume_within(
            AssumedSubject::Replicas,
            [Variation::Replicas(1)],
            format!("The primary has {total} replicas (--replicas)."),
        );
    }

    let kept = total.min(MAX_NODES - 1);
    if kept < total {
        notes.assume(format!(
            "A scenario has at most {MAX_NODES} nodes, so it keeps {kept} of {total} replicas."
        ));
    }

    // One spare name is invented, because one of them can be the primary's own.
    for ordinal in 0..=kept {
        add(&mut names, invent_replica_name(primary, ordinal));
    }
    names.truncate(kept);
    names
}

/// Invents a replica's name. A primary such as `db-0.headless` is a pod of a StatefulSet, whose
/// other pods differ only in the ordinal.
pub(crate) fn invent_replica_name(primary: &str, ordinal: usize) -> String {
    /// A larger number is more likely a year or a version.
    const MAX_ORDINAL: usize = 15;
    let (label, domain) = primary.split_at(primary.find(['.', ':']).unwrap_or(primary.len()));
    match label.rsplit_once('-') {
        Some((set, own)) if own.parse::<usize>().is_ok_and(|own| own <= MAX_ORDINAL) => {
            format!("{set}-{ordinal}{domain}")
        }
        Some(_) | None => format!("replica-{}", ordinal + 1),
    }
}
