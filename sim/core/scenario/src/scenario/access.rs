//! The passwords, ACL users and renamed commands that `server_config` gives a process.

use std::collections::BTreeMap;

use rebound_server::sentinel::InstanceId;

use super::config_line::split_config_line;
use super::normalize::setting_name;
use super::{Plan, ServerSetting};

/// The prefix of the ACL user and of the command names that Rebound keeps for itself.
pub const RESERVED_NAME_PREFIX: &str = "rebound-";

const DEFAULT_PASSWORD: &str = "rebound";

/// The access settings of a node or a Sentinel.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccessSettings {
    /// The password of the default user.
    pub required_password: Option<String>,
    /// True if ACL rules do more to the default user than set one password.
    pub restricts_default_user: bool,
    /// The new name of each renamed command, by its standard name in upper case. A disabled command
    /// has an empty one.
    pub renamed_commands: BTreeMap<String, String>,
    /// True if it is a Sentinel that calls the nodes' commands by other names.
    pub sends_renamed_commands: bool,
    /// The password that it sends to nodes.
    pub(super) node_password: Option<String>,
    /// The password that a Sentinel sends to its peers, if that is not its own.
    pub(super) peer_password: Option<String>,
    /// The setting by which it logs in as an ACL user.
    pub(super) user_setting: Option<String>,
}

impl AccessSettings {
    /// The name and the password of the ACL user that Rebound adds to a server whose default user is
    /// restricted. It begins with [`RESERVED_NAME_PREFIX`].
    pub const ADMIN_USER: &str = "rebound-admin";

    /// Returns the options with which `MIGRATE` logs in at a node that has these settings.
    pub fn migrate_login(&self) -> Vec<String> {
        if self.restricts_default_user {
            let words = ["AUTH2", Self::ADMIN_USER, Self::ADMIN_USER];
            words.map(str::to_owned).to_vec()
        } else if let Some(password) = &self.required_password {
            vec!["AUTH".to_owned(), password.clone()]
        } else {
            Vec::new()
        }
    }

    /// Applies validated settings in the order of the file.
    pub fn apply<'a>(&mut self, settings: impl Iterator<Item = &'a ServerSetting>) {
        let mut default_user_rules = None;
        for (name, value) in settings {
            let words = split_config_line(value).unwrap_or_default();
            let last = words.last().filter(|word| !word.is_empty()).cloned();
            match (&*setting_name(name), &words[..]) {
                ("requirepass", _) => self.required_password = last,
                ("primaryauth" | "sentinel auth-pass", _) => self.node_password = last,
                ("sentinel sentinel-pass", _) => self.peer_password = last,
                ("primaryuser" | "sentinel auth-user" | "sentinel sentinel-user", [.., user])
                    if !["", "default"].contains(&&**user) =>
                {
                    self.user_setting = Some(name.clone());
                }
                ("user", [user, rules @ ..]) if user == "default" => {
                    default_user_rules = Some(rules.to_vec())
                }
                ("rename-command", [old, new]) => self.rename(old, new),
                ("sentinel rename-command", _) => self.sends_renamed_commands = true,
                _ => {}
            }
        }
        // A server loads its users after the other settings, so they override `requirepass`.
        if let Some(rules) = default_user_rules {
            let mut passwords = rules.iter().filter_map(|rule| rule.strip_prefix('>'));
            self.required_password = passwords.next().map(str::to_owned);
            self.restricts_default_user = passwords.next().is_some() || !allows_everything(&rules);
        }
    }

    fn rename(&mut self, old: &str, new: &str) {
        let standard = self.standard_name(old);
        self.renamed_commands.insert(standard, new.to_owned());
    }

    /// Returns the standard name, in upper case, of the command that is now called `name`.
    pub fn standard_name(&self, name: &str) -> String {
        let renamed = self
            .renamed_commands
            .iter()
            .find(|(_, new)| new.eq_ignore_ascii_case(name));
        renamed.map_or_else(
            || name.to_ascii_uppercase(),
            |(standard, _)| standard.clone(),
        )
    }
}

