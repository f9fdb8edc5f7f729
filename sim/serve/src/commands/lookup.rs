//! Which command a request is, and what is wrong with it before any gate (`lookupCommand`,
//! `commandCheckExistence`, `commandCheckArity` and `authRequired`, server.c).

use rebound_sim::valkey::{Base, Behaviour, CommandKind, ErrorKind};

use super::table::{Handler, Spec, TABLE};
use super::{Call, Halt};
use crate::resp::Word;

/// The kind of server.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    Node,
    Sentinel,
}

impl Side {
    /// The commands that it knows, in some version.
    fn commands(self) -> impl Iterator<Item = &'static Spec> {
        TABLE.iter().filter(move |spec| match spec.handler {
            Handler::Node(_) => self == Side::Node,
            Handler::Sentinel(_) => self == Side::Sentinel,
            Handler::Both(_) => true,
        })
    }

    /// The subcommands of a command, with their own names.
    fn subcommands(self, name: &Word) -> impl Iterator<Item = (&'static str, &'static Spec)> {
        self.commands().filter_map(|spec| {
            let (container, own) = spec.name.split_once('|')?;
            name.is(container).then_some((own, spec))
        })
    }
}

/// The command that these words begin with.
pub(crate) fn lookup(words: &[Word], side: Side) -> Option<&'static Spec> {
    let name = words.first().filter(|name| !name.contains(&b'|'))?;
    let plain = side.commands().find(|spec| name.is(spec.name));
    match words.get(1) {
        // Only COMMAND is both a command and a container.
        Some(second) if plain.is_none_or(|spec| spec.kind == CommandKind::Command) => {
            let found = side.subcommands(name).find(|(own, _)| second.is(own));
            found.map(|(_, spec)| spec)
        }
        Some(_) | None => plain,
    }
}

impl Spec {
    pub(super) fn takes(&self, words: &[Word]) -> bool {
        let count = words.len() as i64;
        count == self.arity || (self.arity < 0 && count >= -self.arity)
    }

    fn exists_in(&self, behaviour: &Behaviour) -> bool {
        match self.name {
            "client|capa" => behaviour.capa,
            "client|setinfo" | "command|docs" | "cluster|shards" | "eval_ro" | "evalsha_ro" => {
                behaviour.base >= Base::V7_2_7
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

impl Call<'_> {
    /// The commands that this server knows.
    pub(super) fn commands(&self) -> impl Iterator<Item = &'static Spec> + use<> {
        let server = self.server;
        (server.side().commands()).filter(move |spec| spec.exists_in(server.behaviour))
    }

    /// The command that was looked up, if it may go on to the gates.
    pub(crate) fn admit(&self, spec: Option<&'static Spec>) -> Result<&'static Spec, Halt> {
        use CommandKind::{Auth, Hello, Quit, Reset};
        let checked = match spec.filter(|spec| spec.exists_in(self.server.behaviour)) {
            Some(spec) if spec.takes(self.words) => Ok(spec),
            Some(spec) => Err(Halt::Refused(ErrorKind::Arity, wrong_arity(spec.name))),
            None => Err(self.unknown()),
        };
        let exempt = spec.is_some_and(|spec| matches!(spec.kind, Auth | Hello | Quit | Reset));
        // 9.0 asks for the password first (PR 1475).
        let asks = checked.is_ok() || self.server.behaviour.base >= Base::V9_0;
        if self.auth_required() && asks && !exempt {
            let error = ErrorKind::NoAuth;
            return Err(Halt::Refused(error, error.text()[1..].to_owned()));
        }
        checked
    }

    fn unknown(&self) -> Halt {
        let (name, arguments) = (&self.words[0], &self.words[1..]);
        let is_6_2 = self.server.behaviour.base < Base::V7_2_7;
        let mut what = name.to_string().to_ascii_uppercase();
        let text = if self.server.side().subcommands(name).next().is_some() {
            let Some(second) = arguments.first() else {
                return Halt::Refused(ErrorKind::Arity, wrong_arity(&name.keyword()));
            };
            let problem = if is_6_2 {
                "Unknown subcommand or wrong number of arguments for"
            } else {
                "unknown subcommand"
            };
            let text = format!("ERR {problem} '{}'. Try {what} HELP.", second.quoted());
            what = format!("{what} {second}").to_ascii_uppercase();
            text
        } else {
            let (quote, gap) = if is_6_2 { ('`', ", ") } else { ('\'', " ") };
            let mut listed = String::new();
            for argument in arguments {
                let Some(room @ 1..) = 128_usize.checked_sub(listed.len()) else {
                    break;
                };
                listed += &format!("{quote}{:.room$}{quote}{gap}", argument.quoted());
            }
            let name = name.quoted();
            format!("ERR unknown command {quote}{name}{quote}, with args beginning with: {listed}")
        };
        Halt::Unknown { what, text }
    }
}
