//! Validation of the scenario fields for real servers: `server_config`, triggers and actions.

use serde_json::Value;
use wildmatch::WildMatch;

use super::names::ScenarioNameTable;
use super::timeline::ActionResolveContext;
use super::{FieldError, Result, access, check, sentinel};
use crate::scenario::action::Action;
use crate::scenario::exercise::{CommandFamily, ExercisePlan};
use crate::scenario::format::{ScenarioFile, ServerConfig, TriggerSpec};
use crate::scenario::plan::Trigger;
use crate::scenario::programs::requests::RequestTrigger;
use crate::scenario::real::{DiskFault, RealServerPlan, RealServerTrigger, ServerSetting};
use rebound_engine::Duration;
use rebound_server::sentinel::InstanceId;

/// The settings that a scenario may not pass to a server, with the reason. A `*` at either end of
/// a name stands for any text.
const REFUSED: [(&[&str], &str); 9] = [
    (
        &[
            "dir",
            "include",
            "logfile",
            "pidfile",
            "aclfile",
            "unixsocket*",
            "syslog-*",
            "cluster-config-file",
            "locale-collate",
        ],
        "reaches outside the run's private directory",
    ),
    (
        &["loadmodule"],
        "can load or run code, which only --module may do",
    ),
    (&["enable-*", "sentinel *script*"], "can load or run code"),
    (
        &[
            "daemonize",
            "supervised",
            "watchdog-period",
            "jemalloc-bg-thread",
            "crash-memcheck-enabled",
            "*cpulist",
            "oom-score-adj*",
        ],
        "takes the process out of Rebound's control",
    ),
    (
        &["tls-*", "rdma-*", "*mptcp"],
        "needs a transport that the simulated network does not have",
    ),
    (
        &[
            "port",
            "bind*",
            "protected-mode",
            "cluster-port",
            "cluster-announce-*",
            "replica-announce-*",
            "slave-announce-*",
            "sentinel announce-*",
        ],
        "conflicts with the addresses that Rebound assigns",
    ),
    (
        &[
            "replicaof",
            "slaveof",
            "cluster-enabled",
            "sentinel monitor",
            "sentinel myid",
            "sentinel known-*",
        ],
        "changes the topology, which \"replica_of\", \"cluster\" and \"sentinel\" describe",
    ),
    (
        &["log-format", "log-timestamp-format", "crash-log-enabled"],
        "changes the log, which Rebound reads",
    ),
    (
        &["sentinel"],
        "needs its subcommand in the name, as in \"sentinel parallel-syncs\"",
    ),
];

/// The settings with which a process tells others where to reach it.
const ANNOUNCEMENTS: [&str; 4] = [
    "replica-announce-ip",
    "slave-announce-ip",
    "cluster-announce-hostname",
    "sentinel announce-ip",
];

/// Returns whether a resolver would send a query for `text`, which it does not for an IP address
/// or `localhost`.
pub(super) fn is_host_name(text: &str) -> bool {
    let is_label = |label: &str| {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
        (1..=63).contains(&label.len()) && label.chars().all(is_plain)
    };
    let name = text.strip_suffix('.').unwrap_or(text);
    name.len() <= 253
        && name.split('.').all(is_label)
        && name.contains(char::is_alphabetic)
        && !name.eq_ignore_ascii_case("localhost")
}

/// Returns the host name that a setting announces, if it announces one.
pub(super) fn announced_host<'v>(name: &str, value: &'v str) -> Option<&'v str> {
    let host = value.trim().trim_matches(['"', '\'']);
    (ANNOUNCEMENTS.contains(&name) && is_host_name(host)).then_some(host)
}

/// Returns why `server_config` refuses this setting, as the rest of a sentence that starts with its
/// name. `name` is in lower case.
pub fn refusal(name: &str, value: &str) -> Option<&'static str> {
    let value = value.trim().trim_matches(['"', '\'']).to_ascii_lowercase();
    match name {
        "sentinel announce-hostnames" => None,
        _ if ANNOUNCEMENTS.contains(&name) => (!is_host_name(&value))
            .then_some("must be a host name, because Rebound assigns the IP addresses"),
        "loglevel" if !matches!(value.as_str(), "debug" | "verbose" | "notice") => {
            Some("must be notice, verbose or debug, because Rebound reads the log")
        }
        _ => (REFUSED.iter())
            .find(|(patterns, _)| {
                patterns
                    .iter()
                    .any(|pattern| WildMatch::new(pattern).matches(name))
            })
            .map(|(_, reason)| *reason),
    }
}

