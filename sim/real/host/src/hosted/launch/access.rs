//! Rebound's own access to a server, which depends on neither its accounts nor its command names.

use rebound_sim::scenario::{
    AccessSettings, Plan, ServerSetting, quote_config_word, split_config_line,
};
use rebound_sim::sentinel::InstanceId;

use crate::hosted::admin::AdminConnection;
use crate::hosted::command_names::{CommandNames, hidden_name};

/// The ways to log in to one server.
pub(crate) struct ServerAccess {
    pub(crate) settings: AccessSettings,
    /// The `AUTH` command of the observer and the operator, if they need one.
    admin_login: Option<Vec<String>>,
    /// The `AUTH` command of the modelled clients, if they need one.
    pub(crate) client_login: Option<Vec<String>>,
}

/// Returns the name of Rebound's ACL user, which is also its password.
fn admin_user() -> String {
    AccessSettings::ADMIN_USER.to_owned()
}

fn with_password(password: &str) -> Vec<String> {
    vec!["AUTH".to_owned(), password.to_owned()]
}

impl ServerAccess {
    pub(super) fn new(plan: &Plan, process: InstanceId) -> ServerAccess {
        let ServerAccess {
            settings,
            admin_login,
            ..
        } = ServerAccess::from_settings(plan.access_of(process));
        // An application has one password for all nodes. Its ACL user is unknown.
        let client_login = match process {
            InstanceId::Node(_) if !settings.restricts_default_user => admin_login
                .as_ref()
                .map(|_| with_password(plan.shared_password())),
            InstanceId::Node(_) | InstanceId::Sentinel(_) => admin_login.clone(),
        };
        ServerAccess {
            settings,
            admin_login,
            client_login,
        }
    }

    /// Returns the access to a server whose clients know whatever password it has.
    pub(super) fn from_settings(settings: AccessSettings) -> ServerAccess {
        let admin_login = if settings.restricts_default_user {
            Some(vec!["AUTH".to_owned(), admin_user(), admin_user()])
        } else {
            settings.required_password.as_deref().map(with_password)
        };
        ServerAccess {
            settings,
            client_login: admin_login.clone(),
            admin_login,
        }
    }

    pub(super) fn operator_connection<T>(&self, port: u16) -> AdminConnection<T> {
        AdminConnection::new(port, self.admin_login.clone())
            .with_names(CommandNames::for_operator(&self.settings))
    }

    pub(super) fn observer_connection<T>(&self, port: u16) -> AdminConnection<T> {
        AdminConnection::new(port, self.admin_login.clone())
            .with_names(CommandNames::for_observer(&self.settings))
    }
}

/// Returns the lines for a process's `settings`, changed so that Rebound keeps its access.
pub(super) fn server_config_lines<'a>(
    settings: impl Iterator<Item = &'a ServerSetting>,
    access: &AccessSettings,
) -> Vec<String> {
    let mut lines = Vec::new();
    // The commands renamed so far, since a line may rename one again.
    let mut earlier = AccessSettings::default();
    for (name, value) in settings {
        let words = split_config_line(value).unwrap_or_default();
        let ("rename-command", [old, new]) = (&**name, &words[..]) else {
            lines.push(format!("{name} {value}"));
            continue;
        };

        let standard = earlier.standard_name(old);
        // `MODULE` is already disabled, and must not return under another name.
        if standard != "MODULE" {
            // An empty name would disable the command for Rebound too.
            let new = if new.is_empty() {
                &hidden_name(&standard)
            } else {
                new
            };
            lines.push(format!(
                "{name} {} {}",
                quote_config_word(old),
                quote_config_word(new)
            ));
        }
        earlier.renamed_commands.insert(standard, new.clone());
    }

    if access.restricts_default_user {
        // Rebound then logs in with an account of its own.
        lines.push(format!("user {0} on >{0} ~* &* +@all", admin_user()));
    }
    lines
}
