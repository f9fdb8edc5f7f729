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
        let line = keys
            .iter()
            .find_map(|key| settings.server_config.get(*key))?;
        split_config_line(line.as_str()?)?.pop()
    };
    let user = last_word(["masteruser", "sentinel auth-user"]).filter(|user| user != "default");
    Some((user, last_word(["masterauth", "sentinel auth-pass"])?))
}

/// Returns the first word and the others of each line of the list `key`.
pub(super) fn entries(settings: &ImportedSettings, key: &str) -> Vec<(String, Vec<String>)> {
    let lines = settings.server_config.get(key).and_then(Value::as_array);
    let lines = lines
        .into_iter()
        .flatten()
        .filter_map(|line| split_config_line(line.as_str()?));
    lines
        .filter_map(|words| Some((words.first()?.clone(), words[1..].to_vec())))
        .collect()
}

/// Returns whether the inputs show no ACL user of a server, and cannot show one.
fn hides_users(settings: &ImportedSettings) -> bool {
    settings.has_hidden_users && !settings.has_server_config("user")
}

impl DrillServers {
    /// Reconciles the users and renamed commands of files with replies, which show neither.
    pub(super) fn add_hidden_logins(
        &mut self,
        deployment: &ImportedDeployment,
        notes: &mut ImportNotes,
    ) {
        // A server that is known only from its replies gets the lines of another server's file.
        for key in ["user", "role", "rename-command"] {
            let Some(lines) = deployment
                .servers()
                .find_map(|server| server.server_config.get(key))
            else {
                continue;
            };
            for node in &mut self.nodes {
                let settings = &mut node.settings;
                if settings.is_observed && settings.container.is_none() {
                    settings.server_config.entry(key).or_insert(lines.clone());
                }
            }
        }

        if deployment.hides_acl_rules() {
            notes.assume(
                "No ACL rule or renamed command hinders a failover. Replies show neither, so pass \
                 valkey.conf and the output of ACL LIST for yours.",
            );

            let mut lists = deployment.client_lists.iter();
            if lists.any(|list| list.has_named_users) && !notes.is_ignored("acl") {
                notes.unknown(
                    "The connections use ACL users, and each server has its own rules for them. Pass \
                     each server's ACL LIST, or --ignore acl if the rules are equal.",
                );
            }
        }

        // `--cli` masks passwords, and a mask matches no hash in an ACL rule. A connected replica
        // has logged in, however, so the servers must accept its masked password.
        let replicas = self.nodes.iter().filter(|node| node.replica_of.is_some());
        let logins = replicas
            .filter_map(|node| login(&node.settings))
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
            .any(|sentinel| sentinel.settings.is_observed && !sentinel.has_file)
        {
            let service = quote_config_word(&deployment.service.name);
            self.choose_sentinel_user(&service, notes);
            self.share_command_names(&service, notes);
        }
    }

    /// Adds a password to the ACL user `name`, wherever that needs one.
    fn accept(&mut self, name: &str, password: &str) {
        for node in &mut self.nodes {
            let mut users = entries(&node.settings, "user").into_iter();
            let user = users
                .find(|(user, _)| user == name)
                .map(|(_, rules)| AclUser(rules));
            if let Some(user) = user
                && user.needs_password()
            {
                let words = chain!([name.to_owned()], user.0, [format!(">{password}")]);
                let line = words.map(|word| quote_config_word(&word)).join(" ");
                access::add_line(&mut node.settings.server_config, "user", &line);
            }
        }
    }

    /// Chooses the ACL user of the Sentinels, which no reply shows. They monitor the primary, so
    /// their user is one of those that may.
    fn choose_sentinel_user(&mut self, service: &str, notes: &mut ImportNotes) {
        let roles = entries(&self.nodes[0].settings, "role");
        let (able, unable): (Vec<_>, Vec<_>) = entries(&self.nodes[0].settings, "user")
            .into_iter()
            .map(|(name, rules)| (name, AclUser(rules).with_roles(&roles)))
            .filter(|(_, user)| user.may_monitor())
            .partition(|(_, user)| {
                SENTINEL_COMMANDS
                    .iter()
                    .all(|command| user.may_run(*command))
            });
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

        // The real password is not known, so both sides get the same placeholder.
        self.accept(name, MASK);
        for sentinel in &mut self.sentinels {
            sentinel.shows_credentials = true;
            for (key, word) in [
                ("sentinel auth-user", &**name),
                ("sentinel auth-pass", MASK),
            ] {
                let line = format!("{service} {}", quote_config_word(word));
                sentinel.settings.set_server_config(key, &line);
            }
        }
    }

