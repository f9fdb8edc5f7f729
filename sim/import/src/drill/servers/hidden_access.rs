//! Supplies the accounts and passwords that the inputs cannot show, and states each assumption.

use itertools::{Itertools, chain};
use rebound_sim::scenario::{quote_config_word, split_config_line};
use serde_json::Value;

use super::DrillServers;
use crate::deployment::ImportedDeployment;
use crate::deployment::access;
use crate::deployment::settings::ImportedSettings;
use crate::directive::MASK;
use crate::drill::warnings::acl::{AclUser, SENTINEL_COMMANDS};
use crate::notes::ImportNotes;

/// Returns the user, unless it is the default one, and the password with which a process logs in.
fn login(settings: &ImportedSettings) -> Option<(Option<String>, String)> {
    let last_word = |keys: [&str; 2]| {
        let line = keys.iter().find_map(|it| settings.server_config.get(*it))?;
        split_config_line(line.as_str()?)?.pop()
    };
    let user = last_word(["masteruser", "sentinel auth-user"]).filter(|it| it != "default");
    Some((user, last_word(["masterauth", "sentinel auth-pass"])?))
}

/// Returns the first word and the others of each line of the list `key`.
pub(super) fn entries(settings: &ImportedSettings, key: &str) -> Vec<(String, Vec<String>)> {
    let lines = settings.server_config.get(key).and_then(Value::as_array);
    let lines = lines
        .into_iter()
        .flatten()
        .filter_map(|it| split_config_line(it.as_str()?));
    Vec::from_iter(lines.filter_map(|words| Some((words.first()?.clone(), words[1..].to_vec()))))
}

impl DrillServers {
    /// Reconciles the users and renamed commands of files with replies, which show neither.
    pub(super) fn add_hidden_logins(
        &mut self,
        deployment: &ImportedDeployment,
        notes: &mut ImportNotes,
    ) {
        for key in ["user", "rename-command"] {
            let shared = deployment
                .servers()
                .find_map(|it| it.server_config.get(key));
            for own in self.nodes.iter_mut().map(|it| &mut it.settings) {
                if let Some(lines) = shared.filter(|_| own.is_observed && own.container.is_none()) {
                    own.server_config.entry(key).or_insert(lines.clone());
                }
            }
        }
        let (has_replies, first) = (
            deployment.servers().any(|it| it.is_observed),
            &self.nodes[0].settings,
        );
        if has_replies && deployment.platform.is_none() && !first.server_config.contains_key("user")
        {
            notes.assume(
                "No ACL rule or renamed command hinders a failover. Replies show neither, so pass \
                 valkey.conf and the output of ACL LIST for yours.",
            );
        }
        // A mask matches no hash, but a connected replica has logged in with its password.
        let replicas = self.nodes.iter().filter(|it| it.replica_of.is_some());
        let logins = replicas
            .filter_map(|it| login(&it.settings))
            .unique()
            .collect_vec();
        for (user, password) in logins {
            if password.starts_with(MASK) && deployment.shows_replication() {
                self.accept(user.as_deref().unwrap_or("default"), &password);
            }
        }
        if self
            .sentinels
            .iter()
            .any(|it| it.settings.is_observed && !it.has_file)
        {
            let service = quote_config_word(&deployment.service.name);
            self.choose_sentinel_user(&service, notes);
            self.share_command_names(&service, notes);
        }
    }

    /// Adds a password to the ACL user `name`, wherever that needs one.
    fn accept(&mut self, name: &str, password: &str) {
        for own in self.nodes.iter_mut().map(|it| &mut it.settings) {
            let user = entries(own, "user").into_iter().find(|it| it.0 == name);
            if let Some(AclUser(rules)) =
                user.map(|it| AclUser(it.1)).filter(AclUser::needs_password)
            {
                let words = chain!([name.to_owned()], rules, [format!(">{password}")]);
                let line = words.map(|it| quote_config_word(&it)).join(" ");
                access::add_line(&mut own.server_config, "user", &line);
            }
        }
    }

