//! Sentinel's commands and events (`sentinelCommand` and `sentinelEvent`, sentinel.c).

use rebound_engine::Duration;
use rebound_sim::sentinel::{
    self, InstanceId, MonitoredInstanceInfo, SentinelEvent, SentinelId, SentinelInfo,
};
use rebound_sim::valkey::{AddressBook, Role};

use super::info::run_id;
use super::{CommandCall, CommandError, HandlerResult, long_id};
use crate::addresses::AnnouncedAddresses;
use crate::resp::{Arg, RespFrame};

fn id(sentinel: SentinelId) -> String {
    long_id(u64::from(sentinel.0) + 1)
}

fn host_and_port(announced: AnnouncedAddresses<'_>, instance_id: InstanceId) -> (String, u16) {
    let address = match instance_id {
        InstanceId::Node(node) => AddressBook::of(node),
        InstanceId::Sentinel(sentinel) => announced.config.plan.sentinel_address(sentinel),
    };
    (announced.host(address), announced.port(address))
}

/// Returns an instance's type and name, as Sentinel prints them.
fn instance(
    announced: AnnouncedAddresses<'_>,
    instance_id: InstanceId,
    primary: InstanceId,
) -> (&'static str, String) {
    match instance_id {
        InstanceId::Node(_) if instance_id == primary => (
            "master",
            announced.config.plan.sentinel_service().to_owned(),
        ),
        InstanceId::Node(node) => ("slave", announced.host_and_port(AddressBook::of(node))),
        InstanceId::Sentinel(sentinel) => ("sentinel", id(sentinel)),
    }
}

/// Returns the channel and the message of a Sentinel event.
pub(crate) fn event(
    announced: AnnouncedAddresses<'_>,
    answer: sentinel::SentinelReply,
) -> Option<(Arg, Arg)> {
    let sentinel::SentinelReply::Event {
        what,
        primary,
        about,
        number,
    } = answer
    else {
        return None;
    };

    let primary = InstanceId::Node(primary);
    let (kind, name) = instance(announced, about, primary);
    let [endpoint, primary_endpoint] = [about, primary].map(|instance_id| {
        let (host, port) = host_and_port(announced, instance_id);
        format!("{host} {port}")
    });
    let quorum = announced.config.plan.sentinel.as_ref()?.config.quorum;
    let service = announced.config.plan.sentinel_service();

    let text = match (what, about == primary) {
        // In a switch, `about` is the old primary.
        (SentinelEvent::SwitchPrimary, _) => format!("{service} {endpoint} {primary_endpoint}"),
        (SentinelEvent::NewEpoch, _) => number.to_string(),
        (SentinelEvent::VoteForLeader, _) => format!("{name} {number}"),
        (SentinelEvent::TiltBegins, _) => "#tilt mode entered".to_owned(),
        (SentinelEvent::TiltEnds, _) => "#tilt mode exited".to_owned(),
        (SentinelEvent::ObjectivelyDown, _) => {
            format!("{kind} {name} {endpoint} #quorum {number}/{quorum}")
        }
        (_, true) => format!("{kind} {name} {endpoint}"),
        (_, false) => format!("{kind} {name} {endpoint} @ {service} {primary_endpoint}"),
    };

    // A refusal is an error reply to a command, which Sentinel does not publish.
    if what.is_refusal() {
        return None;
    }
    Some((Arg::new(what.name()), Arg::new(text)))
}

