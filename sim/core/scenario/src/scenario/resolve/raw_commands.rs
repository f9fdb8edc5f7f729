//! Validation of the `send` action, whose commands go to a real server as they are written.

use super::access::is_access_setting;
use super::names::ScenarioNameTable;
use super::real::{refusal, resolve_process};
use super::{FieldError, Result};
use crate::scenario::action::Action;
use crate::scenario::format::RawCommandSpec;
use crate::scenario::real::{RawArgument, RawCommand, RealServerPlan};

/// These affect only what a Sentinel sends, and hold no password.
const ALLOWED_ACCESS_SETTINGS: [&str; 2] = ["sentinel rename-command", "sentinel sentinel-user"];

/// The commands that a scenario may not send, with the reason.
const REFUSED: [(&[&str], &str); 3] = [
    (&["module", "debug"], "can load or run code"),
    (
        &[
            "subscribe",
            "psubscribe",
            "ssubscribe",
            "unsubscribe",
            "punsubscribe",
            "sunsubscribe",
            "monitor",
            "sync",
            "psync",
            "replconf",
            "hello",
            "client reply",
            "script debug",
        ],
        "changes how the operator's connection is answered",
    ),
    (
        &["acl setuser", "acl deluser"],
        "could lock out the clients",
    ),
];

/// Resolves a `send` action, and adds its commands to `plan`.
pub(super) fn resolve_action(
    path: &str,
    node: &str,
    run: &[RawCommandSpec],
    connection: u8,
    names: &ScenarioNameTable<'_>,
    plan: &mut RealServerPlan,
) -> Result<Action> {
    let target = resolve_process(format!("{path}.node"), node, names)?;
    let first = plan.commands.len() as u32;
    let mut open_transaction = None;

    for (index, written) in run.iter().enumerate() {
        let path = format!("{path}.run[{index}]");
        let words: Vec<&str> = match written {
            RawCommandSpec::Line(line) => line.split_ascii_whitespace().collect(),
            RawCommandSpec::Arguments(words) => words.iter().map(String::as_str).collect(),
        };
        check_allowed(&words).map_err(|message| FieldError::new(&path, message))?;
        let arguments = words
            .iter()
            .map(|word| resolve_argument(&path, word, names));
        let command = RawCommand {
            arguments: arguments.collect::<Result<_>>()?,
            text: words.join(" "),
            connection,
        };

        if command.is("MULTI") {
            open_transaction = Some(path);
        } else if ["EXEC", "DISCARD", "RESET"]
            .iter()
            .any(|end| command.is(end))
        {
            open_transaction = None;
        }
        plan.commands.push(command);
    }

    // `command` steps also use connection 0, and an open transaction would queue their commands.
    if connection == 0
        && let Some(path) = open_transaction
    {
        bail!(
            path,
            "MULTI without EXEC: expected \"EXEC\" or \"DISCARD\" after it in the same \"run\""
        );
    }

    Ok(Action::Send(target, first..plan.commands.len() as u32))
}

/// Returns whether `send` accepts a command.
pub fn can_send(words: &[&str]) -> bool {
    check_allowed(words).is_ok()
}

fn resolve_argument(path: &str, word: &str, names: &ScenarioNameTable<'_>) -> Result<RawArgument> {
    let node = |prefix: &str| {
        let name = word.strip_prefix(prefix)?.strip_suffix('>')?;
        Some(names.node(path.to_owned(), name))
    };
    let ip = node("<ip:").map(|node| node.map(RawArgument::Ip));
    let id = || node("<id:").map(|node| node.map(RawArgument::ClusterId));
    let password = || node("<password:").map(|node| node.map(RawArgument::Password));
    (ip.or_else(id).or_else(password)).unwrap_or_else(|| Ok(RawArgument::Text(word.to_owned())))
}

