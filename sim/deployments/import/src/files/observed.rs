//! Gives the servers the settings that they report, and keeps those of the files for their next start.

use std::collections::BTreeMap;

use rebound_formats::info::member;
use rebound_sim::scenario::setting_name;

use super::{InitInputs, SentinelReplyEntry};
use crate::directive::{ConfigDirective, MASK};
use crate::notes::ImportNotes;
use crate::process::{ContainerFacts, ProcessConfig, SecondStart, VolumeLifetime};
use crate::source::{is_listed, node_name};

/// The words that stand among saved replies before the address of a Sentinel that was not asked.
pub(crate) const ONLY_ANNOUNCED: &str = "only a hello message names";

/// A reply may be from another container, or from after a failover, so these stay as a manifest has them.
const IDENTITY: &str = "port replicaof bind dir *-announce-*";
/// A reply with all of these is that to `CONFIG GET *`, or as good.
const ESSENTIAL: [&str; 4] = [
    "appendonly",
    "save",
    "min-replicas-to-write",
    "repl-timeout",
];

impl ProcessConfig {
    fn is_replica(&self) -> bool {
        self.value("replicaof").is_some()
    }

    /// Returns whether its directives are all those with which a restart runs.
    fn shows_next_start(&self, has_replies: bool) -> bool {
        // A pod that keeps its file may have rewritten it since the start that the manifest shows.
        let keeps_file = |facts: &ContainerFacts| {
            let is_writable = facts.config_file.is_some() && !facts.resets_config;
            facts.is_pod && is_writable && facts.storage == VolumeLifetime::Persistent
        };
        let is_whole = match &self.container {
            Some(facts) => !(facts.is_uncertain || (has_replies && keeps_file(facts))),
            None => !self.is_acl_file(),
        };
        is_whole && !self.is_sentinel && !self.sets("include")
    }

    /// A text with only users and roles shows no settings.
    fn is_acl_file(&self) -> bool {
        self.directives.iter().all(ConfigDirective::is_acl_line)
    }

    /// Returns whether the prompt of `reply` has a name of this container.
    fn gave(&self, reply: &ProcessConfig) -> bool {
        let both = self.container.as_ref().zip(reply.place.server.as_deref());
        both.is_some_and(|(facts, server)| facts.has_address(server))
    }
}

impl InitInputs {
    /// Adds the `replies` to `CONFIG GET`, and drops the unknowns that replies have answered.
    pub(super) fn apply_observations(
        &mut self,
        mut replies: Vec<ProcessConfig>,
        notes: &mut ImportNotes,
    ) {
        let has_replies = !replies.is_empty() || !self.infos.is_empty();
        for process in &mut self.processes {
            if process.shows_next_start(has_replies) {
                process.next_start = Some(process.directives.clone());
            }
        }

        self.restore_passwords(&mut replies);
        // A reply never shows the users, wherever the server keeps them. The drill states that.
        for reply in &mut replies {
            reply
                .directives
                .retain(|directive| !directive.is("aclfile"));
        }

        // Replies that show the settings of a kind of process settle every doubt about them.
        let knows_servers = ESSENTIAL
            .iter()
            .all(|name| replies.iter().any(|reply| reply.sets(name)));
        let knows_sentinels = self
            .sentinel_replies
            .iter()
            .any(SentinelReplyEntry::is_primary);
        let is_observed = |is_sentinel| {
            if is_sentinel {
                knows_sentinels
            } else {
                knows_servers
            }
        };
        notes.unknowns.retain(|unknown| {
            unknown.settings_of.is_empty() || !unknown.settings_of.iter().copied().all(is_observed)
        });
        for process in self
            .processes
            .iter_mut()
            .filter(|process| is_observed(process.is_sentinel))
        {
            process
                .directives
                .retain(|directive| !directive.is("include"));
            if let Some(facts) = &mut process.container
                && facts.is_uncertain
            {
                facts.is_uncertain = false;
                facts.second_start = SecondStart::Unknown;
            }
        }

        let containers: Vec<_> = self
            .processes
            .iter_mut()
            .filter(|process| !process.is_sentinel && process.container.is_some())
            .collect();
        if !containers.is_empty() {
            return override_containers(containers, &replies);
        }

        // The first file of a node is its own, whereas the last of the shared files wins.
        let of_nodes = replies.extract_if(.., |reply| {
            reply.is_replica() || reply.value("cluster-enabled").as_deref() == Some("yes")
        });
        self.processes.splice(..0, of_nodes);
        self.processes.extend(replies);
    }

