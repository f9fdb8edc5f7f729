//! Validation of the Sentinels: their primary, configuration, commands and triggers.

use std::sync::LazyLock;

use super::names::ScenarioNameTable;
use super::nodes::first_primary;
use super::{FieldError, Result, check, network, real};
use crate::scenario::format::{ScenarioFile, SentinelSection, TriggerSpec};
use crate::scenario::identity::SentinelInstancePlan;
use crate::scenario::plan::{NodePlan, SENTINEL, SentinelPlan, Trigger};
use rebound_engine::{Distribution, Duration};
use rebound_server::sentinel::{
    FailoverMode, SentinelCommand, SentinelConfig, SentinelEvent, SentinelSetting,
};
use rebound_server::text::{is_unprintable, no_such, quoted};
use rebound_server::valkey::codec::MONITORED;
use rebound_server::valkey::{AddressBook, NodeId};

pub(super) const DEFAULT_SENTINELS: u32 = 3;
const MAX_SENTINELS: u64 = 15;

static DEFAULT_CONFIG_WRITE: LazyLock<Distribution> = LazyLock::new(|| {
    Distribution::log_normal(Duration::millis(2), Duration::millis(20)).expect("they ascend")
});

/// Resolves the settings that all Sentinels share. The default quorum is a majority.
pub fn sentinel(
    written: &SentinelSection,
    nodes: &[NodePlan],
    names: &ScenarioNameTable<'_>,
) -> Result<SentinelPlan> {
    let primary = match &written.primary {
        Some(name) => monitored_primary(name, nodes, names)?,
        None => first_primary(nodes),
    };
    let count = written.count.unwrap_or(DEFAULT_SENTINELS);
    check::between("sentinel.count", count, 1, MAX_SENTINELS)?;

    let default = SentinelConfig::default();
    let config_write = match &written.config_write {
        Some(latency) => network::resolve_distribution("sentinel.config_write", latency)?,
        None => DEFAULT_CONFIG_WRITE.clone(),
    };
    let config = SentinelConfig {
        release: written
            .version
            .as_ref()
            .map(|version| version.release)
            .unwrap_or_default(),
        quorum: written.quorum.unwrap_or(count / 2 + 1),
        down_after: written.down_after.unwrap_or(default.down_after),
        failover_timeout: written.failover_timeout.unwrap_or(default.failover_timeout),
        parallel_syncs: written.parallel_syncs.unwrap_or(default.parallel_syncs),
        reboot_down_after: written.reboot_down_after,
        config_write,
        timers: default.timers,
    };
    check_config("sentinel", &config)?;

    Ok(SentinelPlan {
        count: count as u8,
        config,
        has_servers_version: written.version.is_none(),
        primary,
        new: written.new,
    })
}

/// Accepts a quorum above the number of Sentinels and `parallel-syncs 0`, as Sentinel does.
fn check_config(path: &str, config: &SentinelConfig) -> Result<()> {
    let at = |field: &str| format!("{path}.{field}");
    check::between(at("quorum"), config.quorum, 1, 1_000)?;
    check::require_positive(at("down_after"), config.down_after)?;
    check::require_positive(at("failover_timeout"), config.failover_timeout)?;
    if let Some(allowed) = config.reboot_down_after {
        check::require_positive(at("reboot_down_after"), allowed)?;
    }
    check::between(at("parallel_syncs"), config.parallel_syncs, 0, 1_000)
}