    /// The Sentinels monitor the primary, so their user is one of those that may.
    fn choose_sentinel_user(&mut self, service: &str, notes: &mut ImportNotes) {
        let users = entries(&self.nodes[0].settings, "user").into_iter();
        let (able, unable): (Vec<_>, Vec<_>) = (users.map(|(name, rules)| (name, AclUser(rules))))
            .filter(|(_, user)| user.may_monitor())
            .partition(|(_, user)| SENTINEL_COMMANDS.iter().all(|it| user.may_run(*it)));
        if let Some((name, _)) = unable.first() {
            notes.unknown(format!("No reply shows the Sentinels' auth-user, and {name} may monitor the servers but not \
                 fail over. Pass sentinel.conf as well."));
        }
        let Some((name, _)) = able.first() else {
            return;
        };
        notes.assume(format!(
            "The Sentinels log in as {name}. Pass sentinel.conf to check that."
        ));
        self.accept(name, MASK);
        for sentinel in &mut self.sentinels {
            sentinel.shows_credentials = true;
            for (key, word) in [
                ("sentinel auth-user", &**name),
                ("sentinel auth-pass", MASK),
            ] {
                let line = format!("{service} {}", quote_config_word(word));
                sentinel
                    .settings
                    .server_config
                    .insert(key.into(), line.into());
            }
        }
    }

    fn share_command_names(&mut self, service: &str, notes: &mut ImportNotes) {
        for (old, new) in entries(&self.nodes[0].settings, "rename-command") {
            let mut needed = SENTINEL_COMMANDS.iter().flat_map(|it| it.0.split('|'));
            if new == [""] || !needed.any(|it| it.eq_ignore_ascii_case(&old)) {
                continue;
            }
            notes.unknown(format!("No reply shows whether the Sentinels know the new name of {old}. Pass sentinel.conf \
                 as well."));
            let line = format!("{service} {old} {}", new.concat());
            for own in self.sentinels.iter_mut().map(|it| &mut it.settings) {
                access::add_line(&mut own.server_config, "sentinel rename-command", &line);
            }
        }
    }

    /// Lets others log in to the nodes whose accounts the inputs cannot show.
    pub(super) fn add_hidden_accounts(
        &mut self,
        deployment: &ImportedDeployment,
        notes: &mut ImportNotes,
    ) {
        let logins: Vec<_> = self
            .settings()
            .filter_map(login)
            .unique_by(|it| it.0.clone())
            .collect();
        let is_unknown = deployment.servers().next().is_none();
        // `CONFIG GET` does not show a password that only an ACL rule gives to the default user.
        let hides_password = deployment.shows_replication()
            && self.nodes.iter().all(|node| {
                !node.settings.server_config.contains_key("requirepass")
                    && (node.replica_of.is_none() || login(&node.settings).is_some())
            });
        let renames = self.sentinels.iter().find_map(|it| {
            it.settings
                .server_config
                .get("sentinel rename-command")?
                .as_array()
        });
        for settings in self.nodes.iter_mut().map(|it| &mut it.settings) {
            let hides_users = is_unknown
                || settings.has_hidden_users && !settings.server_config.contains_key("user");
            let config = &mut settings.server_config;
            for (user, password) in logins.iter().filter(|_| hides_users) {
                if let Some(user) = user {
                    let line = [user, "on", &format!(">{password}"), "~*", "&*", "+@all"]
                        .map(quote_config_word)
                        .join(" ");
                    access::add_line(config, "user", &line);
                    notes.assume(
                        "The ACL users that replicas and Sentinels name exist, with all \
                         permissions. Pass the output of ACL LIST for yours.",
                    );
                } else if is_unknown {
                    config.extend(
                        ["requirepass", "masterauth"]
                            .map(|it| (it.to_owned(), quote_config_word(password).into())),
                    );
                    notes.assume(
                        "The servers have the Sentinels' auth-pass as requirepass and \
                         masterauth.",
                    );
                }
            }
            for (_, password) in logins
                .iter()
                .filter(|(user, _)| user.is_none() && hides_users && hides_password)
            {
                config.insert("requirepass".to_owned(), quote_config_word(password).into());
            }
            let renames = renames.filter(|_| hides_users).into_iter().flatten();
            for (_, line) in renames.filter_map(|it| it.as_str()?.split_once(' ')) {
                access::add_line(config, "rename-command", line);
                notes.assume("The servers rename the commands that the Sentinels do.");
            }
        }
    }

