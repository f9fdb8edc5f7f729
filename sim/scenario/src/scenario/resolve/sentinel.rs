//! Validation of the Sentinels: their primary, configuration, commands and triggers.

use super::names::NameTable;
use super::nodes::first_primary;
use super::{FieldError, Result, check, network};
use crate::scenario::format::{SentinelSection, TriggerSpec};
use crate::scenario::plan::{NodePlan, SENTINEL, SentinelPlan, Trigger};
use crate::scenario::string_or_object::{DelayDistributionShape, Latency};
use rebound_engine::Duration;
use rebound_server::sentinel::{FailoverMode, SentinelCommand, SentinelConfig, SentinelEvent};
use rebound_server::text::no_such;
use rebound_server::valkey::NodeId;
use rebound_server::valkey::codec::MONITORED;

pub(super) const DEFAULT_SENTINELS: u32 = 3;
const MAX_SENTINELS: u64 = 15;

pub fn sentinel(
    written: &SentinelSection,
    nodes: &[NodePlan],
    names: &NameTable<'_>,
) -> Result<SentinelPlan> {
    let primary = match &written.primary {
        Some(name) => monitored_primary(name, nodes, names)?,
        None => first_primary(nodes),
    };
    let count = written.count.unwrap_or(DEFAULT_SENTINELS);
    check::between("sentinel.count", count, 1, MAX_SENTINELS)?;
    let default = SentinelConfig::default();
    let config_write =
        written
            .config_write
            .clone()
            .unwrap_or(Latency::Shape(DelayDistributionShape::LogNormal {
                median: Duration::millis(2),
                p99: Duration::millis(20),
            }));
    let config = SentinelConfig {
        release: written.version.unwrap_or_default(),
        quorum: written.quorum.unwrap_or(count / 2 + 1),
        down_after: written.down_after.unwrap_or(default.down_after),
        failover_timeout: written.failover_timeout.unwrap_or(default.failover_timeout),
        parallel_syncs: written.parallel_syncs.unwrap_or(default.parallel_syncs),
        reboot_down_after: written.reboot_down_after,
        config_write: network::distribution("sentinel.config_write", &config_write)?,
        timers: default.timers,
    };
    check::between("sentinel.quorum", config.quorum, 1, count.into())?;
    check::positive("sentinel.down_after", config.down_after)?;
    check::positive("sentinel.failover_timeout", config.failover_timeout)?;
    if let Some(allowed) = config.reboot_down_after {
        check::positive("sentinel.reboot_down_after", allowed)?;
    }
    check::between("sentinel.parallel_syncs", config.parallel_syncs, 1, 1_000)?;
    Ok(SentinelPlan {
        count: count as u8,
        config,
        primary,
        new: written.new,
    })
}

fn monitored_primary(name: &str, nodes: &[NodePlan], names: &NameTable<'_>) -> Result<NodeId> {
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

/// Parses an operator's command to a Sentinel.
pub(super) fn command(path: &str, text: &str, sentinels: &SentinelPlan) -> Result<SentinelCommand> {
    const KNOWN: [&str; 2] = ["FAILOVER", "RESET"];
    let refuse = |message: String| Err(FieldError::new(path, message));
    let words: Vec<String> = text.split_whitespace().map(str::to_uppercase).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let monitored = MONITORED.to_uppercase();
    match words[..] {
        ["SENTINEL", "RESET", pattern] if pattern == "*" || pattern == monitored => {
            Ok(SentinelCommand::Reset)
        }
        ["SENTINEL", "FAILOVER", name] if name == monitored => {
            Ok(SentinelCommand::Failover(FailoverMode::Classic))
        }
        ["SENTINEL", "FAILOVER", name, "COORDINATED"] if name == monitored => {
            check_coordinated(path, sentinels)?;
            Ok(SentinelCommand::Failover(FailoverMode::Coordinated))
        }
        ["SENTINEL", "FAILOVER", _, other] if other != "COORDINATED" => refuse(no_such(
            "SENTINEL FAILOVER option",
            "options",
            other,
            &["COORDINATED"],
        )),
        ["SENTINEL", "FAILOVER" | "RESET", _, ..] => refuse(format!(
            "\"{text}\": expected \"{MONITORED}\", the only name that Sentinels watch, and no \
             unknown arguments after it"
        )),
        ["SENTINEL", "FAILOVER" | "RESET"] => refuse(format!(
            "\"{text}\" without a name: expected \"{MONITORED}\""
        )),
        ["SENTINEL", other, ..] => refuse(no_such("Sentinel command", "commands", other, &KNOWN)),
        _ => refuse(format!(
            "\"{text}\" is not a Sentinel command: expected one such as \"SENTINEL FAILOVER \
             {MONITORED}\""
        )),
    }
}

/// Requires a release that has `SENTINEL FAILOVER … COORDINATED`.
pub(super) fn check_coordinated(path: &str, sentinels: &SentinelPlan) -> Result<()> {
    if sentinels.config.release.coordinates() {
        return Ok(());
    }
    Err(FieldError::new(
        path,
        "\"coordinated\" is new in 9.0, but sentinel.version is \"8.0\": expected \"classic\", or \"9.0\" there",
    ))
}

/// Resolves a `says` trigger, for one Sentinel or for any.
pub(super) fn says(
    path: &str,
    when: &TriggerSpec,
    event: &str,
    names: &NameTable<'_>,
) -> Result<Trigger> {
    let alone = when.failover_state.is_none()
        && when.becomes.is_none()
        && when.sends.is_none()
        && when.receives.is_none();
    if !alone {
        bail!(
            path,
            "\"says\" cannot be combined with another trigger: expected \"node\" and \"says\" alone"
        );
    }
    let sentinel = match names.sentinel(&when.node) {
        None if names.has_sentinels() && when.node == SENTINEL => None,
        None => {
            let known: Vec<&str> = names.sentinels().collect();
            let message = no_such("Sentinel", "Sentinels", &when.node, &known);
            return Err(FieldError::new(format!("{path}.node"), message));
        }
        one => one,
    };
    let known: Vec<&str> = SentinelEvent::events().map(SentinelEvent::name).collect();
    match SentinelEvent::events().find(|note| note.name() == event) {
        Some(note) => Ok(Trigger::Says(sentinel, note)),
        None => Err(FieldError::new(
            format!("{path}.says"),
            no_such("Sentinel event", "events", event, &known),
        )),
    }
}