/// `addReplySentinelValkeyInstance`
fn describe(
    call: &CommandCall,
    sentinel_info: &SentinelInfo,
    entry: &MonitoredInstanceInfo,
) -> RespFrame {
    let ms = |span: Duration| (span.as_nanos() / 1_000_000).to_string();
    let announced = call.announced();
    let config = sentinel_info.config;
    let (host, port) = host_and_port(announced, entry.who);
    let instance_run_id = match entry.who {
        InstanceId::Node(node) => entry.run_id.map(|process| run_id(node, process)),
        InstanceId::Sentinel(sentinel) => Some(id(sentinel)),
    };

    let mut fields = vec![
        (
            "name",
            instance(announced, entry.who, sentinel_info.primary.who).1,
        ),
        ("ip", host),
        ("port", port.to_string()),
        ("runid", instance_run_id.unwrap_or_default()),
        ("flags", entry.flags.join(",")),
        ("link-pending-commands", entry.pending.to_string()),
        ("last-ok-ping-reply", ms(entry.silent_for)),
        ("down-after-milliseconds", ms(config.down_after)),
    ];

    // The primary and its replicas have further fields. A Sentinel has none.
    let role = match entry.role {
        Role::Primary => "master".to_owned(),
        Role::Replica => "slave".to_owned(),
    };
    if entry.who == sentinel_info.primary.who {
        fields.extend([
            ("role-reported", role),
            ("config-epoch", sentinel_info.config_epoch.to_string()),
            ("num-slaves", sentinel_info.replicas.len().to_string()),
            (
                "num-other-sentinels",
                sentinel_info.sentinels.len().to_string(),
            ),
            ("quorum", config.quorum.to_string()),
            ("failover-timeout", ms(config.failover_timeout)),
            ("parallel-syncs", config.parallel_syncs.to_string()),
        ]);
    } else if let InstanceId::Node(_) = entry.who {
        let follows = entry.follows;
        let down_ms = i32::from(entry.link_down_seconds) * 1_000;
        let is_up = follows.is_some() && down_ms == 0;
        let status = if is_up { "ok" } else { "err" };
        let host = follows.map_or("?".to_owned(), |primary| announced.host(primary));
        let port = follows.map_or(0, |primary| announced.port(primary));
        fields.extend([
            ("role-reported", role),
            ("master-link-down-time", down_ms.to_string()),
            ("master-link-status", status.to_owned()),
            ("master-host", host),
            ("master-port", port.to_string()),
            ("slave-priority", entry.priority.to_string()),
            ("slave-repl-offset", entry.offset.to_string()),
        ]);
    }

    let fields = fields
        .into_iter()
        .map(|(name, value)| (name, RespFrame::text(value)));
    RespFrame::Map(fields.collect())
}

/// `sentinelGetPrimaryByNameOrReplyError`
fn check_name(call: &CommandCall) -> Result<(), CommandError> {
    if *call.args[2] == *call.config.plan.sentinel_service().as_bytes() {
        Ok(())
    } else {
        Err(CommandError::err("No such master with that name"))
    }
}

pub(super) fn primaries(call: &mut CommandCall, sentinel_info: &SentinelInfo) -> HandlerResult {
    Ok(RespFrame::array([describe(
        call,
        sentinel_info,
        &sentinel_info.primary,
    )]))
}

pub(super) fn primary(call: &mut CommandCall, sentinel_info: &SentinelInfo) -> HandlerResult {
    check_name(call)?;
    Ok(describe(call, sentinel_info, &sentinel_info.primary))
}

pub(super) fn replicas(call: &mut CommandCall, sentinel_info: &SentinelInfo) -> HandlerResult {
    describe_all(call, sentinel_info, &sentinel_info.replicas)
}

pub(super) fn sentinels(call: &mut CommandCall, sentinel_info: &SentinelInfo) -> HandlerResult {
    describe_all(call, sentinel_info, &sentinel_info.sentinels)
}

fn describe_all(
    call: &CommandCall,
    sentinel_info: &SentinelInfo,
    entries: &[MonitoredInstanceInfo],
) -> HandlerResult {
    check_name(call)?;
    let described = entries
        .iter()
        .map(|entry| describe(call, sentinel_info, entry));
    Ok(RespFrame::array(described))
}

pub(super) fn address(call: &mut CommandCall, sentinel_info: &SentinelInfo) -> HandlerResult {
    let (host, port) = host_and_port(call.announced(), InstanceId::Node(sentinel_info.address));
    let address = RespFrame::array([RespFrame::text(host), RespFrame::text(port)]);
    Ok(check_name(call).map_or(RespFrame::NullArray, |()| address))
}

pub(super) fn myid(_: &mut CommandCall, sentinel_info: &SentinelInfo) -> HandlerResult {
    Ok(RespFrame::text(id(sentinel_info.id)))
}

pub(super) fn role(call: &mut CommandCall, _: &SentinelInfo) -> HandlerResult {
    Ok(RespFrame::array([
        RespFrame::text("sentinel"),
        RespFrame::array([RespFrame::text(call.config.plan.sentinel_service())]),
    ]))
}

pub(super) fn info(call: &mut CommandCall, sentinel_info: &SentinelInfo) -> HandlerResult {
    let status = match sentinel_info.primary.flags[..] {
        [_, "o_down", ..] => "odown",
        ["s_down", ..] => "sdown",
        _ => "ok",
    };
    let (host, port) = host_and_port(call.announced(), sentinel_info.primary.who);
    let lines = vec![
        "sentinel_masters:1".to_owned(),
        format!("sentinel_tilt:{}", u8::from(sentinel_info.tilt)),
        format!(
            "master0:name={},status={status},address={host}:{port},slaves={},sentinels={}",
            call.config.plan.sentinel_service(),
            sentinel_info.replicas.len(),
            sentinel_info.sentinels.len() + 1,
        ),
    ];
    let (_, own) = host_and_port(call.announced(), InstanceId::Sentinel(sentinel_info.id));
    Ok(call.sections(&[
        call.server_section(&id(sentinel_info.id), own),
        ("Sentinel", lines),
    ]))
}
