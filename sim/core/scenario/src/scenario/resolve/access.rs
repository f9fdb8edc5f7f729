//! Validation of passwords, ACL users and renamed commands, and of their fit between processes.

use rebound_server::sentinel::InstanceId;
use rebound_server::text::quoted;

use super::nodes::first_primary;
use super::{FieldError, Result};
use crate::scenario::{
    AccessSettings, Action, Plan, RESERVED_NAME_PREFIX, setting_name, split_config_line,
};

/// The access settings, with their arguments.
const USAGE: [(&str, &str); 11] = [
    ("requirepass", "PASSWORD"),
    ("primaryauth", "PASSWORD"),
    ("primaryuser", "USER"),
    ("user", "USER RULE…"),
    ("role", "ROLE RULE…"),
    ("rename-command", "COMMAND NEW-NAME"),
    ("sentinel auth-pass", "SERVICE PASSWORD"),
    ("sentinel auth-user", "SERVICE USER"),
    ("sentinel sentinel-pass", "PASSWORD"),
    ("sentinel sentinel-user", "USER"),
    ("sentinel rename-command", "SERVICE COMMAND NEW-NAME"),
];

/// The commands that hardened configurations disable, and that no server, Sentinel or modelled
/// client sends.
const OPERATOR_ONLY_COMMANDS: [&str; 13] = [
    "ACL",
    "BGREWRITEAOF",
    "BGSAVE",
    "DEBUG",
    "FLUSHALL",
    "FLUSHDB",
    "KEYS",
    "MODULE",
    "MONITOR",
    "SAVE",
    "SHUTDOWN",
    "SLOWLOG",
    "SWAPDB",
];

fn usage_of(name: &str) -> Option<&'static str> {
    let name = setting_name(name);
    USAGE
        .iter()
        .find(|(known, _)| *known == name)
        .map(|(_, usage)| *usage)
}

/// Returns whether a setting concerns passwords, ACL users or the names of commands.
pub fn is_access_setting(name: &str) -> bool {
    usage_of(name).is_some()
}

/// Checks a line of an access setting. An error never quotes the value.
pub(super) fn check_line(
    name: &str,
    value: &str,
    service: &str,
) -> std::result::Result<(), String> {
    let Some(usage) = usage_of(name) else {
        return Ok(());
    };

    let words = split_config_line(value).ok_or("unbalanced quotes: close each quote")?;
    let has_right_length = if matches!(name, "user" | "role") {
        !words.is_empty()
    } else {
        words.len() == usage.split(' ').count()
    };
    let names_other_service = || usage.starts_with("SERVICE") && words[0] != service;
    if !has_right_length || names_other_service() {
        let usage = usage.replace("SERVICE", service);
        return Err(format!(
            "expected {}, with quotes around an argument that has spaces",
            quoted(&usage)
        ));
    }

    if words.iter().any(|word| word.contains(char::is_control)) {
        return Err("expected no control characters".to_owned());
    }
    if matches!(name, "user" | "rename-command") && words.iter().any(|word| is_reserved(word)) {
        return Err(format!(
            "names that start with \"{RESERVED_NAME_PREFIX}\" are reserved: expected another name"
        ));
    }
    Ok(())
}

fn is_reserved(name: &str) -> bool {
    name.to_ascii_lowercase().starts_with(RESERVED_NAME_PREFIX)
}

/// Records how the access settings of `plan` fit together. If all nodes share one password, the
/// model gets it too.
pub(super) fn resolve(plan: &mut Plan) -> Result<()> {
    let has_settings = plan
        .real
        .all_settings()
        .any(|(name, _)| is_access_setting(name));
    plan.real.has_access_settings = has_settings;
    // Unless the scenario gives the clients a password, they have that of the first primary.
    if has_settings && plan.password.is_none() {
        plan.password = plan
            .access_of(InstanceId::Node(first_primary(&plan.nodes)))
            .required_password;
    }

    let describe = |id| (plan.names().quoted().party(id), plan.access_of(id));
    let nodes: Vec<_> = plan
        .addresses
        .nodes()
        .map(|(id, _)| describe(InstanceId::Node(id)))
        .collect();
    let sentinels: Vec<_> = plan
        .sentinels()
        .map(|id| describe(InstanceId::Sentinel(id)))
        .collect();
    let requires_password = nodes
        .iter()
        .any(|(_, access)| access.required_password.is_some());
    if plan.password.is_some() && !requires_password {
        bail!(
            "password",
            "no node requires a password: expected \"requirepass\": true in \"config\""
        );
    }

    if !has_settings && replicas_can_log_in(plan) {
        return Ok(());
    }
    check_raw_commands(plan)?;

    // The model simulates the passwords only if nothing else restricts access.
    let processes = || nodes.iter().chain(&sentinels);
    plan.real.access_restriction = processes()
        .find_map(acl_restriction)
        .or_else(|| password_mismatch(plan, &nodes, &sentinels))
        .or_else(|| processes().find_map(|process| missing_command(plan, process)));

    if plan.real.access_restriction.is_none() {
        for (node, (_, access)) in plan.nodes.iter_mut().zip(&nodes) {
            node.config.requirepass = access.required_password.is_some();
            node.config.primaryauth = access.node_password.is_some();
        }
    }
    Ok(())
}