    /// Notes a request that `server` did not answer, unless no drill depends on the reply.
    pub(crate) fn report_refusal(&self, text: &str, server: Option<&str>, notes: &mut ImportNotes) {
        let failed = self
            .cluster_nodes
            .iter()
            .filter(|node| node.has_flag("fail") && node.slots.is_empty());
        let down = self
            .sentinel_replies
            .iter()
            .filter(|node| node.has_flag("s_down") && !node.is_primary());
        let mut left_out = (failed.filter_map(|node| node_name(&node.ip, &node.port.to_string())))
            .chain(down.filter_map(|entry| node_name(entry.get("ip"), entry.get("port"))));

        let lacks_settings = text.to_ascii_lowercase().contains("(config get");
        // A renamed command also stops Sentinels, so the files must account for it.
        let command = if lacks_settings { "config" } else { "client" };
        let renames_command = |directive: &ConfigDirective| {
            let old_name = directive.arguments.first();
            directive.is("rename-command")
                && old_name.is_some_and(|name| name.eq_ignore_ascii_case(command))
        };
        let mut directives = self
            .processes
            .iter()
            .flat_map(|process| &process.directives);
        let is_explained = text.contains("NOPERM") || directives.any(renames_command);
        // Files can replace `CONFIG GET`, and defaults can replace `CLIENT LIST`.
        let is_dispensable =
            (lacks_settings && self.has_server_file()) || text.contains("(CLIENT LIST");

        let has_sentinel_file = self.processes.iter().any(|process| process.is_sentinel);
        let is_replaced = has_sentinel_file && text.contains(ONLY_ANNOUNCED);

        let result = format!("{text}, so the drill has defaults, or the values of other inputs.");
        if let Some(name) = left_out.find(|name| Some(&**name) == server) {
            notes.assume(format!("{name} is down, and stays down in the drill."));
        } else if is_replaced || (is_explained && is_dispensable) {
            notes.assume(result);
        } else if lacks_settings {
            notes.unknown(format!(
                "{result} Pass the servers' whole valkey.conf as well."
            ));
        } else if text.contains("NOAUTH") || text.contains("WRONGPASS") {
            notes.unknown(format!(
                "{result} Add a second --cli with the address and the credentials of that process."
            ));
        } else {
            notes.unknown(result);
        }
    }

    /// Returns whether a file or a manifest has a server's settings, so that the others are defaults.
    pub(crate) fn has_server_file(&self) -> bool {
        let servers = || self.processes.iter().filter(|process| !process.is_sentinel);
        // Files that lack a setting which a reply shows are only a part of the configuration.
        let is_missing =
            |(name, field, [info_default, config_default]): (&str, &str, [&str; 2])| {
                let infos = self.infos.iter().filter(|info| !info.is_sentinel());
                let is_set = infos
                    .filter_map(|info| info.get(field))
                    .any(|value| value != info_default)
                    || servers()
                        .filter_map(|server| server.value(name))
                        .any(|value| value != config_default);
                is_set && !servers().any(|server| !server.is_reply && server.sets(name))
            };

        // The setting, its field in `INFO`, and its default in each of the two spellings.
        let shown = [
            ("appendonly", "aof_enabled", ["0", "no"]),
            ("cluster-enabled", "cluster_enabled", ["0", "no"]),
            ("port", "tcp_port", ["6379"; 2]),
        ];

        let is_whole = !shown.into_iter().any(is_missing);
        servers().any(|process| match &process.container {
            Some(facts) => !facts.is_uncertain,
            None => is_whole && !process.is_reply && !process.is_acl_file(),
        })
    }

