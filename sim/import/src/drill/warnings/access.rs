//! Finds the passwords, ACL rules and renamed commands that keep processes from working together.

use itertools::Itertools;
use rebound_sim::scenario::{AccessSettings, Plan, quoted, setting_name, split_config_line};
use rebound_sim::sentinel::InstanceId;

use super::acl::{AclUser, CategorisedCommand, REPLICA_COMMANDS, SENTINEL_COMMANDS};
use crate::drill::versions::is_before;

/// A kind of connection between two processes.
struct PeerLogin {
    user_setting: &'static str,
    password_setting: &'static str,
    commands: &'static [CategorisedCommand],
    /// The result of a failure, as a clause.
    consequence: &'static str,
}

const SENTINEL_TO_NODE: PeerLogin = PeerLogin {
    user_setting: "sentinel auth-user",
    password_setting: "sentinel auth-pass",
    commands: SENTINEL_COMMANDS,
    consequence: "that Sentinel cannot fail over",
};
const REPLICA_TO_PRIMARY: PeerLogin = PeerLogin {
    user_setting: "masteruser",
    password_setting: "masterauth",
    commands: REPLICA_COMMANDS,
    consequence: "replication from there fails",
};
const SENTINEL_TO_SENTINEL: PeerLogin = PeerLogin {
    user_setting: "sentinel sentinel-user",
    password_setting: "sentinel sentinel-pass",
    commands: &[],
    consequence: "it gets no vote from there",
};

/// A node or a Sentinel with its `server_config`.
struct ConfiguredProcess {
    name: String,
    access: AccessSettings,
    /// The current name and the arguments of each line.
    lines: Vec<(String, Vec<String>)>,
}

impl ConfiguredProcess {
    fn new(plan: &Plan, id: InstanceId) -> ConfiguredProcess {
        // `--set` can give a process the shared password.
        let shared = match id {
            InstanceId::Node(node) => plan.nodes[usize::from(node.0)]
                .config
                .primaryauth
                .then_some("primaryauth"),
            InstanceId::Sentinel(_) => plan
                .nodes
                .iter()
                .any(|it| it.config.requirepass)
                .then_some("sentinel auth-pass"),
        };
        let mut lines = Vec::from_iter(
            shared.map(|it| (it.to_owned(), vec![plan.shared_password().to_owned()])),
        );
        if plan.written["behaviour"]
            .as_str()
            .is_some_and(|it| is_before(it, (7, 0)))
        {
            lines.push((
                "acl-pubsub-default".to_owned(),
                vec!["allchannels".to_owned()],
            ));
        }
        lines.extend(plan.real.settings_of(id).map(|(name, value)| {
            (
                setting_name(name),
                split_config_line(value).unwrap_or_default(),
            )
        }));
        ConfiguredProcess {
            name: plan.names().party(id),
            access: plan.access_of(id),
            lines,
        }
    }

    /// Returns the arguments of each line of `setting`, the last line first.
    fn lines_of(&self, setting: &str) -> impl Iterator<Item = &[String]> {
        let name = setting_name(setting);
        self.lines
            .iter()
            .rev()
            .filter(move |it| it.0 == name)
            .map(|it| &it.1[..])
    }

    fn value_of(&self, setting: &str) -> Option<&str> {
        self.lines_of(setting).next()?.last().map(String::as_str)
    }

    fn user(&self, name: &str) -> Option<AclUser> {
        let own = self
            .lines_of("user")
            .filter_map(<[String]>::split_first)
            .find(|it| it.0 == name);
        let password = self
            .access
            .required_password
            .as_ref()
            .map_or("nopass".to_owned(), |it| format!(">{it}"));
        let default = (name == "default")
            .then(|| ["on", &password, "&*", "+@all"].map(str::to_owned).to_vec());
        own.map(|it| it.1.to_vec()).or(default).map(AclUser)
    }
}

/// Returns the first failure of each kind.
pub fn warnings(plan: &Plan) -> Vec<String> {
    let describe = |id| ConfiguredProcess::new(plan, id);
    let nodes: Vec<_> = plan
        .addresses
        .nodes()
        .map(|(id, _)| describe(InstanceId::Node(id)))
        .collect();
    let sentinels: Vec<_> = plan
        .sentinels()
        .map(|id| describe(InstanceId::Sentinel(id)))
        .collect();
    let nodes = representatives(nodes);
    let mut warnings = Vec::new();
    for (login, senders, targets) in [
        (SENTINEL_TO_NODE, &sentinels, &nodes),
        (REPLICA_TO_PRIMARY, &nodes, &nodes),
        (SENTINEL_TO_SENTINEL, &sentinels, &sentinels),
    ] {
        for check in [PeerLogin::check_account, PeerLogin::check_command_names] {
            let mut pairs = targets
                .iter()
                .cartesian_product(senders)
                .filter(|(to, from)| to.name != from.name);
            let mut mistake = pairs.find_map(|(to, from)| check(&login, from, to));
            // One password cannot match several, so changing it would only move the mistake.
            let mut passwords = targets.iter().map(|it| &it.access.required_password);
            let setting = login.password_setting;
            if let Some((_, fix)) = mistake.as_mut().filter(|it| it.1.contains(setting))
                && !passwords.all_equal()
            {
                *fix = format!("Give all of them the same requirepass, and set `{setting}` to it");
            }
            warnings.extend(
                mistake
                    .map(|(problem, fix)| format!("{problem}, so {}. {fix}.", login.consequence)),
            );
        }
    }
    warnings
}