    /// Tells the Sentinels the new names of the commands that they need, and notes that this is a guess.
    fn share_command_names(&mut self, service: &str, notes: &mut ImportNotes) {
        for (old, new) in entries(&self.nodes[0].settings, "rename-command") {
            let mut needed = SENTINEL_COMMANDS
                .iter()
                .flat_map(|(command, _)| command.split('|'));
            if new == [""] || !needed.any(|word| word.eq_ignore_ascii_case(&old)) {
                continue;
            }

            notes.unknown(format!("No reply shows whether the Sentinels know the new name of {old}. Pass sentinel.conf \
                 as well."));
            let line = format!("{service} {old} {}", new.concat());
            for sentinel in &mut self.sentinels {
                let config = &mut sentinel.settings.server_config;
                access::add_line(config, "sentinel rename-command", &line);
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
            .unique_by(|(user, _)| user.clone())
            .collect();
        let has_no_server_input = deployment.servers().next().is_none();

        // `CONFIG GET` does not show a password that only an ACL rule gives to the default user.
        let hides_password = deployment.shows_replication()
            && self.nodes.iter().all(|node| {
                !node.settings.has_server_config("requirepass")
                    && (node.replica_of.is_none() || login(&node.settings).is_some())
            });

        // Each of the Sentinels' lines begins with the name of the service.
        let sentinel_renames = self.sentinels.iter().find_map(|sentinel| {
            sentinel
                .settings
                .server_config
                .get("sentinel rename-command")?
                .as_array()
        });
        let renames: Vec<&str> = sentinel_renames
            .into_iter()
            .flatten()
            .filter_map(|line| Some(line.as_str()?.split_once(' ')?.1))
            .collect();

        for node in &mut self.nodes {
            if !has_no_server_input && !hides_users(&node.settings) {
                continue;
            }
            let config = &mut node.settings.server_config;

            for (user, password) in &logins {
                if let Some(user) = user {
                    let line = [user, "on", &format!(">{password}"), "~*", "&*", "+@all"]
                        .map(quote_config_word)
                        .join(" ");
                    access::add_line(config, "user", &line);
                    notes.assume(
                        "The ACL users that replicas and Sentinels name exist, with all \
                         permissions. Pass the output of ACL LIST for yours.",
                    );
                } else if has_no_server_input {
                    for key in ["requirepass", "masterauth"] {
                        config.insert(key.to_owned(), quote_config_word(password).into());
                    }
                    notes.assume(
                        "The servers have the Sentinels' auth-pass as requirepass and \
                         masterauth.",
                    );
                } else if hides_password {
                    config.insert("requirepass".to_owned(), quote_config_word(password).into());
                }
            }

            for line in &renames {
                access::add_line(config, "rename-command", line);
                notes.assume("The servers rename the commands that the Sentinels do.");
            }
        }
    }

    /// Returns whether the inputs show no ACL user, and cannot show one.
    pub(super) fn hides_all_users(&self, deployment: &ImportedDeployment) -> bool {
        let mut nodes = self.nodes.iter();
        deployment.servers().next().is_none() || nodes.all(|node| hides_users(&node.settings))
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
                settings.server_config.remove(user_key);
                settings.server_config.remove(password_key);
                if let Some(password) = &password {
                    settings.set_server_config(password_key, &format!("{prefix}{password}"));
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

        for sentinel in &mut self.sentinels {
            let settings = &mut sentinel.settings;
            let has_user = settings.has_server_config("sentinel auth-user");
            let is_guessed = settings.is_uncertain() && !has_user;
            if sentinel.shows_credentials && !is_guessed {
                continue;
            }

            let line = format!("{} {password}", quote_config_word(&deployment.service.name));
            settings.set_server_config("sentinel auth-pass", &line);
            notes.assume(
                "The Sentinels have the servers' password as auth-pass. Pass \
                sentinel.conf to check that.",
            );
        }

        for node in &mut self.nodes {
            let settings = &mut node.settings;
            if settings.is_uncertain() && !settings.has_server_config("masteruser") {
                settings.set_server_config("requirepass", &password);
                settings.set_server_config("masterauth", &password);
            }
        }

        // With the input of only one server, the replicas' settings are not their own.
        if deployment.shows_replication() && deployment.servers().count() == 1 {
            for node in &mut self.nodes {
                if node.replica_of.is_some() && !node.settings.has_server_config("masterauth") {
                    notes.assume("The replicas have masterauth, because they are connected.");
                    node.settings.set_server_config("masterauth", &password);
                }
            }
        }
    }
}