    /// Returns the addresses by which the replies know the current primary.
    pub(crate) fn observed_primary(&self, service: &str) -> Vec<String> {
        let entries = self
            .sentinel_replies
            .iter()
            .filter(|entry| entry.get("name") == service);
        let listed = self
            .infos
            .iter()
            .flat_map(|info| info.list("master"))
            .filter(|entry| member(entry, "name") == Some(service));
        let primaries = self.infos.iter().filter(|info| info.is_primary());
        (entries.map(|entry| entry.get("ip")))
            .chain(listed.filter_map(|entry| member(entry, "address")))
            .chain(primaries.filter_map(|info| info.server()))
            .chain(self.infos.iter().filter_map(|info| info.get("master_host")))
            .map(str::to_owned)
            .collect()
    }

    /// Replaces each masked password with a declared one of its setting, which other files must match.
    fn restore_passwords(&self, replies: &mut [ProcessConfig]) {
        // Different masks stand for different passwords, so each gets one that is still unused.
        let mut restored = BTreeMap::<String, String>::new();
        for name in ["requirepass", "primaryauth"] {
            for mask in replies
                .iter()
                .filter_map(|reply| reply.value(name))
                .filter(|value| value.starts_with(MASK))
            {
                let mut declared = self
                    .processes
                    .iter()
                    .filter(|process| !process.is_sentinel)
                    .filter_map(|process| process.value(name));
                if let Some(password) =
                    declared.find(|password| restored.values().all(|used| used != password))
                {
                    restored.entry(mask).or_insert(password);
                }
            }
        }

        for directive in replies
            .iter_mut()
            .flat_map(|reply| &mut reply.directives)
            .filter(|directive| directive.is("requirepass") || directive.is("primaryauth"))
        {
            if let Some(password) = restored.get(&directive.value()) {
                directive.arguments = vec![password.clone()];
            }
        }
    }
}

/// Gives each container the reply with its name, or else the next one with its role.
fn override_containers(containers: Vec<&mut ProcessConfig>, replies: &[ProcessConfig]) {
    // A reply with `replicaof`, even an empty one, describes one node. Any other applies to all.
    let (of_nodes, shared): (Vec<_>, Vec<_>) =
        replies.iter().partition(|reply| reply.sets("replicaof"));
    let declares_roles = containers.iter().any(|process| process.is_replica());
    let mut uses = vec![0; of_nodes.len()];

    for (position, process) in containers.into_iter().enumerate() {
        let is_replica = if declares_roles {
            process.is_replica()
        } else {
            position > 0
        };

        // The best reply came from this container, is the least used, and has its role.
        let best = (0..of_nodes.len()).min_by_key(|&index| {
            (
                !process.gave(of_nodes[index]),
                uses[index],
                of_nodes[index].is_replica() != is_replica,
            )
        });
        let mut applicable = shared.clone();
        if let Some(index) = best {
            uses[index] += 1;
            applicable.push(of_nodes[index]);
        }

        for reply in applicable {
            // The reply of a server in another role only fills the gaps.
            let is_of_other = reply.sets("replicaof")
                && declares_roles
                && reply.is_replica() != is_replica
                && !process.gave(reply);
            override_settings(process, reply, is_of_other);
            process.is_reply = true;
        }
    }
}

/// Replaces the settings of `process` with those of `reply`, except any that identify a server.
/// With `only_fills_gaps`, it also keeps those that it declares. Users are added, never replaced.
fn override_settings(process: &mut ProcessConfig, reply: &ProcessConfig, only_fills_gaps: bool) {
    let declared: Vec<String> = process
        .directives
        .iter()
        .map(|directive| setting_name(&directive.name))
        .collect();
    for observed in &reply.directives {
        let name = setting_name(&observed.name);
        let is_kept = is_listed(&name, IDENTITY) || (only_fills_gaps && declared.contains(&name));
        if !is_kept {
            process
                .directives
                .retain(|directive| observed.is_acl_line() || !directive.is(&name));
            process.directives.push(observed.clone());
        }
    }
}
