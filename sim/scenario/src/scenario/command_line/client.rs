//! `CLIENT …`, as an operator types it.

use super::{milliseconds, usage};
use rebound_server::text::no_such;
use rebound_server::valkey::{ClientType, Command, PauseKind};

/// Reads what follows `CLIENT`.
///
/// # Errors
/// A sentence that says what is wrong.
pub(super) fn command(arguments: &[&str]) -> Result<Command, String> {
    let Some((subcommand, arguments)) = arguments.split_first() else {
        return Err(usage("CLIENT", "a subcommand", "CLIENT PAUSE 500 WRITE"));
    };
    match (subcommand.to_ascii_uppercase().as_str(), arguments) {
        ("PAUSE", [ms]) => Ok(Command::ClientPause(PauseKind::All, milliseconds(ms)?)),
        ("PAUSE", [ms, kind]) => {
            let kind = match kind.to_ascii_uppercase().as_str() {
                "WRITE" => PauseKind::Write,
                "ALL" => PauseKind::All,
                _ => {
                    let kinds = ["WRITE", "ALL"];
                    return Err(no_such("kind of CLIENT PAUSE", "kinds", kind, &kinds));
                }
            };
            Ok(Command::ClientPause(kind, milliseconds(ms)?))
        }
        ("PAUSE", _) => Err(usage(
            "CLIENT PAUSE",
            "milliseconds, then WRITE or ALL",
            "CLIENT PAUSE 500 WRITE",
        )),
        ("UNPAUSE", []) => Ok(Command::ClientUnpause),
        ("UNPAUSE", _) => Err("CLIENT UNPAUSE takes no arguments".to_owned()),
        ("KILL", _) => client_kill(arguments),
        ("CAPA", [capability]) if capability.eq_ignore_ascii_case("redirect") => {
            Ok(Command::ClientCapa)
        }
        ("CAPA", _) => Err(usage("CLIENT CAPA", "redirect", "CLIENT CAPA redirect")),
        (_, _) => {
            let known = ["PAUSE", "UNPAUSE", "KILL", "CAPA"];
            Err(no_such(
                "subcommand of CLIENT",
                "subcommands",
                subcommand,
                &known,
            ))
        }
    }
}

/// `CLIENT KILL`, as far as the model has it: all connections of a type.
fn client_kill(arguments: &[&str]) -> Result<Command, String> {
    let example = "CLIENT KILL TYPE normal";
    let (filter, kind, rest) = match arguments {
        [filter, kind, rest @ ..] => (filter, kind, rest),
        [] | [_] => return Err(usage("CLIENT KILL", "TYPE and a type", example)),
    };
    if !filter.eq_ignore_ascii_case("TYPE") {
        return Err(no_such(
            "filter of CLIENT KILL",
            "filters",
            filter,
            &["TYPE"],
        ));
    }
    let kind = match kind.to_ascii_lowercase().as_str() {
        "normal" => ClientType::Normal,
        "pubsub" => ClientType::PubSub,
        "replica" | "slave" => ClientType::Replica,
        _ => {
            let known = ["normal", "pubsub", "replica"];
            return Err(no_such("type of client", "types", kind, &known));
        }
    };
    match rest {
        [] => Ok(Command::ClientKill(kind)),
        [word, yes] if word.eq_ignore_ascii_case("SKIPME") && yes.eq_ignore_ascii_case("yes") => {
            Ok(Command::ClientKill(kind))
        }
        [word, ..] if word.eq_ignore_ascii_case("SKIPME") => Err(
            "CLIENT KILL with SKIPME other than yes: expected \"SKIPME yes\" or nothing, since the operator's own connection always exists"
                .to_owned(),
        ),
        [..] => Err(usage(
            "CLIENT KILL",
            "TYPE, a type, and perhaps SKIPME yes",
            example,
        )),
    }
}