/// Resolves the settings of each Sentinel.
pub(super) fn instances(
    written: &SentinelSection,
    all: &SentinelPlan,
    service: &str,
) -> Result<Vec<SentinelInstancePlan>> {
    let listed = written.instances.len();
    let count = usize::from(all.count);
    if listed > count {
        bail!(
            "sentinel.instances",
            "{listed} entries for {count} Sentinels: expected \"count\": {listed}"
        );
    }

    let unlisted = SentinelInstancePlan {
        has_volume: written.volume,
        ..SentinelInstancePlan::default()
    };
    let mut instances = vec![unlisted; count];
    let shared = &all.config;

    for (index, instance) in written.instances.iter().enumerate() {
        let path = format!("sentinel.instances[{index}]");
        let config = SentinelConfig {
            quorum: instance.quorum.unwrap_or(shared.quorum),
            down_after: instance.down_after.unwrap_or(shared.down_after),
            failover_timeout: instance.failover_timeout.unwrap_or(shared.failover_timeout),
            parallel_syncs: instance.parallel_syncs.unwrap_or(shared.parallel_syncs),
            reboot_down_after: instance.reboot_down_after.or(shared.reboot_down_after),
            ..shared.clone()
        };
        check_config(&path, &config)?;
        instances[index] = SentinelInstancePlan {
            config: (config != *shared).then_some(config),
            settings: real::resolve_settings(
                &format!("{path}.server_config"),
                &instance.server_config,
                service,
            )?,
            has_volume: instance.volume.or(written.volume),
        };
    }
    Ok(instances)
}

fn monitored_primary(
    name: &str,
    nodes: &[NodePlan],
    names: &ScenarioNameTable<'_>,
) -> Result<NodeId> {
    let path = "sentinel.primary";
    let node = names.node(path, name)?;
    let Some(above) = nodes[usize::from(node.0)].replica_of else {
        return Ok(node);
    };
    let above = &nodes[usize::from(above.0)].name;
    Err(FieldError::new(
        path,
        format!("\"{name}\" is a replica of \"{above}\" at the start: expected a primary"),
    ))
}

/// Returns the name under which Sentinels monitor the primary.
pub(super) fn service_name(scenario: &ScenarioFile) -> Result<&str> {
    let written = scenario
        .sentinel
        .as_ref()
        .and_then(|section| section.service.as_deref());
    let name = written.unwrap_or(MONITORED);
    // Sentinel writes the name unquoted in its file, its events and its hello messages.
    let is_separator = |c: char| c.is_whitespace() || is_unprintable(c) || ",\"'".contains(c);
    if name.is_empty() || name.contains(is_separator) {
        bail!(
            "sentinel.service",
            "found {}, expected a name without spaces, commas and quotes, as Sentinel needs",
            quoted(name)
        );
    }
    Ok(name)
}

/// Parses an operator's command to a Sentinel. `SENTINEL SET` gives one command for each option.
pub(super) fn parse_command(
    path: &str,
    text: &str,
    (sentinels, service): (&SentinelPlan, &str),
    addresses: &mut AddressBook,
) -> Result<Vec<SentinelCommand>> {
    const KNOWN: [&str; 5] = ["FAILOVER", "RESET", "MONITOR", "REMOVE", "SET"];
    let error = |message: String| FieldError::new(path, message);
    let written: Vec<&str> = text.split_whitespace().collect();
    let words: Vec<String> = written.iter().map(|word| word.to_uppercase()).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let monitored = service.to_uppercase();

    if words.contains(&"AUTH-PASS") {
        bail!(
            path,
            "Rebound gives Sentinels the password itself: expected no auth-pass"
        );
    }

    let command = match words[..] {
        ["SENTINEL", "RESET", pattern] if pattern == "*" || pattern == monitored => {
            SentinelCommand::Reset
        }
        ["SENTINEL", "REMOVE", name] if name == monitored => SentinelCommand::Remove,
        ["SENTINEL", "FAILOVER", name] if name == monitored => {
            SentinelCommand::Failover(FailoverMode::Classic)
        }
        ["SENTINEL", "FAILOVER", name, "COORDINATED"] if name == monitored => {
            check_coordinated(path, sentinels)?;
            SentinelCommand::Failover(FailoverMode::Coordinated)
        }
        ["SENTINEL", "MONITOR", name, ..] if name == monitored => {
            parse_monitor_arguments(&written[3..], addresses).map_err(error)?
        }
        ["SENTINEL", "SET", name, ..] if name == monitored => {
            let (pairs @ [_, ..], []) = written[3..].as_chunks::<2>() else {
                bail!(
                    path,
                    "expected pairs of an option and its value, such as \"quorum 2\""
                );
            };
            let settings = pairs
                .iter()
                .map(|[option, value]| SentinelSetting::read(option, value));
            return settings
                .map(|setting| setting.map(SentinelCommand::Set).map_err(error))
                .collect();
        }
        ["SENTINEL", "FAILOVER", _, other] if other != "COORDINATED" => {
            return Err(error(no_such(
                "SENTINEL FAILOVER option",
                "options",
                other,
                &["COORDINATED"],
            )));
        }
        ["SENTINEL", known, _, ..] if KNOWN.contains(&known) => bail!(
            path,
            "\"{text}\": expected \"{service}\", the only name that Sentinels watch, and no \
             unknown arguments after it"
        ),
        ["SENTINEL", known] if KNOWN.contains(&known) => {
            bail!(path, "\"{text}\" without a name: expected \"{service}\"")
        }
        ["SENTINEL", other, ..] => {
            return Err(error(no_such(
                "Sentinel command",
                "commands",
                other,
                &KNOWN,
            )));
        }
        _ => bail!(
            path,
            "\"{text}\" is not a Sentinel command: expected one such as \"SENTINEL FAILOVER \
             {service}\""
        ),
    };
    Ok(vec![command])
}