/// Returns the values of a setting, one for each line.
fn setting_values(value: &Value) -> Option<Vec<String>> {
    let text = |value: &Value| match value {
        Value::String(text) if text.is_empty() => Some("\"\"".to_owned()),
        Value::String(text) => Some(text.clone()).filter(|text| !text.contains(char::is_control)),
        Value::Number(number) => Some(number.to_string()),
        Value::Bool(on) => Some(if *on { "yes" } else { "no" }.to_owned()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    };
    let lines = value
        .as_array()
        .map_or(std::slice::from_ref(value), Vec::as_slice);
    lines.iter().map(text).collect()
}

/// Resolves a `server_config` to one setting for each line, with the name in lower case. `service`
/// is the name under which Sentinels monitor the primary.
pub(super) fn resolve_settings(
    path: &str,
    written: &ServerConfig,
    service: &str,
) -> Result<Vec<ServerSetting>> {
    let mut settings = Vec::new();
    for (key, value) in written {
        let problem = |message: &str| FieldError::new(format!("{path}.{key}"), message);
        let name = key.to_ascii_lowercase();

        // The server unquotes and splits a line, so only a plain name is sure to mean itself.
        let word = name.strip_prefix("sentinel ").unwrap_or(&name);
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        if word.is_empty() || !word.chars().all(is_plain) {
            return Err(problem(
                "expected the name of a setting, such as \"maxmemory\"",
            ));
        }
        if value.is_boolean() && access::is_access_setting(&name) {
            return Err(problem(
                "expected text; \"requirepass\": true belongs in \"config\"",
            ));
        }

        let expected = "expected one line of text, a number, true, false, or a list of these";
        for value in setting_values(value).ok_or_else(|| problem(expected))? {
            if let Some(reason) = refusal(&name, &value) {
                return Err(problem(&format!("\"{name}\" {reason}: remove it")));
            }
            access::check_line(&name, &value, service).map_err(|why| problem(&why))?;
            settings.push((name.clone(), value));
        }
    }
    Ok(settings)
}

/// Checks every `server_config` of a scenario, and collects the other settings of real servers.
pub(super) fn plan(scenario: &ScenarioFile) -> Result<RealServerPlan> {
    let service = sentinel::service_name(scenario)?;

    let shared = resolve_settings("server_config", &scenario.server_config, service)?;
    let mut plan = RealServerPlan::default();
    for (index, node) in scenario.nodes.iter().enumerate() {
        let node_settings = resolve_settings(
            &format!("nodes[{index}].server_config"),
            &node.server_config,
            service,
        )?;
        plan.node_settings
            .push([shared.clone(), node_settings].concat());
    }

    if let Some(sentinel) = &scenario.sentinel {
        plan.sentinel_settings =
            resolve_settings("sentinel.server_config", &sentinel.server_config, service)?;
    }

    plan.max_reconnects = scenario.budget.max_reconnects;
    plan.announces_cluster_ip = scenario
        .cluster
        .as_ref()
        .is_some_and(|cluster| cluster.announce_ip);
    plan.clock_step = scenario.clock_step.unwrap_or_default();
    if plan.clock_step > Duration::millis(1) {
        bail!("clock_step", "expected 1ms at most, such as \"100us\"");
    }
    Ok(plan)
}

pub(super) fn resolve_process(
    path: String,
    name: &str,
    names: &ScenarioNameTable<'_>,
) -> Result<InstanceId> {
    match names.sentinel(name) {
        Some(sentinel) => Ok(InstanceId::Sentinel(sentinel)),
        None => names.node(path, name).map(InstanceId::Node),
    }
}

/// Resolves a trigger that only real servers or programs fire. Returns `None` for any other trigger.
pub(super) fn resolve_trigger(
    path: &str,
    when: &TriggerSpec,
    context: &mut ActionResolveContext<'_>,
) -> Result<Option<Trigger>> {
    if when.request.is_none() && when.stage.is_some() {
        bail!(format!("{path}.stage"), "\"stage\" goes with \"request\"");
    }
    if when.request.is_none() && when.node.is_empty() {
        bail!(path, "missing field \"node\"");
    }

    let texts = [
        ("request", &when.request),
        ("logs", &when.logs),
        ("writes", &when.writes),
        ("wrote", &when.wrote),
    ];
    let mut given = (texts.into_iter()).filter_map(|(field, text)| Some((field, text.clone()?)));
    let Some((field, text)) = given.next() else {
        return Ok(None);
    };

    let has_model_trigger = when.failover_state.is_some()
        || when.becomes.is_some()
        || when.sends.is_some()
        || when.receives.is_some()
        || when.says.is_some();
    if given.next().is_some() || has_model_trigger {
        bail!(path, "expected \"node\" and \"{field}\" alone");
    }
    if text.is_empty() {
        bail!(format!("{path}.{field}"), "expected some text to look for");
    }

    let node_path = format!("{path}.node");
    if when.request.is_some() {
        // A request may go to any node, unless the trigger names one.
        let node = if when.node.is_empty() {
            None
        } else {
            Some(context.names.node(node_path, &when.node)?)
        };
        let requests = &mut *context.awaited_requests;
        requests.push(RequestTrigger::new(
            &text,
            when.stage.unwrap_or_default(),
            node,
        ));
        return Ok(Some(Trigger::Request(requests.len() as u16 - 1)));
    }

    let condition = if when.logs.is_some() {
        RealServerTrigger::Logs(text)
    } else if when.writes.is_some() {
        RealServerTrigger::Writes(text)
    } else {
        RealServerTrigger::Wrote(text)
    };
    let process = resolve_process(node_path, &when.node, context.names)?;
    let conditions = &mut context.real.conditions;
    conditions.push((process, condition));
    Ok(Some(Trigger::Real(conditions.len() as u16 - 1)))
}

/// Resolves a `jump_clock` action.
pub(super) fn clock_jump(
    path: &str,
    node: &str,
    [forward, back]: [Option<Duration>; 2],
    names: &ScenarioNameTable<'_>,
) -> Result<Action> {
    const WEEK: Duration = Duration::secs(7 * 86_400);
    let (field, by, sign) = match (forward, back) {
        (Some(by), None) => ("forward", by, 1),
        (None, Some(by)) => ("back", by, -1),
        (None, None) | (Some(_), Some(_)) => {
            bail!(
                path,
                "expected exactly one of \"forward\" and \"back\", such as \"30s\""
            );
        }
    };
    check::require_positive(format!("{path}.{field}"), by)?;
    if by > WEEK {
        bail!(format!("{path}.{field}"), "expected a week at most");
    }
    let process = resolve_process(format!("{path}.node"), node, names)?;
    Ok(Action::JumpClock(process, sign * by.as_nanos() as i64))
}

/// Resolves an `exercise` action.
pub(super) fn resolve_exercise(
    path: &str,
    families: &[CommandFamily],
    [every, lasts]: [Option<Duration>; 2],
    plan: &mut RealServerPlan,
) -> Result<Action> {
    let every = every.unwrap_or(Duration::millis(20));
    if every < Duration::millis(1) {
        bail!(
            format!("{path}.every"),
            "found {every}: expected at least 1ms"
        );
    }
    check::not_longer_than_a_run(format!("{path}.every"), every)?;
    if let Some(lasts) = lasts {
        check::require_positive(format!("{path}.lasts"), lasts)?;
    }
    let all = CommandFamily::ALL.iter().copied();
    let families = all.filter(|family| families.is_empty() || families.contains(family));
    plan.exercises.push(ExercisePlan {
        families: families.collect(),
        every,
        lasts,
    });
    Ok(Action::Exercise(plan.exercises.len() as u32 - 1))
}

/// Resolves a `fill_disk` or `slow_disk` action.
pub(super) fn disk_fault(
    path: &str,
    node: &str,
    fault: DiskFault,
    lasts: Duration,
    names: &ScenarioNameTable<'_>,
) -> Result<Action> {
    if let Some(latency) = fault.fsync_latency() {
        check::require_positive(format!("{path}.fsync"), latency)?;
        if latency > Duration::secs(60) {
            bail!(format!("{path}.fsync"), "expected a minute at most");
        }
    }
    let process = resolve_process(format!("{path}.node"), node, names)?;
    Ok(Action::Disk(process, fault, lasts))
}

#[cfg(test)]
mod tests {
    use crate::scenario::{Plan, parse};

    fn with(fields: &str) -> Result<Plan, String> {
        let text = format!(r#"{{"name": "one", "nodes": [{{"name": "a"}}], {fields}}}"#);
        parse(&text, "one.json").map_err(|error| error.to_string())
    }

    #[test]
    fn settings_become_lines_of_a_configuration_file() {
        let plan = with(
            r#""server_config": {"Appendonly": true, "save": ["", "60 1"], "tcp-backlog": 9}"#,
        )
        .unwrap();
        let lines: Vec<String> = (plan.real.node_settings[0].iter())
            .map(|(name, value)| format!("{name} {value}"))
            .collect();
        assert_eq!(
            lines,
            ["appendonly yes", "save \"\"", "save 60 1", "tcp-backlog 9"]
        );
    }

    #[test]
    fn settings_that_leave_the_simulation_are_refused() {
        for (setting, reason) in [
            (r#""DIR": "/etc""#, "private directory"),
            (r#""unixsocketperm": 700"#, "private directory"),
            (r#""loadmodule": "x.so""#, "run code"),
            (r#""enable-module-command": "yes""#, "run code"),
            (
                r#""sentinel notification-script": "mymaster x""#,
                "run code",
            ),
            (r#""sentinel deny-scripts-reconfig": "no""#, "run code"),
            (
                r#""sentinel": "notification-script mymaster x""#,
                "subcommand",
            ),
            (r#""bio_cpulist": "1""#, "control"),
            (r#""loglevel": "warning""#, "reads the log"),
            (r#""hz": "10\nloadmodule x.so""#, "one line"),
            (r#""\"dir\"": "/etc""#, "name of a setting"),
            (r#""dir /etc #": "x""#, "name of a setting"),
        ] {
            let error = with(&format!(r#""server_config": {{{setting}}}"#)).unwrap_err();
            assert!(error.contains(reason), "{setting}: {error}");
        }
        with(r#""server_config": {"io-threads": 1, "dirty": 1, "repl-diskless-sync": false}"#)
            .unwrap();
    }

    #[test]
    fn an_exercise_has_all_families_by_default_and_rejects_bad_fields() {
        let exercise = |fields: &str| {
            with(&format!(
                r#""timeline": [{{"at": "0s", "do": {{"exercise": {{{fields}}}}}}}]"#
            ))
        };
        let plan = exercise("").unwrap();
        assert_eq!(plan.real.exercises[0].families, super::CommandFamily::ALL);
        assert_eq!(plan.needs_real_servers().as_deref(), Some("timeline[0]"));
        let plan = exercise(r#""families": ["stream", "hash", "stream"]"#).unwrap();
        assert_eq!(plan.real.exercises[0].families.len(), 2);
        for (fields, hint) in [
            (r#""families": ["streams"]"#, "stream"),
            (r#""every": "1us""#, "at least 1ms"),
            (r#""lasts": "0s""#, "exercise.lasts"),
        ] {
            let error = exercise(fields).unwrap_err();
            assert!(error.contains(hint), "{error}");
        }
    }

    #[test]
    fn a_plan_names_the_step_that_needs_real_servers() {
        let step = |step: &str| with(&format!(r#""timeline": [{step}]"#));
        let crash = r#""do": {"crash": {"node": "a"}}"#;
        for needs in [
            format!(r#"{{"when": {{"node": "a", "logs": "Ready"}}, {crash}}}"#),
            r#"{"at": "1s", "do": {"jump_clock": {"node": "a", "back": "3s"}}}"#.to_owned(),
            r#"{"at": "1s", "do": {"fill_disk": {"node": "a", "lasts": "1s"}}}"#.to_owned(),
        ] {
            assert_eq!(
                step(&needs).unwrap().needs_real_servers().as_deref(),
                Some("timeline[0]")
            );
        }
        let slow =
            r#"{"at": "1s", "do": {"slow_disk": {"node": "a", "fsync": "61s", "lasts": "1s"}}}"#;
        assert!(step(slow).unwrap_err().contains("slow_disk.fsync"));
        let plain = step(&format!(r#"{{"at": "1s", {crash}}}"#)).unwrap();
        assert_eq!(plain.needs_real_servers(), None);
        let both = format!(r#"{{"when": {{"node": "a", "logs": "x", "wrote": "y"}}, {crash}}}"#);
        assert!(step(&both).unwrap_err().contains("alone"));
    }
}
