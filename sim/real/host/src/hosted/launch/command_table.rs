//! A server's commands, as its own `COMMAND` and `COMMAND DOCS` describe them.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::real::catalog::{DocumentedArgument, DocumentedCommand};
use rebound_sim::scenario::wire_evidence::{CatalogedRequest, CommandCatalog};

use super::key_specs::ServerKeySpec;
use super::probe::{ProbedProgram, ServerProbeError};
use crate::reply::{Resp, field, field_items};

/// A command or a subcommand.
#[derive(Clone, Debug, Default)]
pub(crate) struct ServerCommand {
    /// Its flags, ACL categories and tips, such as `write` and `@dangerous`.
    flags: BTreeSet<String>,
    has_subcommands: bool,
    /// True if only servers are meant to send it.
    is_internal: bool,
    key_specs: Vec<ServerKeySpec>,
    /// The group in the documentation, such as `sorted-set`. Redis 6.2 has no documentation.
    pub(crate) group: Option<String>,
    pub(crate) arguments: Vec<DocumentedArgument>,
}

impl ServerCommand {
    pub(crate) fn has_flag(&self, flag: &str) -> bool {
        self.flags.contains(flag)
    }

    /// Returns whether the command has this option, or `true` if it is undocumented.
    pub(crate) fn has_token(&self, token: &str) -> bool {
        fn search(arguments: &[DocumentedArgument], token: &str) -> bool {
            (arguments.iter()).any(|argument| {
                argument.token.as_deref() == Some(token) || search(&argument.children, token)
            })
        }
        self.group.is_none() || search(&self.arguments, token)
    }
}

/// The commands by name. A name is in upper case, with a subcommand after a space.
#[derive(Debug, Default)]
pub(crate) struct ServerCommandTable(pub(crate) BTreeMap<String, ServerCommand>);

fn name_of(name: &Resp) -> Option<String> {
    Some(name.text()?.to_ascii_uppercase().replace('|', " "))
}

fn to_strings(list: Option<&[Resp]>) -> impl Iterator<Item = String> {
    list.into_iter().flatten().filter_map(Resp::text)
}

fn parse_arguments(docs: &[Resp]) -> Vec<DocumentedArgument> {
    let listed = field_items(docs, "arguments").unwrap_or_default();
    let parse = |fields: &[Resp]| DocumentedArgument {
        name: field(fields, "name").unwrap_or_default(),
        kind: field(fields, "type").unwrap_or_default(),
        token: field(fields, "token"),
        is_optional: to_strings(field_items(fields, "flags")).any(|flag| flag == "optional"),
        children: parse_arguments(fields),
    };
    listed.iter().filter_map(Resp::items).map(parse).collect()
}

impl ServerCommandTable {
    /// Starts `program` with these command-line `options`, and asks it.
    pub(super) fn query_server(
        program: ProbedProgram<'_>,
        options: &[&str],
    ) -> Result<ServerCommandTable, ServerProbeError> {
        let mut server = program.start(options)?;
        let commands = server.ask(&["COMMAND"])?;
        let failed = || ServerProbeError::Protocol("COMMAND failed".to_owned());
        let mut table = ServerCommandTable::default();
        table.add_commands(commands.items().ok_or_else(failed)?);
        table.add_docs(
            server
                .ask(&["COMMAND", "DOCS"])?
                .items()
                .unwrap_or_default(),
        );
        Ok(table)
    }

    /// Returns the documented commands that a client can call.
    pub(super) fn documented(&self) -> BTreeMap<String, DocumentedCommand> {
        let callable = self
            .0
            .iter()
            .filter(|(_, command)| !command.has_subcommands && !command.is_internal);
        callable
            .filter_map(|(name, command)| {
                let documented = DocumentedCommand {
                    group: command.group.clone()?,
                    flags: command.flags.clone(),
                    arguments: command.arguments.clone(),
                };
                Some((name.clone(), documented))
            })
            .collect()
    }

    fn add_commands(&mut self, entries: &[Resp]) {
        for entry in entries.iter().filter_map(Resp::items) {
            let list = |index: usize| entry.get(index).and_then(Resp::items);
            let subcommands = list(9).unwrap_or_default();
            let command = ServerCommand {
                flags: to_strings(list(2))
                    .chain(to_strings(list(6)))
                    .chain(to_strings(list(7)))
                    .collect(),
                has_subcommands: !subcommands.is_empty(),
                key_specs: ServerKeySpec::all_of(entry),
                ..ServerCommand::default()
            };
            if let Some(name) = entry.first().and_then(name_of) {
                self.0.insert(name, command);
            }
            self.add_commands(subcommands);
        }
    }

    fn add_docs(&mut self, pairs: &[Resp]) {
        for pair in pairs.chunks_exact(2) {
            let docs = pair[1].items().unwrap_or_default();
            if let Some(command) = name_of(&pair[0]).and_then(|name| self.0.get_mut(&name)) {
                command.group = field(docs, "group");
                command.arguments = parse_arguments(docs);
                command.is_internal =
                    to_strings(field_items(docs, "doc_flags")).any(|flag| flag == "syscmd");
            }
            self.add_docs(field_items(docs, "subcommands").unwrap_or_default());
        }
    }

    /// Returns the command that these words call, with its name.
    pub(crate) fn find(&self, words: &[impl AsRef<[u8]>]) -> Option<(&String, &ServerCommand)> {
        let word = |index: usize| std::str::from_utf8(words.get(index)?.as_ref()).ok();
        let found = self.0.get_key_value(word(0)?)?;
        if found.1.has_subcommands {
            return self.0.get_key_value(&format!("{} {}", found.0, word(1)?));
        }
        Some(found)
    }
}

impl CommandCatalog for ServerCommandTable {
    fn describe(&self, words: &[&[u8]]) -> Option<CatalogedRequest> {
        // The second word may be a key of any length, but no subcommand's name is long.
        let to_name = |word: &&[u8]| word[..word.len().min(64)].to_ascii_uppercase();
        let names: Vec<_> = words.iter().take(2).map(to_name).collect();
        // Libraries probe for subcommands that the server may lack.
        let container = self.0.get(str::from_utf8(names.first()?).ok()?)?;
        let command = self.find(&names).map_or(container, |(_, command)| command);

        let specs = command.key_specs.iter();
        let is_located = specs.len() > 0 || !command.has_flag("movablekeys");
        Some(CatalogedRequest {
            is_write: command.has_flag("write"),
            is_read: command.has_flag("readonly"),
            keys: is_located.then(|| {
                specs
                    .filter_map(|spec| spec.positions(words))
                    .flatten()
                    .collect()
            }),
        })
    }
}
