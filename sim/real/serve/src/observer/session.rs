//! The settings that a client has made on a connection. `pubsub` keeps its subscriptions.

use rebound_sim::valkey::{CommandKind, ExternalRequestId};

use super::admission::user_of_login;
use super::{RequestAttempt, TrafficObserver};
use crate::resp::{Arg, RespVersion};

/// The settings of a connection. The default is that of a new one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ConnectionSettings {
    pub database: u32,
    /// The user of its last login.
    pub user: Option<Arg>,
    pub protocol: RespVersion,
    pub is_readonly: bool,
    /// True after `CLIENT CAPA redirect`.
    pub accepts_redirects: bool,
}

static NEW_CONNECTION: ConnectionSettings = ConnectionSettings {
    database: 0,
    user: None,
    protocol: RespVersion::Resp2,
    is_readonly: false,
    accepts_redirects: false,
};

impl ConnectionSettings {
    /// Returns the settings after a request has succeeded, if it is one that makes any.
    fn after(&self, kind: CommandKind, args: &[Arg]) -> Option<ConnectionSettings> {
        let (name, rest) = args.split_first()?;
        let has_word = |word| rest.iter().any(|arg| arg.is_keyword(word));
        let mut settings = self.clone();

        if name.is_keyword("select") {
            settings.database = rest.first()?.to_integer()?.try_into().ok()?;
        } else if name.is_keyword("auth") {
            settings.user = Some(user_of_login(args).cloned().unwrap_or(Arg::new("default")));
        } else if name.is_keyword("hello") {
            settings.protocol = match rest.first()?.to_integer()? {
                3 => RespVersion::Resp3,
                _ => RespVersion::Resp2,
            };
            settings.user = user_of_login(args).cloned().or(settings.user);
        } else if name.is_keyword("readwrite") {
            settings.is_readonly = false;
        } else if kind == CommandKind::ReadOnly {
            settings.is_readonly = true;
        } else if kind == CommandKind::Reset {
            // `clearClientConnectionState` (9.1.2, networking.c:2083) keeps the capabilities.
            settings = ConnectionSettings {
                accepts_redirects: self.accepts_redirects,
                ..ConnectionSettings::default()
            };
        } else if name.is_keyword("client") && has_word("capa") && has_word("redirect") {
            settings.accepts_redirects = true;
        } else {
            return None;
        }
        Some(settings)
    }
}

/// A request that has made a setting, with the settings of its connection from then on.
#[derive(Clone, Debug)]
pub(crate) struct SettingsChange {
    pub request: ExternalRequestId,
    pub settings: ConnectionSettings,
}

impl TrafficObserver {
    /// Records a request that a server has accepted, if it makes a setting.
    pub(crate) fn on_accepted(
        &mut self,
        request: ExternalRequestId,
        kind: CommandKind,
        args: &[Arg],
    ) {
        let number = self.texts.connection_of(request);
        let changes = &mut self.connections[number as usize].settings;
        let current = changes
            .last()
            .map_or(&NEW_CONNECTION, |change| &change.settings);

        if let Some(settings) = current.after(kind, args) {
            changes.push(SettingsChange { request, settings });
        }
    }

    /// Returns the changes on an attempt's connection before it, and those after it.
    pub(crate) fn changes_around(
        &self,
        attempt: &RequestAttempt,
    ) -> (&[SettingsChange], &[SettingsChange]) {
        let changes = &self.connection(attempt.connection).settings;
        changes.split_at(changes.partition_point(|change| change.request.0 < attempt.request.0))
    }

    /// Returns the settings under which a server has handled an attempt.
    pub(crate) fn settings_of(&self, attempt: &RequestAttempt) -> &ConnectionSettings {
        let (earlier, _) = self.changes_around(attempt);
        earlier
            .last()
            .map_or(&NEW_CONNECTION, |change| &change.settings)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings_after(requests: &[&str]) -> ConnectionSettings {
        let mut settings = ConnectionSettings::default();
        for request in requests {
            let args: Vec<Arg> = request.split(' ').map(Arg::new).collect();
            let kind = match *request {
                "READONLY" => CommandKind::ReadOnly,
                "RESET" => CommandKind::Reset,
                _ => CommandKind::Unknown,
            };
            settings = settings.after(kind, &args).unwrap_or(settings);
        }
        settings
    }

    #[test]
    fn each_request_changes_only_its_own_setting() {
        let requests = [
            "HELLO 3 AUTH app secret",
            "select 2",
            "READONLY",
            "CLIENT CAPA redirect",
            "HELLO",
            "SET select 5",
        ];
        let expected = ConnectionSettings {
            database: 2,
            user: Some(Arg::new("app")),
            protocol: RespVersion::Resp3,
            is_readonly: true,
            accepts_redirects: true,
        };
        assert_eq!(settings_after(&requests), expected);

        assert!(!settings_after(&["READONLY", "READWRITE"]).is_readonly);
        assert_eq!(
            settings_after(&["AUTH secret"]).user,
            Some(Arg::new("default"))
        );
        assert_eq!(settings_after(&["SELECT 2", "RESET"]), NEW_CONNECTION);
        assert!(settings_after(&["CLIENT CAPA redirect", "RESET"]).accepts_redirects);
    }
}
