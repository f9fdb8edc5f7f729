//! Sentinels: which primary they watch, their configuration, and what operators say to them.

use super::names::Names;
use super::{Problem, Result, check, network};
use crate::scenario::either::{Latency, Shape};
use crate::scenario::format::{Sentinel, When};
use crate::scenario::plan::{NodePlan, SENTINEL, SentinelPlan, Trigger};
use rebound_engine::Duration;
use rebound_server::sentinel::{Note, SentinelCommand, SentinelConfig, Way};
use rebound_server::text::no_such;
use rebound_server::valkey::NodeId;
use rebound_server::valkey::codec::MONITORED;

/// How many there are unless the scenario says it.
pub(super) const USUAL: u32 = 3;
/// How many there may be.
const MOST: u64 = 15;

/// The Sentinels.
pub fn sentinel(written: &Sentinel, nodes: &[NodePlan], names: &Names<'_>) -> Result<SentinelPlan> {
    let primary = match &written.primary {
        Some(name) => watched(name, nodes, names)?,
        None => first_primary(nodes),
    };
    let count = written.count.unwrap_or(USUAL);
    check::between("sentinel.count", count.into(), 1, MOST)?;
    let usual = SentinelConfig::default();
    let config_write = written
        .config_write
        .clone()
        .unwrap_or(Latency::Shape(Shape::LogNormal {
            median: Duration::millis(2),
            p99: Duration::millis(20),
        }));
    let config = SentinelConfig {
        release: written.version.unwrap_or_default(),
        quorum: written.quorum.unwrap_or(count / 2 + 1),
        down_after: written.down_after.unwrap_or(usual.down_after),
        failover_timeout: written.failover_timeout.unwrap_or(usual.failover_timeout),
        parallel_syncs: written.parallel_syncs.unwrap_or(usual.parallel_syncs),
        reboot_down_after: written.reboot_down_after,
        config_write: network::distribution("sentinel.config_write", &config_write)?,
        timers: usual.timers,
    };
    check::between("sentinel.quorum", config.quorum.into(), 1, count.into())?;
    check::positive("sentinel.down_after", config.down_after)?;
    check::positive("sentinel.failover_timeout", config.failover_timeout)?;
    if let Some(allowed) = config.reboot_down_after {
        check::positive("sentinel.reboot_down_after", allowed)?;
    }
    let syncs = config.parallel_syncs.into();
    check::between("sentinel.parallel_syncs", syncs, 1, 1_000)?;
    Ok(SentinelPlan {
        count: count as u8,
        config,
        primary,
        new: written.new,
    })
}

fn watched(name: &str, nodes: &[NodePlan], names: &Names<'_>) -> Result<NodeId> {
    let path = "sentinel.primary";
    let node = names.node(path, name)?;
    let Some(above) = nodes[usize::from(node.0)].replica_of else {
        return Ok(node);
    };
    let above = &nodes[usize::from(above.0)].name;
    Err(Problem::new(
        path,
        format!("\"{name}\" is a replica of \"{above}\" at the start: expected a primary"),
    ))
}

fn first_primary(nodes: &[NodePlan]) -> NodeId {
    let index = nodes.iter().position(|node| node.replica_of.is_none());
    NodeId(
        index
            .and_then(|index| u16::try_from(index).ok())
            .unwrap_or(0),
    )
}

/// What an operator says to a Sentinel.
pub(super) fn command(path: &str, text: &str, sentinels: &SentinelPlan) -> Result<SentinelCommand> {
    const KNOWN: [&str; 2] = ["FAILOVER", "RESET"];
    let refuse = |message: String| Err(Problem::new(path, message));
    let words: Vec<String> = text.split_whitespace().map(str::to_uppercase).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let monitored = MONITORED.to_uppercase();
    match words[..] {
        ["SENTINEL", "RESET", pattern] if pattern == "*" || pattern == monitored => {
            Ok(SentinelCommand::Reset)
        }
        ["SENTINEL", "FAILOVER", name] if name == monitored => {
            Ok(SentinelCommand::Failover(Way::Classic))
        }
        ["SENTINEL", "FAILOVER", name, "COORDINATED"] if name == monitored => {
            coordinated(path, sentinels)?;
            Ok(SentinelCommand::Failover(Way::Coordinated))
        }
        ["SENTINEL", "FAILOVER", _, other] if other != "COORDINATED" => refuse(no_such(
            "SENTINEL FAILOVER option",
            "words",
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
        ["SENTINEL", other, ..] => {
            refuse(no_such("command of Sentinel", "commands", other, &KNOWN))
        }
        _ => refuse(format!(
            "\"{text}\" is not a Sentinel command: expected one such as \"SENTINEL FAILOVER \
             {MONITORED}\""
        )),
    }
}

/// Whether Sentinels can coordinate a failover.
pub(super) fn coordinated(path: &str, sentinels: &SentinelPlan) -> Result<()> {
    if sentinels.config.release.coordinates() {
        return Ok(());
    }
    Err(Problem::new(
        path,
        "\"coordinated\" is new in 9.0, but sentinel.version is \"8.0\": expected \"classic\", or \"9.0\" there",
    ))
}

/// What a Sentinel, or any of them, is to say.
pub(super) fn says(path: &str, when: &When, event: &str, names: &Names<'_>) -> Result<Trigger> {
    let alone = when.failover_state.is_none()
        && when.becomes.is_none()
        && when.sends.is_none()
        && when.receives.is_none();
    if !alone {
        let message = "a Sentinel does nothing else: expected \"node\" and \"says\" alone";
        return Err(Problem::new(path, message));
    }
    let who = match names.sentinel(&when.node) {
        None if names.has_sentinels() && when.node == SENTINEL => None,
        None => {
            let known: Vec<&str> = names.sentinels().collect();
            let message = no_such("Sentinel", "Sentinels", &when.node, &known);
            return Err(Problem::new(format!("{path}.node"), message));
        }
        one => one,
    };
    let known: Vec<&str> = Note::events().map(Note::name).collect();
    match Note::events().find(|note| note.name() == event) {
        Some(note) => Ok(Trigger::Says(who, note)),
        None => Err(Problem::new(
            format!("{path}.says"),
            no_such("event of Sentinel", "events", event, &known),
        )),
    }
}
