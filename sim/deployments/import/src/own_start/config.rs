//! Writes a process's own directives as a file with which it stays inside the simulation.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use itertools::Itertools;
use rebound_sim::real::own_start::{ACCOUNT, OwnRole};
use rebound_sim::scenario::{quote_config_word, setting_name, sha256};
use rebound_trial::fitness::KnownSetting;

use super::StartObstacle;
use super::machines::Machines;
use super::members::Member;
use crate::directive::{ConfigDirective, MASK};
use crate::network::{is_host_name, is_loopback, primary_in};
use crate::notes::ImportNotes;
use crate::source::is_listed;
use crate::template::{find_placeholder, host_of};

/// The settings that name a part of the real machine, run a program, or hide the log. A name with a
/// dot belongs to a module.
const OUTSIDE: &str = "dir cluster-config-file *logfile pidfile unixsocket* daemonize supervised \
    syslog-* loglevel log-format log-timestamp-format *proc-title* *cpulist oom-score-adj* \
    disable-thp locale-collate watchdog-period socket-mark-id *mptcp rdma-* *tls-* io-threads* \
    jemalloc-bg-thread crash-memcheck-enabled *-script loadmodule *.*";

/// The commands with which Rebound checks a server.
const NEEDED_COMMANDS: [&str; 5] = ["AUTH", "CLUSTER", "EXISTS", "INFO", "SET"];

/// The files of all processes, which must agree on their passwords.
pub(super) struct ConfigWriter<'a> {
    machines: &'a Machines,
    service: &'a str,
    /// True if a file is the template of several processes, and so may be an excerpt.
    has_copies: bool,
    notes: ImportNotes,
    /// The hashes of the passwords so far. A password's position decides its replacement.
    hashes: Vec<String>,
    /// The names of the settings that were left out or changed.
    pub replaced: BTreeSet<String>,
}

/// Returns the name of a directive's setting, which for a Sentinel's own is the subcommand.
fn name_of(directive: &ConfigDirective) -> String {
    match directive.arguments.first() {
        Some(word) if directive.is("sentinel") => setting_name(word),
        Some(_) | None => setting_name(&directive.name),
    }
}

impl Member<'_> {
    pub(super) fn renamed_commands(&self) -> Result<BTreeMap<String, String>, StartObstacle> {
        let mut renamed = BTreeMap::new();
        for directive in self.settings.directives.iter() {
            if let ("rename-command", [old, new]) = (&*directive.name, &directive.arguments[..]) {
                renamed.insert(old.to_ascii_uppercase(), new.clone());
            }
        }

        let is_disabled = |name: &&str| {
            let is_used = *name != "CLUSTER" || self.settings.is_cluster();
            is_used && renamed.get(*name).is_some_and(String::is_empty)
        };
        match NEEDED_COMMANDS.into_iter().find(is_disabled) {
            Some(name) => Err(StartObstacle::DisabledCommand(name)),
            None => Ok(renamed),
        }
    }
}

impl<'a> ConfigWriter<'a> {
    pub(super) fn new(
        machines: &'a Machines,
        service: &'a str,
        has_copies: bool,
        notes: &ImportNotes,
    ) -> Self {
        ConfigWriter {
            machines,
            service,
            has_copies,
            notes: notes.clone(),
            hashes: Vec::new(),
            replaced: BTreeSet::new(),
        }
    }

    pub(super) fn write(
        &mut self,
        member: &Member<'_>,
        machine: Ipv4Addr,
    ) -> Result<String, StartObstacle> {
        let mut lines = self.defaults(member);

        let foreign = self.foreign_services(member);
        for directive in member.settings.directives.iter() {
            let name = name_of(directive);
            let subject = directive.arguments.get(1);
            if directive.is("sentinel") && subject.is_some_and(|name| foreign.contains(name)) {
                self.replaced
                    .insert("the primaries that have no file".to_owned());
                continue;
            }

            if !member.takes(&name) {
                self.replaced
                    .insert("the addresses and identities in copies of a file".to_owned());
                continue;
            }

            let is_secret = KnownSetting::find(&name).is_some_and(|setting| setting.is_secret);
            let is_password = is_listed(&name, "requirepass primaryauth auth-pass sentinel-pass");
            let is_unsafe = is_secret && !is_password && !directive.is_acl_line();
            if is_listed(&name, OUTSIDE) || is_unsafe || self.notes.is_ignored(&name) {
                self.replaced.insert(name);
                continue;
            }

            let mut arguments = directive.arguments.clone();
            if is_password && let Some(password) = arguments.last_mut() {
                *password = self.mask(password);
            } else if directive.is_acl_line() {
                arguments.iter_mut().for_each(|rule| self.mask_rule(rule));
            } else {
                arguments = self.with_addresses(directive, machine);
                if find_placeholder(&arguments.join(" ")).is_some() {
                    return Err(StartObstacle::PartialSettings(member.name()));
                }
            }

            // `--save` stands alone on a command line, but not in a file.
            if arguments.is_empty() {
                arguments.push(String::new());
            }
            let words = arguments.iter().map(|word| quote_config_word(word));
            lines.push(format!("{} {}", directive.name, words.format(" ")));
        }

        // The simulation has no certificates, so the port for TLS takes plain connections.
        lines.push(format!("port {}", member.port()));
        if member.tls_port().is_some() && member.settings.is_cluster() {
            let announced = member.number("cluster-announce-tls-port");
            let port = announced.or(member.number("cluster-announce-port"));
            lines.push(format!("cluster-announce-port {}", port.unwrap_or(0)));
        }

        lines.push(format!("user {ACCOUNT} on >{ACCOUNT} ~* &* +@all"));
        Ok(lines.join("\n") + "\n")
    }