/// Applies the refusals of `server_config` to the commands that have the same effect.
fn check_allowed(words: &[&str]) -> std::result::Result<(), String> {
    // A server compares some names as C strings, which end at a zero byte.
    let lower = |word: &&str| {
        word.split('\0')
            .next()
            .unwrap_or_default()
            .to_ascii_lowercase()
    };
    let words: Vec<String> = words.iter().map(lower).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();

    // The settings that the command changes, and the prefix of their names in `server_config`.
    let (prefix, settings) = match words[..] {
        [] => return Err("empty command".to_owned()),
        ["config", "set", ..] => ("", &words[2..]),
        ["sentinel", "set", _, ..] | ["sentinel", "config", "set", ..] => {
            ("sentinel ", &words[3..])
        }
        _ => ("", &[][..]),
    };

    for (names, reason) in REFUSED {
        let is_this_command =
            |name: &&&str| words.starts_with(&name.split(' ').collect::<Vec<_>>());
        if let Some(name) = names.iter().find(is_this_command) {
            return Err(format!("{} {reason}: remove it", name.to_ascii_uppercase()));
        }
    }

    // Some options of `SENTINEL SET` take two values, so any of its words may be a name.
    let step = if prefix.is_empty() { 2 } else { 1 };
    for pair in settings.windows(2).step_by(step) {
        let name = format!("{prefix}{}", pair[0]);
        if is_access_setting(&name) && !ALLOWED_ACCESS_SETTINGS.contains(&name.as_str()) {
            return Err(format!(
                "{name:?} could lock out the clients: set it in \"server_config\""
            ));
        }
        if name == "io-threads" && pair[1] != "1" {
            return Err(format!(
                "{name:?} cannot be raised during a run: set it in \"server_config\""
            ));
        }
        if let Some(reason) = refusal(&name, pair[1]) {
            return Err(format!("{name:?} {reason}: remove it"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use rebound_server::valkey::NodeId;

    use crate::scenario::{Plan, RawArgument, parse};

    fn sending(run: &str) -> Result<Plan, String> {
        let text = format!(
            r#"{{"name": "one", "nodes": [{{"name": "a"}}],
                "timeline": [{{"at": "1s", "do": {{"send": {{"node": "a", "run": [{run}]}}}}}}]}}"#
        );
        parse(&text, "one.json").map_err(|error| error.to_string())
    }

    #[test]
    fn a_list_keeps_its_spaces_and_placeholders_name_nodes() {
        let plan = sending(r#"["ECHO", "a b"], "CLUSTER  FORGET <id:a>""#).unwrap();
        let [echo, forget] = &plan.real.commands[..] else {
            panic!("{:?}", plan.real.commands);
        };
        assert_eq!(echo.argument(1), Some("a b"));
        assert_eq!(forget.arguments[2], RawArgument::ClusterId(NodeId(0)));
        assert_eq!(plan.needs_real_servers().as_deref(), Some("timeline[0]"));
    }

    #[test]
    fn commands_that_leave_the_simulation_are_refused() {
        for (run, reason) in [
            (r#""module LOAD x.so""#, "run code"),
            (r#""DEBUG RELOAD""#, "run code"),
            (r#""CONFIG SET hz 10 DIR elsewhere""#, "private directory"),
            (r#""SENTINEL SET m notification-script x""#, "run code"),
            (r#""SENTINEL CONFIG SET announce-ip 10.0.0.1""#, "addresses"),
            (r#""CLIENT REPLY OFF""#, "connection"),
            (r#""MULTI", "PING""#, "MULTI without EXEC"),
            (r#""PING <ip:b>""#, "\"b\""),
            (r#"" ""#, "empty command"),
        ] {
            let error = sending(run).unwrap_err();
            assert!(error.contains(reason), "{run}: {error}");
            assert!(error.contains("timeline[0].do.send.run[0]"), "{error}");
        }
        sending(r#""CONFIG SET appendonly yes dbfilename dir", "GET debug""#).unwrap();
    }
}
