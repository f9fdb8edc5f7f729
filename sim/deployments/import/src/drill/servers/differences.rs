//! Compares one setting of two servers, and describes their difference without any secret.

use std::collections::BTreeMap;

use itertools::Itertools;
use rebound_sim::scenario::setting_name;
use rebound_trial::fitness::{KnownSetting, SuccessorValues};
use serde_json::Value;

use super::hidden_access::entries;
use crate::deployment::settings::ImportedSettings;
use crate::directive::{ConfigDirective, MASK};
use crate::drill::warnings::acl::AclUser;
use crate::template::find_placeholder;

/// The name of a process, and its settings.
pub(super) type NamedSettings<'s> = (&'s str, &'s ImportedSettings);

/// A difference that is not known to be harmless.
pub(super) enum SettingDifference {
    /// The server is unfit. The text is the evidence, as a clause.
    Unfit(String),
    /// The inputs do not show one of the values.
    Unknown,
}

/// Returns the value of a setting as a configuration file spells it.
pub(super) fn setting_text(value: &Value) -> String {
    match value {
        Value::Bool(true) => "yes".to_owned(),
        Value::Bool(false) => "no".to_owned(),
        Value::String(text) => text.to_ascii_lowercase(),
        Value::Array(lines) => lines.iter().map(setting_text).sorted().join("\n"),
        Value::Null | Value::Number(_) | Value::Object(_) => value.to_string(),
    }
}

/// Returns a setting's line in backquotes.
pub(super) fn quote_setting(name: &str, value: &str) -> String {
    if value.is_empty() {
        format!("`{name} \"\"`")
    } else {
        format!("`{name} {value}`")
    }
}

impl SuccessorValues for ImportedSettings {
    fn value(&self, name: &str) -> Option<String> {
        match self.config.get(name).or(self.server_config.get(name)) {
            Some(value) => Some(setting_text(value)),
            // A scenario has no place for some settings, such as `databases`.
            None => self.network.get(name).map(ConfigDirective::value),
        }
    }
}

/// Returns whether only a reply describes `server`, and says nothing about the setting `name`. Its
/// version may lack the setting, and no reply has `loadmodule`.
pub(super) fn is_unreported(name: &str, server: &ImportedSettings) -> bool {
    let name = setting_name(name);
    let is_shown = server.value(&name).is_some() || server.network.names().contains(&&*name);
    server.is_observed && server.container.is_none() && !is_shown
}

/// Returns the way in which a harmful `setting` keeps a server from replacing another.
pub(super) fn compare(
    setting: &KnownSetting,
    (name, server): NamedSettings<'_>,
    (other, reference): NamedSettings<'_>,
) -> Option<SettingDifference> {
    if matches!(setting.name, "requirepass" | "user") {
        return compare_accounts(setting.name, (name, server), (other, reference));
    }
    if setting.name == "role" {
        return compare_roles((name, server), (other, reference));
    }
    if is_unreported(setting.name, server) || is_unreported(setting.name, reference) {
        return None;
    }

    let own = setting.value_on(server);
    let wanted = setting.value_on(reference);
    let evidence = match setting.name {
        _ if own == wanted => return None,
        // The paths of one module can differ, so only a server without any shows a mistake.
        "loadmodule" if own.is_empty() => format!("{name} has no `loadmodule`, unlike {other}"),
        "loadmodule" => return None,
        _ if is_hidden(&own) || is_hidden(&wanted) => return Some(SettingDifference::Unknown),
        _ if !setting.is_unfit(server, reference) => return None,
        secret if setting.is_secret => format!("{name} and {other} differ in `{secret}`"),
        plain => format!(
            "{name} has {}, whereas {other} has {}",
            quote_setting(plain, &own),
            quote_setting(plain, &wanted)
        ),
    };
    Some(SettingDifference::Unfit(evidence))
}

fn is_hidden(value: &str) -> bool {
    find_placeholder(value).is_some()
}

/// Returns whether the inputs show every ACL user of `server`.
fn shows_users(server: &ImportedSettings) -> bool {
    let has_list = server.network.get("user").is_some() && !server.has_include;
    has_list || !server.has_hidden_users
}

