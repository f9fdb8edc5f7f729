//! The sentences for the state on the wire: wrong slot maps, and lost settings.

use rebound_client::ClientId;
use rebound_engine::Time;
use rebound_scenario::scenario::programs::wire_state::{ConnectionSetting, LostSetting};
use rebound_server::valkey::{CommandKind, NodeId};

use super::Wording;
use super::phrases::{short_span, times};

fn moment(time: Time) -> String {
    short_span(time.0)
}

impl Wording<'_> {
    /// Names a client by its group, unless it is one of several processes or connection names of a
    /// program. Each of those does other work, so what holds for one says nothing about the rest.
    pub(crate) fn subject(self, client: ClientId) -> String {
        if self.0.has_named_peers(client) {
            self.0.client_name(client)
        } else {
            self.0.groups[self.0.group_of(client.0).0].name.clone()
        }
    }

    /// Returns a clause about a server's reply that listed no owner for a slot, or a former one.
    pub(super) fn wrong_slot_map(self, command: CommandKind, owner: Option<NodeId>) -> String {
        let mistake = match owner {
            Some(node) => format!("still listed {} as the owner", self.node(node)),
            None => "listed no owner for the slot".to_owned(),
        };
        format!("the server's reply to {} {mistake}", command.name())
    }

    /// Says which setting a client did not repeat after a reconnect.
    pub fn lost_setting(self, lost: &LostSetting) -> String {
        let request = format!("{} of {}", lost.request, self.subject(lost.client));
        let since = moment(lost.since);

        let omitted = match &lost.setting {
            ConnectionSetting::Database { before, after } => {
                return format!(
                    "{request} ran in database {before} before a reconnect, and {} in database \
                     {after} from {since} on: the new connection had sent no SELECT {before}.",
                    times(lost.executed)
                );
            }
            ConnectionSetting::Readonly { .. } => {
                return format!(
                    "At {since}, a replica redirected {request} on a connection without READONLY."
                );
            }
            ConnectionSetting::User(user) => format!("logged in as \"{user}\""),
            ConnectionSetting::Resp3 => "sent HELLO 3".to_owned(),
            ConnectionSetting::RedirectCapability => "sent CLIENT CAPA redirect".to_owned(),
        };

        let error = lost.error_code.as_ref();
        let result = error.map_or(String::new(), |code| format!(" It got {code} there."));
        format!(
            "From {since} on, {request} used a new connection that had not {omitted}, as the old \
             one had.{result}"
        )
    }
}
