//! Parsed templates, and the choice of those that a run's servers can execute.

use std::collections::BTreeSet;
use std::sync::Arc;

use rebound_sim::real::catalog::DocumentedArgument;
use rebound_sim::scenario::{CommandFamily, Plan};
use rebound_sim::valkey::WriteEffect;

use super::templates::{self, FLUSH_FUNCTIONS, FLUSH_KEYS, SERVE_BLOCKED};
use crate::hosted::launch::command_table::{ServerCommand, ServerCommandTable};
use crate::hosted::launch::padding::padding_bytes;

/// The alternatives for one position of a command. Each is a list of words.
pub(super) type Alternatives = Vec<Vec<String>>;

/// The connection that a row needs.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum RowKind {
    Write,
    /// A row that also runs on a replica, and during a failover's pause.
    Read,
    /// A row that ends in a command that blocks on a key, or in a `WAIT` that cannot succeed.
    Block,
    /// A row that ends in `WAIT` or `WAITAOF`.
    Wait,
}

/// A template.
#[derive(Clone, Debug)]
pub(super) struct TemplateRow {
    pub(super) family: CommandFamily,
    pub(super) kind: RowKind,
    pub(super) commands: Vec<Vec<Alternatives>>,
}

fn parse_command(text: &str) -> Vec<Alternatives> {
    let words = |alternative: &str| -> Vec<String> {
        let words = alternative.split(',').filter(|word| !word.is_empty());
        words.map(str::to_owned).collect()
    };
    let mut positions = Vec::new();
    for (index, part) in text.split('`').enumerate() {
        if index % 2 == 1 {
            positions.push(vec![vec![part.to_owned()]]);
        } else {
            let unquoted = part.split_whitespace();
            positions.extend(unquoted.map(|position| position.split('|').map(words).collect()));
        }
    }
    positions
}

/// Returns the commands of `table` that a parsed command may call, or `None` for one that it lacks.
fn called_commands<'a>(
    command: &[Alternatives],
    table: &'a ServerCommandTable,
) -> Vec<Option<(&'a String, &'a ServerCommand)>> {
    let second = command.get(1).and_then(|position| position[0].first());
    let names = command[0].iter().flatten().filter(|name| *name != "$each");
    names
        .map(|name| table.find(&[name, second.unwrap_or(name)]))
        .collect()
}

impl TemplateRow {
    /// Parses a row without the options that one of the servers lacks. Returns `None` if one lacks a
    /// command, or an option that has no alternative.
    fn parse(
        family: CommandFamily,
        text: &str,
        tables: &[Arc<ServerCommandTable>],
    ) -> Option<TemplateRow> {
        let mut commands: Vec<_> = text.split(" ; ").map(parse_command).collect();
        let mut only_reads = true;
        for command in &mut commands {
            let callees = tables
                .iter()
                .flat_map(|table| called_commands(command, table));
            let callees: Vec<_> = callees.collect::<Option<_>>()?;
            only_reads &= callees
                .iter()
                .all(|(_, callee)| callee.has_flag("readonly"));

            // An upper-case word is an option, which every called command must know.
            let is_known = |word: &String| {
                !word.bytes().all(|byte| byte.is_ascii_uppercase())
                    || (callees.iter())
                        .all(|(name, callee)| name.ends_with(word) || callee.has_token(word))
            };
            for position in &mut command[1..] {
                position.retain(|alternative| alternative.iter().all(is_known));
            }
            if command.iter().any(Vec::is_empty) {
                return None;
            }
        }

        let kind = if text.contains("$timeout") || text.contains("$block") {
            RowKind::Block
        } else if family == CommandFamily::Wait {
            RowKind::Wait
        } else if only_reads {
            RowKind::Read
        } else {
            RowKind::Write
        };
        Some(TemplateRow {
            family,
            kind,
            commands,
        })
    }

    /// Returns whether the row may run inside a transaction or a script.
    fn is_plain_write(&self) -> bool {
        self.kind == RowKind::Write
            && self.family <= CommandFamily::Expiry
            && !self.flushes_all_keys()
    }

