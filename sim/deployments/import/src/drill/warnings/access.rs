//! Finds the passwords, ACL rules and renamed commands that keep processes from working together.

use itertools::Itertools;
use rebound_sim::scenario::{AccessSettings, Plan, quoted, setting_name, split_config_line};
use rebound_sim::sentinel::InstanceId;

use super::acl::{AclUser, CategorisedCommand, REPLICA_COMMANDS, SENTINEL_COMMANDS};
use crate::concern::ImportWarning;
use crate::defect::DefectKind;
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

/// The reason why one process cannot work with another.
struct AccessFailure {
    problem: String,
    fix: String,
    /// The settings that `fix` changes.
    changes: Vec<&'static str>,
    /// A further setting that contributes to the failure.
    blames: Option<&'static str>,
}

/// A node or a Sentinel with its `server_config`.
struct ConfiguredProcess {
    name: String,
    access: AccessSettings,
    /// The current name and the arguments of each line.
    lines: Vec<(String, Vec<String>)>,
}

impl ConfiguredProcess {
    /// Collects the lines of a process's configuration that concern access. Later lines override.
    fn new(plan: &Plan, id: InstanceId) -> ConfiguredProcess {
        let mut lines = Vec::new();

        // `--set` can give a process the shared password.
        let (setting, has_shared_password) = match id {
            InstanceId::Node(node) => (
                "primaryauth",
                plan.nodes[usize::from(node.0)].config.primaryauth,
            ),
            InstanceId::Sentinel(_) => (
                "sentinel auth-pass",
                plan.nodes.iter().any(|node| node.config.requirepass),
            ),
        };
        if has_shared_password {
            lines.push((setting.to_owned(), vec![plan.shared_password().to_owned()]));
        }

        // Before 7.0, a new user may use all channels.
        let version = plan.document.version_name();
        if version.is_some_and(|version| is_before(version, (7, 0))) {
            lines.push((
                "acl-pubsub-default".to_owned(),
                vec!["allchannels".to_owned()],
            ));
        }

        for (name, value) in plan.real.settings_of(id) {
            let arguments = split_config_line(value).unwrap_or_default();
            lines.push((setting_name(name), arguments));
        }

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
            .filter(move |(setting, _)| *setting == name)
            .map(|(_, arguments)| &arguments[..])
    }

    fn value_of(&self, setting: &str) -> Option<&str> {
        self.lines_of(setting).next()?.last().map(String::as_str)
    }

    /// Returns an ACL user. Without a `user` line, only the default user exists.
    fn user(&self, name: &str) -> Option<AclUser> {
        let mut users = self.lines_of("user").filter_map(<[String]>::split_first);
        if let Some((_, rules)) = users.find(|(user, _)| *user == name) {
            let roles = self.lines_of("role").filter_map(<[String]>::split_first);
            let roles = roles.map(|(name, rules)| (name.clone(), rules.to_vec()));
            return Some(AclUser(rules.to_vec()).with_roles(&roles.collect_vec()));
        }
        let password = self.access.required_password.as_deref();
        (name == "default").then(|| AclUser::default_with(password))
    }
}

/// Returns the first failure of each kind.
pub(crate) fn warnings(plan: &Plan) -> Vec<ImportWarning> {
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

    let mut warnings = Vec::new();
    for (login, senders, targets) in [
        (SENTINEL_TO_NODE, &sentinels, &nodes),
        (REPLICA_TO_PRIMARY, &nodes, &nodes),
        (SENTINEL_TO_SENTINEL, &sentinels, &sentinels),
    ] {
        for check in [PeerLogin::check_account, PeerLogin::check_command_names] {
            let some_senders = representatives(senders);
            let some_targets = representatives(targets);
            let mut pairs = (some_targets.iter().copied())
                .cartesian_product(some_senders.iter().copied())
                .filter(|(to, from)| to.name != from.name);
            let found = pairs.find_map(|(to, from)| Some((from, to, check(&login, from, to)?)));
            let Some((from, to, mut failure)) = found else {
                continue;
            };

            // The same mistake is usually in several files.
            let fails_alike = |from: &ConfiguredProcess, to: &ConfiguredProcess| {
                let other = check(&login, from, to);
                from.name != to.name && other.is_some_and(|other| other.fix == failure.fix)
            };
            let is_senders = failure.changes == [login.password_setting];
            let mut culprits = if is_senders {
                let fails = |from: &&_| some_targets.iter().any(|to| fails_alike(from, to));
                senders.iter().filter(fails).collect_vec()
            } else {
                let fails = |to: &&_| some_senders.iter().any(|from| fails_alike(from, to));
                targets.iter().filter(fails).collect_vec()
            };

            // One password cannot match several, so changing it would only move the mistake.
            let mut passwords = targets
                .iter()
                .map(|target| &target.access.required_password);
            let setting = login.password_setting;
            if failure.changes.contains(&setting) && !passwords.all_equal() {
                failure.fix =
                    format!("Give all of them the same requirepass, and set `{setting}` to it");
                failure.changes = vec!["requirepass", setting];
                culprits.extend(targets);
            }

            let is_primary = plan
                .nodes
                .iter()
                .any(|node| node.name == from.name && node.replica_of.is_none());
            let time = if is_primary {
                format!(" once {} is a replica", from.name)
            } else {
                String::new()
            };
            let AccessFailure { problem, fix, .. } = &failure;
            let text = format!("{problem}, so {}{time}. {fix}.", login.consequence);

            let mut warning = ImportWarning::of_defect(DefectKind::Access, text);
            warning.covered_settings = failure.changes;
            warning.covered_settings.extend(failure.blames);
            warning.subjects = culprits
                .iter()
                .map(|process| process.name.clone())
                .collect();
            warning.counterpart = Some(if is_senders { &to.name } else { &from.name }.clone());
            warnings.push(warning);
        }
    }
    warnings
}