/// The ACL users of a server.
struct Accounts<'a> {
    server: &'a ImportedSettings,
    /// The rules of the first line of each user.
    rules: BTreeMap<&'a str, &'a [String]>,
}

impl<'a> Accounts<'a> {
    fn new(server: &'a ImportedSettings, users: &'a [(String, Vec<String>)]) -> Accounts<'a> {
        let mut rules = BTreeMap::new();
        if shows_users(server) {
            for (user, line) in users {
                rules.entry(user.as_str()).or_insert(line.as_slice());
            }
        }
        Accounts { server, rules }
    }

    /// Returns the user `name`, unless the server lacks it or the inputs do not show it.
    fn get(&self, name: &str) -> Option<AclUser> {
        let server = self.server;
        if let Some(rules) = self.rules.get(name) {
            let mut rules = rules.to_vec();
            if server.value("acl-pubsub-default").as_deref() == Some("allchannels") {
                rules.insert(0, "allchannels".to_owned());
            }
            return Some(AclUser(rules));
        }

        let password = server
            .network
            .get("requirepass")
            .map(ConfigDirective::value);
        let is_known = password.is_some() || shows_users(server);
        (name == "default" && is_known).then(|| AclUser::default_with(password.as_deref()))
    }
}

/// Finds a role whose definition on the server lets one of its users do less than on the reference.
fn compare_roles(
    (name, server): NamedSettings<'_>,
    (other, reference): NamedSettings<'_>,
) -> Option<SettingDifference> {
    let own_roles = entries(server, "role");
    let wanted_roles = entries(reference, "role");

    for (user, rules) in entries(server, "user") {
        let account = AclUser(rules);
        let allowed = account.with_roles(&own_roles);
        let is_reduced = |role: &&(String, Vec<String>)| {
            !allowed.has_permissions_of(&account.with_roles(std::slice::from_ref(role)))
        };

        if account.is_enabled()
            && let Some((role, _)) = wanted_roles.iter().find(is_reduced)
        {
            return Some(SettingDifference::Unfit(format!(
                "Compared with {other}, the ACL role {role} of the user {user} has other \
                 permissions on {name} (`role`)"
            )));
        }
    }
    None
}

/// Finds an account of the reference with which a client could do less on the server. `setting` is
/// `requirepass` for a default user without a line of its own, and `user` for all others.
fn compare_accounts(
    setting: &str,
    (name, server): NamedSettings<'_>,
    (other, reference): NamedSettings<'_>,
) -> Option<SettingDifference> {
    let wanted_users = entries(reference, "user");
    let own_users = entries(server, "user");
    let wanted_accounts = Accounts::new(reference, &wanted_users);
    let own_accounts = Accounts::new(server, &own_users);

    // A role of both servers is compared by itself, so here it has the reference's definition.
    let roles = [entries(reference, "role"), entries(server, "role")].concat();

    let users = wanted_users.iter().chain(&own_users);
    let mut names = users.map(|(user, _)| user.as_str()).collect_vec();
    if setting == "requirepass" {
        if names.contains(&"default") {
            return None;
        }
        names = vec!["default"];
    }

    names.into_iter().find_map(|user| {
        let wanted = wanted_accounts.get(user).filter(AclUser::is_enabled)?;
        let flaw = match own_accounts.get(user) {
            None if !shows_users(server) => return None,
            None => "is missing",
            Some(own) if !own.is_enabled() => "is off",
            Some(own)
                if !own
                    .with_roles(&roles)
                    .has_permissions_of(&wanted.with_roles(&roles)) =>
            {
                "has other permissions"
            }
            Some(own) if own.accepts_logins_of(&wanted) => return None,
            Some(own) => {
                let rules = own.0.iter().chain(&wanted.0);
                let passwords = rules.filter_map(|rule| rule.strip_prefix(['>', '#']));
                // `--cli` masks each password, and a mask can be compared only with another.
                let mut are_masks = passwords.clone().map(|text| text.starts_with(MASK));
                if !are_masks.all_equal() {
                    return None;
                }
                if passwords.clone().any(is_hidden) {
                    return Some(SettingDifference::Unknown);
                }
                "has another password"
            }
        };
        Some(SettingDifference::Unfit(format!(
            "Compared with {other}, the ACL user {user} {flaw} on {name} (`{setting}`)"
        )))
    })
}
