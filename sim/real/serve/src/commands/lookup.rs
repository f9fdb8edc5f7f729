//! Looks up a real client's command and checks its arity and authentication (`lookupCommand`,
//! `commandCheckExistence`, `commandCheckArity` and `authRequired`, server.c).

use rebound_sim::valkey::{Base, Behaviour, CommandKind, ErrorKind};

use super::table::{CommandHandler, CommandTableEntry, TABLE};
use super::{CommandCall, CommandError};
use crate::resp::Arg;

/// The kind of server.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum ServerKind {
    Node,
    Sentinel,
}

impl ServerKind {
    /// Returns the commands that this kind of server has in any version.
    fn commands(self) -> impl Iterator<Item = &'static CommandTableEntry> {
        TABLE.iter().filter(move |spec| match spec.handler {
            CommandHandler::Node(_) => self == ServerKind::Node,
            CommandHandler::Sentinel(_) => self == ServerKind::Sentinel,
            CommandHandler::Both(_) => true,
        })
    }

    /// Returns the subcommands of a container command, with their short names.
    fn subcommands(
        self,
        name: &Arg,
    ) -> impl Iterator<Item = (&'static str, &'static CommandTableEntry)> {
        self.commands().filter_map(|spec| {
            let (container, own) = spec.name.split_once('|')?;
            name.is_keyword(container).then_some((own, spec))
        })
    }
}

/// Returns the table entry for a request.
pub(crate) fn lookup(args: &[Arg], server_kind: ServerKind) -> Option<&'static CommandTableEntry> {
    let name = args.first().filter(|name| !name.contains(&b'|'))?;
    let plain = server_kind
        .commands()
        .find(|spec| name.is_keyword(spec.name));
    match args.get(1) {
        // Only COMMAND is both a command and a container.
        Some(second) if plain.is_none_or(|spec| spec.kind == CommandKind::Command) => {
            let found = server_kind
                .subcommands(name)
                .find(|(own, _)| second.is_keyword(own));
            found.map(|(_, spec)| spec)
        }
        Some(_) | None => plain,
    }
}

impl CommandTableEntry {
    pub(super) fn accepts_arity(&self, args: &[Arg]) -> bool {
        let count = args.len() as i64;
        count == self.arity || (self.arity < 0 && count >= -self.arity)
    }

    fn exists_in(&self, version: &Behaviour) -> bool {
        match self.name {
            "client|capa" => version.capa,
            "client|setinfo" => version.base >= Base::V7_2_7,
            "command|docs" | "cluster|shards" | "eval_ro" | "evalsha_ro" => {
                version.base >= Base::V7_0
            }
            _ => true,
        }
    }
}

pub(super) fn wrong_arity(name: &str) -> String {
    let start = match name {
        // `execCommandAbort`
        "exec" => "EXECABORT Transaction discarded because of:",
        _ => "ERR",
    };
    format!("{start} wrong number of arguments for '{name}' command")
}

impl CommandCall<'_> {
    /// Returns the commands that this server's version has.
    pub(super) fn commands(&self) -> impl Iterator<Item = &'static CommandTableEntry> + use<> {
        let server = self.server;
        (server.server_kind().commands()).filter(move |spec| spec.exists_in(server.version))
    }

    /// Checks a command's existence, arity and authentication.
    pub(crate) fn admit(
        &self,
        spec: Option<&'static CommandTableEntry>,
    ) -> Result<&'static CommandTableEntry, CommandError> {
        use CommandKind::{Auth, Hello, Quit, Reset};
        let checked = match spec.filter(|spec| spec.exists_in(self.server.version)) {
            Some(spec) if spec.accepts_arity(self.args) => Ok(spec),
            Some(spec) => Err(CommandError::Refused(
                ErrorKind::Arity,
                wrong_arity(spec.name),
            )),
            None => Err(self.unknown()),
        };
        let exempt = spec.is_some_and(|spec| matches!(spec.kind, Auth | Hello | Quit | Reset));
        // 9.0 checks authentication first (PR 1475).
        let asks = checked.is_ok() || self.server.version.base >= Base::V9_0;
        if self.auth_required() && asks && !exempt {
            let error = ErrorKind::NoAuth;
            return Err(CommandError::Refused(error, error.text()[1..].to_owned()));
        }
        checked
    }

    /// Returns the error for an unknown command or subcommand, as the server's version words it.
    fn unknown(&self) -> CommandError {
        let name = &self.args[0];
        let arguments = &self.args[1..];
        let is_6_2 = self.server.version.base < Base::V7_0;
        let what = name.to_string().to_ascii_uppercase();

        let has_subcommands = self.server.server_kind().subcommands(name).next().is_some();
        if has_subcommands {
            let Some(subcommand) = arguments.first() else {
                return CommandError::Refused(ErrorKind::Arity, wrong_arity(&name.to_keyword()));
            };
            let problem = if is_6_2 {
                "Unknown subcommand or wrong number of arguments for"
            } else {
                "unknown subcommand"
            };
            let text = format!(
                "ERR {problem} '{}'. Try {what} HELP.",
                subcommand.for_error_message()
            );
            let what = format!("{what} {subcommand}").to_ascii_uppercase();
            return CommandError::Unknown { what, text };
        }

        // The error quotes about 128 bytes of the arguments.
        let (quote, gap) = if is_6_2 { ('`', ", ") } else { ('\'', " ") };
        let mut listed = String::new();
        for argument in arguments {
            let Some(room @ 1..) = 128_usize.checked_sub(listed.len()) else {
                break;
            };
            listed += &format!("{quote}{:.room$}{quote}{gap}", argument.for_error_message());
        }

        let name = name.for_error_message();
        let text =
            format!("ERR unknown command {quote}{name}{quote}, with args beginning with: {listed}");
        CommandError::Unknown { what, text }
    }
}