/// Keeps two of the processes with equal settings, because a large cluster has too many pairs.
fn representatives(processes: &[ConfiguredProcess]) -> Vec<&ConfiguredProcess> {
    let mut kept: Vec<&ConfiguredProcess> = Vec::new();
    for process in processes {
        let is_equal = |other: &&&ConfiguredProcess| {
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
    ) -> Option<AccessFailure> {
        let sender = &from.name;
        let target = &to.name;
        let setting = self.password_setting;

        // A login without `commands` is one between Sentinels. There, the sender's own password is
        // the default.
        let mut password = from.value_of(setting);
        if password.is_none() && self.commands.is_empty() {
            password = from.value_of("requirepass");
        }

        // Without a password, no `AUTH` names a user.
        let named = password.and(from.value_of(self.user_setting));
        let name = quoted(named.unwrap_or("default"));
        let Some(user) = to
            .user(named.unwrap_or("default"))
            .filter(AclUser::is_enabled)
        else {
            // A Sentinel ignores a failed `AUTH`, and goes on as the default user.
            let is_open = to
                .user("default")
                .is_some_and(|user| user.is_enabled() && !user.needs_password());
            if is_open && self.commands != REPLICA_COMMANDS {
                return None;
            }
            return Some(AccessFailure {
                problem: format!("{sender} logs in as {name}, who is missing or off on {target}"),
                fix: format!(
                    "Enable that user there, or name another with `{}` and `{setting}`",
                    self.user_setting
                ),
                changes: vec![self.user_setting, setting],
                blames: None,
            });
        };

        let mut missing: Vec<_> = self
            .commands
            .iter()
            .filter(|command| !user.may_run(**command))
            .map(|(command, _)| format!("+{command}"))
            .collect();
        if self.commands == SENTINEL_COMMANDS
            && !user.may_use_hello_channel()
            && to.value_of("acl-pubsub-default") != Some("allchannels")
        {
            missing.push("&__sentinel__:hello".to_owned());
        }

        Some(match (password, user.needs_password()) {
            (None, true) => AccessFailure {
                problem: format!("{sender} has no `{setting}`, but {target} requires a password"),
                fix: format!("Add `{setting}` with that password to every file that lacks it"),
                changes: vec![setting],
                blames: None,
            },
            (Some(password), true) if !user.has_password(password) => AccessFailure {
                problem: format!("The password that {sender} sends is not that of {target}"),
                fix: match named {
                    Some(_) => format!("Set `{setting}` to the password of {name}"),
                    None => format!("Set `{setting}` to its requirepass"),
                },
                changes: vec![setting],
                blames: named.is_none().then_some("requirepass"),
            },
            (Some(_), false) if named.is_none() && self.commands == REPLICA_COMMANDS => {
                AccessFailure {
                    problem: format!(
                        "{sender} has `{setting}`, but {target} has no password and refuses AUTH"
                    ),
                    fix: "Set the same requirepass on every server".to_owned(),
                    changes: vec!["requirepass"],
                    blames: Some(setting),
                }
            }
            _ if missing.is_empty() => return None,
            _ => AccessFailure {
                problem: format!("{sender} logs in to {target} as {name}, who lacks permissions"),
                fix: format!("Add {} to that user", missing.join(" ")),
                changes: Vec::new(),
                blames: None,
            },
        })
    }

    /// Returns the problem and the fix if `to` lacks a command under the name that `from` sends.
    fn check_command_names(
        &self,
        from: &ConfiguredProcess,
        to: &ConfiguredProcess,
    ) -> Option<AccessFailure> {
        let commands = self
            .commands
            .iter()
            .filter_map(|(command, _)| command.split('|').next())
            .map(str::to_ascii_uppercase);

        let mut missing = commands.filter(|command| {
            let mut renames = from
                .lines_of("sentinel rename-command")
                .filter_map(<[String]>::last_chunk);
            let sent = renames
                .find(|[old, _]| old.eq_ignore_ascii_case(command))
                .map_or(command, |[_, new]| new);
            // `SLAVEOF` and `REPLICAOF` are separate commands, so a Sentinel can be told to send
            // the latter if the former is renamed.
            let meant = if sent.eq_ignore_ascii_case("REPLICAOF") {
                "REPLICAOF"
            } else {
                command
            };
            let renamed = to.access.renamed_commands.get(meant);
            let accepted = renamed.map_or(meant, String::as_str);
            !accepted.eq_ignore_ascii_case(sent)
        });
        let names = missing.join(", ");
        if names.is_empty() {
            return None;
        }

        let alternative = if self.commands == SENTINEL_COMMANDS {
            ", or give the Sentinels the same new name with `sentinel rename-command`"
        } else {
            ""
        };
        Some(AccessFailure {
            problem: format!(
                "{} does not have {names} under the name that {} sends",
                to.name, from.name
            ),
            fix: format!("Remove that rename-command{alternative}"),
            changes: vec!["rename-command"],
            blames: None,
        })
    }
}
