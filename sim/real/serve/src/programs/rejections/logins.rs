//! The warnings about logins that a node or a Sentinel has rejected or missed.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::scenario::{AclLogin, quote_config_word, quoted, shell_word};
use rebound_sim::sentinel::InstanceId;
use rebound_sim::valkey::{ExternalRequestId, NodeId};

use super::{ProgramRejections, ProgramTraffic};
use crate::commands::ServerKind;
use crate::observer::ObservedConnection;
use crate::resp::Arg;

/// A client that tries many users gets a warning only for this many.
const MAX_WARNINGS: usize = 4;

/// The error with which a server refuses a client's credentials.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum LoginError {
    WrongPassword,
    /// The client has a password, and the server has none.
    UnexpectedPassword,
    MissingPassword,
    MissingPermission,
}

impl LoginError {
    fn of_reply(reply: &str) -> Option<LoginError> {
        let starts = [
            ("-WRONGPASS", Self::WrongPassword),
            ("-ERR AUTH <password> called", Self::UnexpectedPassword),
            ("-NOAUTH", Self::MissingPassword),
            ("-NOPERM", Self::MissingPermission),
        ];
        let (_, error) = starts.iter().find(|(start, _)| reply.starts_with(start))?;
        Some(*error)
    }
}

/// A request that has got a [`LoginError`].
struct RejectedRequest<'a> {
    request: ExternalRequestId,
    connection: &'a ObservedConnection,
    error: LoginError,
    /// `None` for `default`.
    user: Option<&'a Arg>,
}

/// Returns the first error of each connection, by its number. Later ones follow from it.
fn rejected_requests<'a>(traffic: &'a ProgramTraffic<'_>) -> BTreeMap<u32, RejectedRequest<'a>> {
    let facts = traffic.facts;
    let mut rejected = BTreeMap::new();
    let mut users = BTreeMap::new();

    for request in (0..facts.texts.next_id().0).map(ExternalRequestId) {
        let number = facts.texts.connection_of(request);
        if let Some(user) = facts.login_users.get(&request) {
            users.insert(number, user);
        }

        let Some(error) = facts.texts.reply(request).and_then(LoginError::of_reply) else {
            continue;
        };
        let Some(connection) = traffic.own_connection(number) else {
            continue;
        };

        // Libraries try `HELLO` before they log in, so a later error tells more than `NOAUTH`.
        let is_first = rejected
            .get(&number)
            .is_none_or(|earlier: &RejectedRequest| {
                earlier.error == LoginError::MissingPassword && error != earlier.error
            });
        if is_first {
            let user = users.get(&number).copied();
            let first = RejectedRequest {
                request,
                connection,
                error,
                user: user.filter(|user| &user[..] != b"default"),
            };
            rejected.insert(number, first);
        }
    }
    rejected
}

pub(super) fn add(traffic: &ProgramTraffic<'_>, found: &mut ProgramRejections) {
    let mut rejected: Vec<_> = rejected_requests(traffic).into_values().collect();
    rejected.sort_by_key(|rejected| rejected.error);

    let mut examined = BTreeSet::new();
    for rejected in rejected {
        let connection = rejected.connection;
        let is_sentinel = connection.server_kind == ServerKind::Sentinel;
        if examined.len() == MAX_WARNINGS
            || !examined.insert((is_sentinel, rejected.error, rejected.user))
        {
            continue;
        }

        // Libraries provoke the other errors on purpose, and carry on.
        let is_obstacle = !traffic.is_served_after(connection, connection.opened_at);
        let is_worth_warning = match rejected.error {
            LoginError::WrongPassword => true,
            LoginError::UnexpectedPassword => is_obstacle,
            LoginError::MissingPassword | LoginError::MissingPermission => {
                is_obstacle && !has_carried_on(traffic, rejected.request)
            }
        };
        if !is_worth_warning {
            continue;
        }

        let warning = describe(traffic, &rejected);
        if is_obstacle {
            found.login_obstacle.get_or_insert_with(|| warning.clone());
        }
        found.warnings.insert(warning);
    }
}

/// Returns whether the last reply on the connection of a request is no such error.
fn has_carried_on(traffic: &ProgramTraffic<'_>, request: ExternalRequestId) -> bool {
    let texts = &traffic.facts.texts;
    let connection = texts.connection_of(request);
    let last_reply = (request.0..texts.next_id().0)
        .rev()
        .map(ExternalRequestId)
        .filter(|later| texts.connection_of(*later) == connection)
        .find_map(|later| texts.reply(later));
    last_reply.is_some_and(|reply| LoginError::of_reply(reply).is_none())
}

fn describe(traffic: &ProgramTraffic<'_>, rejected: &RejectedRequest<'_>) -> String {
    let plan = &traffic.config.plan;
    let connection = rejected.connection;
    let server = traffic.server_name(connection);

    let (process, target) = match plan.sentinel_listening(connection.address) {
        Some(sentinel) => (InstanceId::Sentinel(sentinel), "sentinel:"),
        None => (InstanceId::Node(connection.node.unwrap_or(NodeId(0))), ""),
    };
    let password_setting = match process {
        InstanceId::Sentinel(_) => "--set sentinel:requirepass=PASSWORD",
        InstanceId::Node(_) if rejected.error == LoginError::WrongPassword => {
            "--set requirepass=PASSWORD in `test`, or log in with REBOUND_PASSWORD"
        }
        InstanceId::Node(_) => "--set requirepass=PASSWORD",
    };

    let name = rejected.user.map_or("default".to_owned(), Arg::to_string);
    let user = quoted(&name);
    let rules = format!(
        "{target}user={} on >PASSWORD ~* &* +@all",
        quote_config_word(&name)
    );
    let user_setting = format!("--set {}", shell_word(&rules));

    match (rejected.error, rejected.user) {
        (LoginError::WrongPassword, None) => format!(
            "{server} rejected its password for the user {user}; choose that password with \
             {password_setting}"
        ),
        (LoginError::WrongPassword, Some(name)) => {
            if plan.acl_login(process, name, b"") == AclLogin::UnknownUser {
                format!(
                    "{server} rejected its login, because it has no user {user}; add that user \
                     with {user_setting}"
                )
            } else {
                format!(
                    "{server} rejected its password for the user {user}, or that user is off; \
                     define the user with {user_setting}"
                )
            }
        }
        (LoginError::UnexpectedPassword, _) => format!(
            "{server} rejected its AUTH, because it requires no password; give it one with \
             {password_setting}"
        ),
        (LoginError::MissingPassword, _) => format!(
            "{server} answered NOAUTH, because the program did not log in there; give the client \
             the password of {password_setting}, so that it authenticates on every new connection"
        ),
        (LoginError::MissingPermission, _) => {
            let request = traffic.facts.texts.request(rejected.request);
            format!(
                "{server} did not permit {} to the user {user}; set that user's rules with \
                 {user_setting}",
                quoted(request.unwrap_or_default())
            )
        }
    }
}