    pub(super) fn flushes_all_keys(&self) -> bool {
        self.commands[0][0] == [["FLUSHALL"]]
    }
}

/// Returns the alternatives for a documented argument, or `None` if its meaning is unknown. Every
/// list gets one element, so every count of keys or fields is 1.
fn derive_argument(argument: &DocumentedArgument, key: &str) -> Option<Alternatives> {
    const MAX_ALTERNATIVES: usize = 16;
    let word = |word: &str| vec![vec![word.to_owned()]];
    let name = argument.name.as_str();

    let mut alternatives = match &*argument.kind {
        "pure-token" => vec![Vec::new()],
        "key" => word(key),
        "integer" if name.starts_with("num") => word("1"),
        "integer" if name == "milliseconds" => word("$millis"),
        "integer" => word("$count"),
        "double" => word("$score"),
        "string" => word("$member"),
        "unix-time" if name.contains("milli") => word("$at_millis"),
        "unix-time" => word("$at_seconds"),
        "oneof" => {
            let children = argument.children.iter();
            children
                .filter_map(|child| derive_argument(child, key))
                .flatten()
                .collect()
        }
        // The arguments of a block follow each other, in every combination.
        "block" => {
            let mut products = vec![Vec::new()];
            for child in &argument.children {
                let endings = derive_argument(child, key)?;
                let longer = (products.iter())
                    .flat_map(|start| endings.iter().map(move |end| [&start[..], end].concat()));
                products = longer.take(MAX_ALTERNATIVES).collect();
            }
            products
        }
        _ => Vec::new(),
    };

    for alternative in &mut alternatives {
        alternative.splice(0..0, argument.token.clone());
    }
    if argument.is_optional {
        alternatives.push(Vec::new());
    }
    (!alternatives.is_empty()).then_some(alternatives)
}

/// Derives a row from a command's documentation, if the command affects only the keys that it names.
fn derive_row(name: &str, command: &ServerCommand) -> Option<TemplateRow> {
    let key = match command.group.as_deref()? {
        "string" if name.contains("INCR") || name.contains("DECR") => "$counter",
        "string" => "$string2",
        "bitmap" => "$bits",
        "hyperloglog" => "$hll",
        "hash" => "$hash",
        "list" => "$list",
        "set" => "$set",
        "sorted-set" => "$zset",
        "geo" => "$geo",
        "stream" => "$stream",
        "generic" => "$copy",
        _ => return None,
    };

    let mut positions: Vec<_> = name
        .split(' ')
        .map(|word| vec![vec![word.to_owned()]])
        .collect();
    for argument in &command.arguments {
        positions.push(derive_argument(argument, key)?);
    }

    let names_key = positions.iter().flatten().flatten().any(|word| word == key);
    let is_unsafe = ["admin", "blocking", "@dangerous"]
        .iter()
        .any(|flag| command.has_flag(flag));
    (names_key && !is_unsafe).then(|| TemplateRow {
        family: CommandFamily::Other,
        kind: RowKind::Write,
        commands: vec![positions],
    })
}

/// The rows of one `exercise` step.
#[derive(Debug)]
pub(super) struct ExerciseRows {
    /// The commands of the default binary.
    pub(super) table: Arc<ServerCommandTable>,
    /// The rows of the step's families.
    pub(super) rows: Vec<TemplateRow>,
    /// The rows that `$each` draws from.
    pub(super) plain_writes: Vec<TemplateRow>,
    pub(super) serve_blocked: Option<TemplateRow>,
}