/// Returns whether the `primaryauth` in each replica's `config` suits its initial primary.
fn replicas_can_log_in(plan: &Plan) -> bool {
    plan.nodes.iter().all(|node| {
        node.replica_of.is_none_or(|primary| {
            plan.nodes[usize::from(primary.0)].config.requirepass == node.config.primaryauth
        })
    })
}

/// Requires standard names in `send`, because its refusals go by those.
fn check_raw_commands(plan: &Plan) -> Result<()> {
    for (place, action) in plan.placed_actions() {
        let Action::Send(process, indices) = action else {
            continue;
        };
        let access = plan.access_of(*process);
        for (position, index) in indices.clone().enumerate() {
            let name = plan.real.commands[index as usize]
                .argument(0)
                .unwrap_or_default();
            if is_reserved(name)
                || name.contains('\0')
                || !access.standard_name(name).eq_ignore_ascii_case(name)
            {
                bail!(
                    format!("{place}.do.send.run[{position}]"),
                    "expected the command's standard name: Rebound applies rename-command itself"
                );
            }
        }
    }
    Ok(())
}

/// The name of a process, and its settings.
type NamedAccess = (String, AccessSettings);

fn acl_restriction((name, access): &NamedAccess) -> Option<String> {
    match &access.user_setting {
        Some(setting) => Some(format!("{name} logs in as an ACL user ({setting})")),
        None => access
            .restricts_default_user
            .then(|| format!("{name} has ACL rules for the default user")),
    }
}

/// Describes the first login that would fail, between any two processes.
fn password_mismatch(
    plan: &Plan,
    nodes: &[NamedAccess],
    sentinels: &[NamedAccess],
) -> Option<String> {
    let failed_login = |from: &str, setting: &str, sent: Option<&str>, targets: &[NamedAccess]| {
        let (to, access) = targets
            .iter()
            .find(|(to, access)| access.required_password.as_deref() != sent && to != from)?;
        Some(match (sent, &access.required_password) {
            (None, _) => format!("{from} has no {setting}, but {to} requires a password"),
            (Some(_), None) => format!("{from} has {setting}, but {to} requires no password"),
            (Some(_), Some(_)) => format!("the {setting} of {from} is not the password of {to}"),
        })
    };

    let failed_login_at_nodes = |(name, access): &NamedAccess, setting| {
        failed_login(name, setting, access.node_password.as_deref(), nodes)
    };

    // A primary without `masterauth` works until it is demoted, and the model simulates that.
    let mut replicating = nodes
        .iter()
        .zip(&plan.nodes)
        .filter(|((_, access), node)| node.replica_of.is_some() || access.node_password.is_some());

    let failed_login_at_peers = |(name, access): &NamedAccess| {
        let sent = access
            .peer_password
            .as_deref()
            .or(access.required_password.as_deref());
        failed_login(name, "sentinel-pass or requirepass", sent, sentinels)
    };

    sentinels
        .iter()
        .find_map(|sentinel| failed_login_at_nodes(sentinel, "auth-pass"))
        .or_else(|| replicating.find_map(|(node, _)| failed_login_at_nodes(node, "masterauth")))
        .or_else(|| sentinels.iter().find_map(failed_login_at_peers))
        .or_else(|| {
            failed_login(
                "the clients",
                "password",
                Some(plan.password.as_deref()?),
                nodes,
            )
        })
}

/// Describes the first renamed command that something in `plan` may send.
fn missing_command(plan: &Plan, (name, access): &NamedAccess) -> Option<String> {
    if access.sends_renamed_commands {
        return Some(format!(
            "{name} sends renamed commands (sentinel rename-command)"
        ));
    }

    let is_needed = |command: &str| {
        let is_for_operator = OPERATOR_ONLY_COMMANDS.contains(&command)
            || (command == "CONFIG" && plan.sentinel.is_none());
        if !is_for_operator {
            return true;
        }
        plan.operators_commands()
            .any(|sent| sent.kind().name().split(' ').next() == Some(command))
    };

    let (command, new_name) = access
        .renamed_commands
        .iter()
        .find(|(command, _)| is_needed(command))?;
    let verb = if new_name.is_empty() {
        "disables"
    } else {
        "renames"
    };
    Some(format!("{name} {verb} {command} (rename-command)"))
}