/// Returns whether ACL rules give a user a way to log in, and every permission.
fn allows_everything(rules: &[String]) -> bool {
    let mut granted = Vec::new();
    for rule in rules {
        granted.push(match &*rule.to_ascii_lowercase() {
            "sanitize-payload" | "alldbs" => continue,
            "on" => "on",
            "~*" | "allkeys" => "keys",
            "&*" | "allchannels" => "channels",
            "+@all" | "allcommands" => "commands",
            login if login == "nopass" || login.starts_with('>') => "login",
            _ => return false,
        });
    }
    granted.sort_unstable();
    granted == ["channels", "commands", "keys", "login", "on"]
}

/// The outcome of a login as an ACL user other than `default`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum AclLogin {
    UnknownUser,
    Accepted,
    WrongPassword,
    /// The user's rules do more than allow everything with one password, so only a server can tell.
    Restricted,
}

impl Plan {
    /// Returns the outcome of a login at a process, by the `user` lines with which it starts.
    pub fn acl_login(&self, process: InstanceId, user: &[u8], password: &[u8]) -> AclLogin {
        let settings = self.real.settings_of(process);
        let definition = settings
            .filter(|(name, _)| name == "user")
            .filter_map(|(_, line)| split_config_line(line))
            .find(|words| words.first().is_some_and(|name| name.as_bytes() == user));
        let Some([_, rules @ ..]) = definition.as_deref() else {
            return AclLogin::UnknownUser;
        };
        if !allows_everything(rules) {
            return AclLogin::Restricted;
        }

        // The only other login that allows everything is `nopass`.
        match rules.iter().find_map(|rule| rule.strip_prefix('>')) {
            Some(expected) if expected.as_bytes() != password => AclLogin::WrongPassword,
            Some(_) | None => AclLogin::Accepted,
        }
    }

    /// Returns the password that clients send, and that `"requirepass": true` stands for.
    pub fn shared_password(&self) -> &str {
        self.password.as_deref().unwrap_or(DEFAULT_PASSWORD)
    }

    /// Returns whether a node requires a password that the scenario does not name.
    pub(super) fn leaves_password_open(&self) -> bool {
        // With any access setting, validation has stored the default in `password`.
        self.document.password.is_none()
            && self.shared_password() == DEFAULT_PASSWORD
            && self.nodes.iter().any(|node| node.config.requirepass)
    }

    /// Returns the access settings with which a process starts.
    pub fn access_of(&self, process: InstanceId) -> AccessSettings {
        let (requires, sends) = match process {
            InstanceId::Node(node) => {
                let config = &self.nodes[usize::from(node.0)].config;
                (config.requirepass, config.primaryauth)
            }
            InstanceId::Sentinel(_) => {
                (false, self.nodes.iter().any(|node| node.config.requirepass))
            }
        };
        let mut access = AccessSettings {
            required_password: requires.then(|| self.shared_password().to_owned()),
            node_password: sends.then(|| self.shared_password().to_owned()),
            ..AccessSettings::default()
        };
        access.apply(self.real.settings_of(process));
        access
    }

    /// Describes the first access setting that may keep a process from working with another, such as
    /// `sentinel/0 has no auth-pass, but a requires a password`.
    pub fn access_restriction(&self) -> Option<&str> {
        self.real.access_restriction.as_deref()
    }

    /// Describes a setting that can decide the outcome and that the model does not simulate.
    pub fn unsimulated_setting(&self) -> Option<String> {
        if self.real.has_access_settings
            && let Some(restriction) = self.access_restriction()
        {
            return Some(restriction.to_owned());
        }

        self.unresolved_announcement()
            .or_else(|| self.unmodelled_cluster_protocol())
            .or_else(|| self.whole_cluster_move())
            .or_else(|| {
                self.actions()
                    .find_map(|action| self.identity_change(action))
            })
    }
}