impl ExerciseRows {
    /// Selects the rows of `families` that all of the servers with these `tables` can execute.
    pub(super) fn new(
        plan: &Plan,
        families: &[CommandFamily],
        tables: &[Arc<ServerCommandTable>],
    ) -> ExerciseRows {
        let mut texts: Vec<(CommandFamily, &str)> = (CommandFamily::ALL.iter())
            .flat_map(|family| {
                templates::family_rows(*family)
                    .iter()
                    .map(|row| (*family, *row))
            })
            .collect();
        // `FLUSHALL` would also remove the keys of clients and of the scenario's own commands.
        let has_other_data = !plan.groups.is_empty()
            || plan.visit.is_some()
            || !plan.real.commands.is_empty()
            || (plan.operators_commands())
                .any(|command| command.kind().writes() != WriteEffect::Nothing);
        if !has_other_data {
            texts.push((CommandFamily::Keyspace, FLUSH_KEYS));
        }
        // The padding of slow snapshots is a function library, and `send` may load others.
        if plan.real.commands.is_empty() && padding_bytes(plan).is_none() {
            texts.extend(FLUSH_FUNCTIONS.map(|row| (CommandFamily::Script, row)));
        }
        let parse =
            |(family, text): (CommandFamily, &str)| TemplateRow::parse(family, text, tables);
        let mut all: Vec<TemplateRow> = texts.into_iter().filter_map(parse).collect();

        // A write command that no template calls gets a row from its documentation.
        let table = Arc::clone(&tables[0]);
        let commands = all.iter().flat_map(|row| &row.commands);
        let called = commands
            .flat_map(|command| called_commands(command, &table))
            .flatten();
        let called: BTreeSet<&String> = called.map(|(name, _)| name).collect();
        let others = table.0.iter().filter(|(name, command)| {
            command.has_flag("write")
                && !called.contains(name)
                && tables.iter().all(|table| table.0.contains_key(*name))
        });
        all.extend(others.filter_map(|(name, command)| derive_row(name, command)));

        // `$each` draws from the plain writes, and from those of `families` if there are any.
        let is_plain = |row: &&TemplateRow| row.is_plain_write();
        let mut plain: Vec<TemplateRow> = all.iter().filter(is_plain).cloned().collect();
        if plain.iter().any(|row| families.contains(&row.family)) {
            plain.retain(|row| families.contains(&row.family));
        }
        all.retain(|row| families.contains(&row.family));
        ExerciseRows {
            rows: all,
            plain_writes: plain,
            serve_blocked: parse((CommandFamily::Blocking, SERVE_BLOCKED)),
            table,
        }
    }

    pub(super) fn of_kind(&self, kind: RowKind) -> impl Iterator<Item = &TemplateRow> {
        self.rows.iter().filter(move |row| row.kind == kind)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn argument(
        name: &str,
        kind: &str,
        token: Option<&str>,
        children: Vec<DocumentedArgument>,
    ) -> DocumentedArgument {
        DocumentedArgument {
            name: name.to_owned(),
            kind: kind.to_owned(),
            token: token.map(str::to_owned),
            is_optional: kind == "pure-token",
            children,
        }
    }

    /// Returns a command with the syntax `key [NX] FIELDS numfields field`.
    fn new_hash_command() -> ServerCommand {
        let fields = vec![
            argument("numfields", "integer", None, Vec::new()),
            argument("field", "string", None, Vec::new()),
        ];
        let mut command = ServerCommand::default();
        command.group = Some("hash".to_owned());
        command.arguments = vec![
            argument("key", "key", None, Vec::new()),
            argument("nx", "pure-token", Some("NX"), Vec::new()),
            argument("fields", "block", Some("FIELDS"), fields),
        ];
        command
    }

    #[test]
    fn an_unknown_command_gets_arguments_from_its_documentation() {
        let mut command = new_hash_command();
        assert_eq!(
            derive_row("HNEW", &command).unwrap().commands,
            [parse_command("HNEW $hash NX| FIELDS,1,$member")]
        );
        command.arguments.remove(0);
        assert!(derive_row("HNEW", &command).is_none(), "it names no key");
    }

    #[test]
    fn a_row_keeps_only_what_the_server_has() {
        let tables = [Arc::new(ServerCommandTable(
            [("HNEW".to_owned(), new_hash_command())].into(),
        ))];
        let parse =
            |text| TemplateRow::parse(CommandFamily::Hash, text, &tables).map(|row| row.commands);
        assert_eq!(
            parse("HNEW `a b` NX|XX,1|"),
            Some(vec![parse_command("HNEW `a b` NX|")])
        );
        assert_eq!(parse("HNEW $hash XX"), None);
        assert_eq!(parse("HNEW $hash ; HOLD $hash"), None);
    }
}