/// Parses the arguments of `SENTINEL MONITOR` after the name.
fn parse_monitor_arguments(
    arguments: &[&str],
    addresses: &mut AddressBook,
) -> std::result::Result<SentinelCommand, String> {
    let usage = || {
        "expected SENTINEL MONITOR name host port quorum, with a quorum of at least 1".to_owned()
    };
    let [host, port, quorum] = arguments else {
        return Err(usage());
    };
    let (Ok(port), Ok(quorum @ 1..)) = (port.parse::<u16>(), quorum.parse::<u32>()) else {
        return Err(usage());
    };
    let address = addresses.intern(host, port)?;
    if addresses.node(address).is_none() {
        return Err(format!(
            "no node has the address {}: expected a node, or the \"address\" of a restart",
            quoted(&addresses.text(address))
        ));
    }
    Ok(SentinelCommand::Monitor(address, quorum))
}

/// Requires that a release which the scenario names has `SENTINEL FAILOVER … COORDINATED`. Otherwise
/// the run decides, and Sentinels that are too old reject the command.
pub(super) fn check_coordinated(path: &str, sentinels: &SentinelPlan) -> Result<()> {
    if sentinels.has_servers_version || sentinels.config.release.coordinates {
        return Ok(());
    }
    Err(FieldError::new(
        path,
        "\"coordinated\" is new in 9.0, but sentinel.version is older: expected \"classic\", or \"9.0\" there",
    ))
}

/// Resolves a `says` trigger, for one Sentinel or for any.
pub(super) fn resolve_log_trigger(
    path: &str,
    when: &TriggerSpec,
    event: &str,
    names: &ScenarioNameTable<'_>,
) -> Result<Trigger> {
    let is_alone = when.failover_state.is_none()
        && when.becomes.is_none()
        && when.sends.is_none()
        && when.receives.is_none();
    if !is_alone {
        bail!(
            path,
            "\"says\" cannot be combined with another trigger: expected \"node\" and \"says\" alone"
        );
    }

    // `None` stands for any Sentinel.
    let sentinel = match names.sentinel(&when.node) {
        None if names.has_sentinels() && when.node == SENTINEL => None,
        None => {
            let known: Vec<&str> = names.sentinels().collect();
            let message = no_such("Sentinel", "Sentinels", &when.node, &known);
            return Err(FieldError::new(format!("{path}.node"), message));
        }
        Some(id) => Some(id),
    };

    let known: Vec<&str> = SentinelEvent::events().map(SentinelEvent::name).collect();
    match SentinelEvent::events().find(|candidate| candidate.name() == event) {
        Some(candidate) => Ok(Trigger::Says(sentinel, candidate)),
        None => Err(FieldError::new(
            format!("{path}.says"),
            no_such("Sentinel event", "events", event, &known),
        )),
    }
}