    /// Returns the lines that precede a process's own, which override them.
    fn defaults(&mut self, member: &Member<'_>) -> Vec<String> {
        let mut lines = Vec::new();
        // The images have another default than the packages.
        if member.container().is_some() {
            lines.push("protected-mode no".to_owned());
        }
        if !self.has_copies {
            return lines;
        }

        // The drills assume the same of an excerpt.
        let mut primaries = member.settings.directives.iter().filter_map(primary_in);
        let is_sentinel = member.role == OwnRole::Sentinel;
        let has_host_name = primaries.any(|(host, _)| is_host_name(&host));
        let is_open = !is_sentinel && member.value("requirepass").is_none();
        for (name, value, is_needed) in [
            ("protected-mode", "no", is_open),
            (
                "sentinel resolve-hostnames",
                "yes",
                is_sentinel && has_host_name,
            ),
        ] {
            if is_needed && member.value(name).is_none() {
                lines.push(format!("{name} {value}"));
                self.replaced.insert(format!("the default of {name}"));
            }
        }
        lines
    }

    /// Returns the other names that a Sentinel monitors on machines that no input describes.
    fn foreign_services(&self, member: &Member<'_>) -> Vec<String> {
        let mut names = Vec::new();
        for directive in member.settings.directives.iter() {
            let Some((host, port)) = primary_in(directive) else {
                continue;
            };
            if directive.is("sentinel")
                && directive.arguments[1] != self.service
                && !self.machines.has_server_at(&host, &port)
            {
                names.push(directive.arguments[1].clone());
            }
        }
        names
    }

    /// Returns the arguments with the addresses of containers, and with only this machine's in `bind`.
    fn with_addresses(&mut self, directive: &ConfigDirective, machine: Ipv4Addr) -> Vec<String> {
        let value = directive.value();
        if !directive.is("bind") && !value.split(' ').any(|word| host_of(word) != word) {
            return directive.arguments.clone();
        }

        let mut arguments = Vec::new();
        for word in value.split_whitespace() {
            let address = self.machines.resolve(word.trim_start_matches('-'));
            match address {
                Some(other)
                    if directive.is("bind")
                        && other != machine
                        && !other.is_unspecified()
                        && !is_loopback(word) =>
                {
                    self.replaced.insert("a second address in bind".to_owned());
                }
                Some(address) if host_of(word) != word => arguments.push(address.to_string()),
                Some(_) | None => arguments.push(word.to_owned()),
            }
        }
        arguments
    }

    fn mask(&mut self, password: &str) -> String {
        if password.is_empty() {
            return String::new();
        }
        self.mask_hash(sha256(password))
    }

    fn mask_hash(&mut self, hash: String) -> String {
        self.replaced.insert("the passwords".to_owned());

        let known = self.hashes.iter().position(|known| *known == hash);
        let index = known.unwrap_or_else(|| {
            self.hashes.push(hash);
            self.hashes.len() - 1
        });
        format!("{MASK}{}", index + 1)
    }

    /// Replaces the password or the hash in an ACL rule.
    fn mask_rule(&mut self, rule: &mut String) {
        *rule = match rule.split_at_checked(1) {
            Some((sign @ (">" | "<"), password)) => format!("{sign}{}", self.mask(password)),
            Some(("#", hash)) => format!(">{}", self.mask_hash(hash.to_owned())),
            Some(("!", hash)) => format!("<{}", self.mask_hash(hash.to_owned())),
            Some(_) | None => return,
        };
    }
}