    /// Returns whether the inputs show no ACL user, and cannot show one.
    pub(super) fn hides_all_users(&self, deployment: &ImportedDeployment) -> bool {
        let hides = |settings: &ImportedSettings| {
            settings.has_hidden_users && !settings.server_config.contains_key("user")
        };
        deployment.servers().next().is_none() || self.nodes.iter().all(|node| hides(&node.settings))
    }

    /// Replaces the logins of assumed users with that of the default user. Both have all permissions,
    /// but the model can run only the latter.
    pub(super) fn log_in_as_default_user(&mut self, deployment: &ImportedDeployment) {
        // Passwords that differ are a mistake, which real servers must show.
        let logins = self.settings().filter_map(login).unique();
        if !logins.map(|(user, _)| user).all_unique() {
            return;
        }
        let mut required = self.nodes.iter().map(|node| {
            let password = node.settings.server_config.get("requirepass")?;
            password.as_str().map(str::to_owned)
        });
        let Ok(password) = required.all_equal_value() else {
            return;
        };

        let replace =
            |settings: &mut ImportedSettings, [user_key, password_key]: [&str; 2], prefix: &str| {
                if !matches!(login(settings), Some((Some(_), _))) {
                    return;
                }
                let config = &mut settings.server_config;
                config.remove(user_key);
                config.remove(password_key);
                if let Some(password) = &password {
                    config.insert(
                        password_key.to_owned(),
                        format!("{prefix}{password}").into(),
                    );
                }
            };

        for node in &mut self.nodes {
            replace(&mut node.settings, ["masteruser", "masterauth"], "");
        }
        let service = format!("{} ", quote_config_word(&deployment.service.name));
        for sentinel in &mut self.sentinels {
            replace(
                &mut sentinel.settings,
                ["sentinel auth-user", "sentinel auth-pass"],
                &service,
            );
        }
    }

    /// Gives the primary's password to the processes whose own the inputs cannot show.
    pub(super) fn add_hidden_passwords(
        &mut self,
        deployment: &ImportedDeployment,
        notes: &mut ImportNotes,
    ) {
        let Some(Value::String(password)) = self.nodes[0]
            .settings
            .server_config
            .get("requirepass")
            .cloned()
        else {
            return;
        };
        for sentinel in self.sentinels.iter_mut().filter(|sentinel| {
            !sentinel.shows_credentials
                || sentinel.settings.is_uncertain()
                    && !sentinel
                        .settings
                        .server_config
                        .contains_key("sentinel auth-user")
        }) {
            let line = format!("{} {password}", quote_config_word(&deployment.service.name));
            sentinel
                .settings
                .server_config
                .insert("sentinel auth-pass".to_owned(), line.into());
            notes.assume(
                "The Sentinels have the servers' password as auth-pass. Pass \
                sentinel.conf to check that.",
            );
        }
        let settings = self.nodes.iter_mut().map(|node| &mut node.settings);
        for guessed in settings.filter(|settings| {
            settings.is_uncertain() && !settings.server_config.contains_key("masteruser")
        }) {
            guessed.server_config.extend(
                ["requirepass", "masterauth"]
                    .map(|name| (name.to_owned(), password.as_str().into())),
            );
        }
        if deployment.shows_replication() && deployment.servers().count() == 1 {
            for replica in self.nodes.iter_mut().filter(|it| it.replica_of.is_some()) {
                replica
                    .settings
                    .server_config
                    .entry("masterauth")
                    .or_insert_with(|| {
                        notes.assume("The replicas have masterauth, because they are connected.");
                        password.as_str().into()
                    });
            }
        }
    }
}
