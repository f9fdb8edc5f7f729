//! Import of passwords, ACL users and roles, and renamed commands.
//!
//! Passwords are kept as they are until the scenario is loaded, which masks them.

use itertools::Itertools;
use rebound_sim::scenario::quote_config_word;
use serde_json::{Map, Value, json};

use crate::directive::ConfigDirective;
use crate::notes::ImportNotes;
use crate::process::ProcessConfig;
use crate::template::is_placeholder;

/// The ACL rules that are single words (`ACLSetUser`, acl.c).
const ACL_KEYWORDS: &str = "on off nopass resetpass reset allkeys resetkeys allchannels \
    resetchannels allcommands nocommands alldbs resetdbs resetroles clearselectors \
    sanitize-payload skip-sanitize-payload";

/// Replaces the new names of commands, which serve as passwords, with `renamed-1` and so on.
pub(crate) fn mask_command_names(processes: &mut [ProcessConfig]) {
    let mut names: Vec<String> = Vec::new();
    for directive in processes
        .iter_mut()
        .flat_map(|process| &mut process.directives)
    {
        let (old, new) = match (&*directive.name, &mut directive.arguments[..]) {
            ("rename-command", [old, new]) => (old, new),
            ("sentinel", [word, _, old, new]) if word.eq_ignore_ascii_case("rename-command") => {
                (old, new)
            }
            _ => continue,
        };

        let is_new_name = |name: &str| name.eq_ignore_ascii_case(new);
        // Disabling a command, or giving it a standard name, reveals no secret.
        let is_public = ["", "SLAVEOF", "REPLICAOF", old]
            .into_iter()
            .any(is_new_name);
        if !is_public && !names.iter().any(|known| is_new_name(known)) {
            names.push(new.clone());
        }

        // `old` needs a mask too if an earlier line has introduced it as a new name.
        for name in [old, new] {
            if let Some(index) = names
                .iter()
                .position(|known| known.eq_ignore_ascii_case(name))
            {
                *name = format!("renamed-{}", index + 1);
            }
        }
    }
}

/// Stores the access setting `name` in `server_config`. A Sentinel's may be for one `service`.
pub(crate) fn import(
    (name, service): (&str, Option<&str>),
    directive: &ConfigDirective,
    server_config: &mut Map<String, Value>,
    notes: &mut ImportNotes,
) -> Result<(), String> {
    let arguments = &directive.arguments;
    let line = service
        .into_iter()
        .chain(arguments.iter().map(String::as_str))
        .map(quote_config_word)
        .join(" ");
    // Every version knows the old names.
    let key = name.replace("primary", "master");

    match (name, &arguments[..]) {
        ("user" | "role", [_, rules @ ..]) => {
            if let Some(index) = rules.iter().position(|rule| !is_acl_rule(rule)) {
                let found = if is_placeholder(&rules[index]) {
                    "a template's placeholder"
                } else {
                    "unknown"
                };
                return Err(directive.error(&format!(
                    "rule {} is {found}: expected one such as on, >PASSWORD, ~* or +@all",
                    index + 1
                )));
            }
            add_line(server_config, &key, &line);
        }
        ("rename-command" | "sentinel rename-command", [_, _]) => {
            add_line(server_config, &key, &line)
        }
        ("rename-command" | "sentinel rename-command", _) => {
            return Err(
                directive.error("expected a command and its new name, or \"\" to disable it")
            );
        }
        (_, [value]) if value.is_empty() => {
            server_config.remove(&key);
        }
        (_, [value]) => {
            if is_placeholder(value) {
                notes.assume(format!(
                    "{} is a template's placeholder, or a secret that is not among the inputs. \
                     Equal placeholders have the same value.",
                    directive.name
                ));
            }
            server_config.insert(key, line.into());
        }
        _ => return Err(directive.error("expected one value, in quotes if it has spaces")),
    }
    Ok(())
}

/// Returns whether the server accepts `rule`. Anything else could be a mistyped password.
fn is_acl_rule(rule: &str) -> bool {
    if let Some(hash) = rule.strip_prefix(['#', '!']) {
        return hash.len() == 64 || is_placeholder(hash);
    }
    let inner = rule.trim_matches(['(', ')']);
    rule.starts_with(['>', '<'])
        || inner.is_empty()
        || inner.starts_with(['+', '-', '~', '%', '&'])
        || inner.starts_with("db=")
        || inner.starts_with("role=")
        || ACL_KEYWORDS
            .split(' ')
            .any(|keyword| keyword.eq_ignore_ascii_case(inner))
}

/// Adds a line to the list `key`, in place of an earlier one for the same user or command.
pub(crate) fn add_line(server_config: &mut Map<String, Value>, key: &str, line: &str) {
    let subject = line.split(' ').take(key.split(' ').count()).join(" ");
    let is_replaced = |earlier: &str| {
        let rest = earlier.strip_prefix(&subject);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
    };

    if let Value::Array(lines) = server_config.entry(key).or_insert(json!([])) {
        lines.retain(|earlier| !earlier.as_str().is_some_and(is_replaced));
        lines.push(line.into());
    }
}