/// Keeps two of the processes with equal settings, because a large cluster has too many pairs.
fn representatives(processes: Vec<ConfiguredProcess>) -> Vec<ConfiguredProcess> {
    let mut kept: Vec<ConfiguredProcess> = Vec::new();
    for process in processes {
        let is_equal = |other: &&ConfiguredProcess| {
            other.lines == process.lines
                && other.access.required_password == process.access.required_password
        };
        if kept.iter().filter(is_equal).count() < 2 {
            kept.push(process);
        }
    }
    kept
}

impl PeerLogin {
    /// Returns the problem and the fix if `from` cannot log in to `to`, or lacks a permission there.
    fn check_account(
        &self,
        from: &ConfiguredProcess,
        to: &ConfiguredProcess,
    ) -> Option<(String, String)> {
        let (sender, target, setting) = (&from.name, &to.name, self.password_setting);
        // Between Sentinels, a Sentinel's own password is the default.
        let password = from.value_of(setting).or(from
            .value_of("requirepass")
            .filter(|_| self.commands.is_empty()));
        let named = from
            .value_of(self.user_setting)
            .filter(|_| password.is_some());
        let name = quoted(named.unwrap_or("default"));
        let Some(user) = to
            .user(named.unwrap_or("default"))
            .filter(AclUser::is_enabled)
        else {
            // A Sentinel ignores a failed `AUTH`, and goes on as the default user.
            let is_open = to
                .user("default")
                .is_some_and(|it| it.is_enabled() && !it.needs_password());
            return (self.commands == REPLICA_COMMANDS || !is_open).then(|| {
                (
                    format!("{sender} logs in as {name}, who is missing or off on {target}"),
                    format!(
                        "Enable that user there, or name another with `{}` and `{setting}`",
                        self.user_setting
                    ),
                )
            });
        };
        let mut missing: Vec<_> = self
            .commands
            .iter()
            .filter(|it| !user.may_run(**it))
            .map(|it| format!("+{}", it.0))
            .collect();
        if self.commands == SENTINEL_COMMANDS
            && !user.may_use_hello_channel()
            && to.value_of("acl-pubsub-default") != Some("allchannels")
        {
            missing.push("&__sentinel__:hello".to_owned());
        }
        Some(match (password, user.needs_password()) {
            (None, true) => (
                format!("{sender} has no `{setting}`, but {target} requires a password"),
                format!("Add `{setting}` with that password to every file that lacks it"),
            ),
            (Some(password), true) if !user.has_password(password) => (
                format!("The password that {sender} sends is not that of {target}"),
                format!(
                    "Set `{setting}` to {}",
                    named.map_or("its requirepass".to_owned(), |_| format!(
                        "the password of {name}"
                    ))
                ),
            ),
            (Some(_), false) if named.is_none() && self.commands == REPLICA_COMMANDS => (
                format!("{sender} has `{setting}`, but {target} has no password and refuses AUTH"),
                "Set the same requirepass on every server".to_owned(),
            ),
            _ if missing.is_empty() => return None,
            _ => (
                format!("{sender} logs in to {target} as {name}, who lacks permissions"),
                format!("Add {} to that user", missing.join(" ")),
            ),
        })
    }

    /// Returns the problem and the fix if `to` lacks a command under the name that `from` sends.
    fn check_command_names(
        &self,
        from: &ConfiguredProcess,
        to: &ConfiguredProcess,
    ) -> Option<(String, String)> {
        let commands = self
            .commands
            .iter()
            .filter_map(|it| it.0.split('|').next())
            .map(str::to_ascii_uppercase);
        let mut missing = commands.filter(|command| {
            let mut renames = from
                .lines_of("sentinel rename-command")
                .filter_map(<[String]>::last_chunk);
            let sent = renames
                .find(|[old, _]| old.eq_ignore_ascii_case(command))
                .map_or(command, |[_, new]| new);
            let meant = if sent.eq_ignore_ascii_case("REPLICAOF") {
                "REPLICAOF"
            } else {
                command
            };
            !to.access
                .renamed_commands
                .get(meant)
                .map_or(meant, String::as_str)
                .eq_ignore_ascii_case(sent)
        });
        let names = missing.join(", ");
        let alternative = if self.commands == SENTINEL_COMMANDS {
            ", or give the Sentinels the same new name with `sentinel rename-command`"
        } else {
            ""
        };
        (!names.is_empty()).then(|| {
            (
                format!(
                    "{} does not have {names} under the name that {} sends",
                    to.name, from.name
                ),
                format!("Remove that rename-command{alternative}"),
            )
        })
    }
}
