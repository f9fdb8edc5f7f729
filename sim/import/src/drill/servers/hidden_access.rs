//! Supplies the accounts and passwords that the inputs cannot show, and states each assumption.

use itertools::Itertools;
use rebound_sim::scenario::{quote_config_word, split_config_line};
use serde_json::Value;

use super::DrillServers;
use crate::deployment::ImportedDeployment;
use crate::deployment::access;
use crate::deployment::settings::ImportedSettings;
use crate::notes::ImportNotes;

impl DrillServers {
    /// Lets others log in to the nodes whose accounts the inputs cannot show.
    pub(super) fn add_hidden_accounts(
        &mut self,
        deployment: &ImportedDeployment,
        notes: &mut ImportNotes,
    ) {
        let login = |settings: &ImportedSettings| {
            let last_word = |keys: [&str; 2]| {
                split_config_line(
                    keys.iter()
                        .find_map(|it| settings.server_config.get(*it))?
                        .as_str()?,
                )?
                .pop()
            };
            let user = last_word(["masteruser", "sentinel auth-user"]).filter(|it| it != "default");
            Some((user, last_word(["masterauth", "sentinel auth-pass"])?))
        };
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

    /// Gives the primary's password to the processes whose own the inputs cannot show, or to all.
    pub(super) fn add_hidden_passwords(
        &mut self,
        deployment: &ImportedDeployment,
        to_all: bool,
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
            to_all
                || !sentinel.shows_credentials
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
            (to_all || settings.is_uncertain())
                && !settings.server_config.contains_key("masteruser")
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
