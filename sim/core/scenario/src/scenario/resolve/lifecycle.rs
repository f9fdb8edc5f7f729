//! Validation of waits, terminations, and restarts that change a version or an address.

use super::names::{self, ScenarioNameTable};
use super::process::FaultTargetProcess;
use super::timeline::ActionResolveContext;
use super::{FieldError, Result, check, nodes};
use crate::scenario::Plan;
use crate::scenario::action::{Action, ProgramAction, SentinelTarget};
use crate::scenario::format::{ActionSpec, RunPhasesSection, ScenarioFile, WaitSpec};
use crate::scenario::lifecycle::{
    AwaitedState, RestartChanges, RestartVersion, StepWait, VacatedAddressMode,
};
use crate::scenario::string_or_object::VersionName;
use rebound_engine::Duration;
use rebound_server::sentinel::{self, InstanceId};
use rebound_server::text::quoted;
use rebound_server::valkey::{Addr, AddressBook, split_host_and_port};
use serde_json::Value;

/// Kubernetes' default `terminationGracePeriodSeconds`.
const DEFAULT_GRACE: Duration = Duration::secs(30);

/// Returns the scenario's phases. If it sets neither end and has a step after the default end of
/// the load, faults end 30 s after the last step, and the load another 30 s later.
pub(super) fn phases(scenario: &ScenarioFile) -> RunPhasesSection {
    let mut phases = scenario.phases.clone();
    let times = scenario.timeline.iter().filter_map(|step| step.at);
    let last = times
        .max()
        .filter(|last| (Duration::secs(8)..super::LONGEST_RUN).contains(last));
    let sets_neither_end = phases.faults_until.is_none() && phases.load_until.is_none();
    if sets_neither_end && let Some(last) = last {
        phases.faults_until = Some(last + Duration::secs(30));
        phases.load_until = Some(last + Duration::secs(60));
    }

    phases_around_reshardings(scenario, None, &phases).unwrap_or(phases)
}

/// Returns phases whose load continues for three seconds after the reshardings, if the scenario sets
/// neither end and the `usual` ones are shorter. A `plan` gives the latencies of the network.
pub(super) fn phases_around_reshardings(
    scenario: &ScenarioFile,
    plan: Option<&Plan>,
    usual: &RunPhasesSection,
) -> Option<RunPhasesSection> {
    /// A longer step is more likely meant to stay unfinished, and its report says what to set.
    const LONGEST_EXTENSION: Duration = Duration::secs(3_000);

    if scenario.phases.faults_until.is_some() || scenario.phases.load_until.is_some() {
        return None;
    }
    let resharded = super::reshard::estimated_end(scenario, plan);
    let usual_end = usual.faults_until.unwrap_or(Duration::secs(5));
    if !(usual_end..LONGEST_EXTENSION).contains(&resharded) {
        return None;
    }

    let end = Duration::secs(resharded.as_nanos().div_ceil(1_000_000_000));
    Some(RunPhasesSection {
        faults_until: Some(end),
        load_until: usual.load_until.max(Some(end + Duration::secs(3))),
        ..usual.clone()
    })
}

/// Returns phases in which every fault ends, if `faults_until` is left out and the `usual` ones are shorter.
pub(super) fn phases_around_faults(
    scenario: &ScenarioFile,
    written: &Value,
    usual: &RunPhasesSection,
) -> Option<RunPhasesSection> {
    if scenario.phases.faults_until.is_some() {
        return None;
    }

    let steps = [&written["timeline"], &written["faults"]["may"]]
        .into_iter()
        .filter_map(Value::as_array)
        .flatten();
    let last_end = Duration(steps.map(latest_end_nanos).max()?);
    let load_until = scenario.phases.load_until;
    let end = last_end.min(load_until.unwrap_or(super::LONGEST_RUN));

    let usual_end = usual.faults_until.unwrap_or(Duration::secs(5));
    if end <= usual_end || end >= super::LONGEST_RUN {
        return None;
    }
    Some(RunPhasesSection {
        faults_until: Some(end),
        load_until: load_until.or(Some(end + Duration::secs(30))),
        ..usual.clone()
    })
}

/// Returns the latest time at which a written step or random fault ends. A field that is absent or
/// invalid counts as zero.
fn latest_end_nanos(step: &Value) -> u64 {
    let nanos = |value: &Value| {
        value
            .as_str()
            .and_then(|text| Duration::parse(text).ok())
            .map_or(0, Duration::as_nanos)
    };

    let actions = step["do"]
        .as_object()
        .into_iter()
        .flat_map(|action| action.values());
    let lengths = actions
        .flat_map(|fields| [&fields["lasts"], &fields["restart_after"]])
        // A random fault has ranges in `lasts` and `between`, whose upper bounds count.
        .chain([&step["lasts"][1]])
        .map(nanos);
    // A fault without an end must still begin before the others heal.
    let length = lengths.fold(Duration::secs(1).as_nanos(), u64::max);

    let delays = [
        &step["at"],
        &step["not_before"],
        &step["after"],
        &step["between"][1],
    ];
    delays
        .into_iter()
        .map(nanos)
        .fold(length, u64::saturating_add)
}

/// Resolves the name of a node or of one particular Sentinel.
fn resolve_instance(path: String, name: &str, names: &ScenarioNameTable<'_>) -> Result<InstanceId> {
    match FaultTargetProcess::from_name(path.clone(), name, names)? {
        FaultTargetProcess::Program(_) => names.node(path, name).map(InstanceId::Node),
        FaultTargetProcess::Node(node) => Ok(InstanceId::Node(node)),
        FaultTargetProcess::Sentinel(SentinelTarget::This(sentinel)) => {
            Ok(InstanceId::Sentinel(sentinel))
        }
        FaultTargetProcess::Sentinel(SentinelTarget::Leader) => {
            bail!(
                path,
                "the leader is not supported here: expected one Sentinel, such as \"sentinel/0\""
            )
        }
    }
}

/// Adds the addresses to which processes move, so that any command can name them.
pub(super) fn reserve_addresses(
    scenario: &ScenarioFile,
    context: &mut ActionResolveContext<'_>,
) -> Result<()> {
    let steps = (scenario.timeline.iter().enumerate())
        .filter_map(|(index, step)| Some((format!("timeline[{index}]"), step.action.as_ref()?)));
    let faults = (scenario.faults.may.iter().enumerate())
        .map(|(index, fault)| (format!("faults.may[{index}]"), &fault.action));
    for (path, action) in steps.chain(faults) {
        if let ActionSpec::Restart {
            node,
            address: Some(address),
            ..
        } = action
        {
            let process = resolve_instance(format!("{path}.do.restart.node"), node, context.names)?;
            reserve(
                &format!("{path}.do.restart.address"),
                process,
                address,
                context,
            )?;
        }
    }
    Ok(())
}

/// Returns the address that `text` stands for, and reserves it for `process`.
fn reserve(
    path: &str,
    process: InstanceId,
    text: &str,
    context: &mut ActionResolveContext<'_>,
) -> Result<Addr> {
    check::require_identifier(path, text)?;
    let found = quoted(text);
    let addresses = &mut *context.addresses;

    let port = match process {
        InstanceId::Node(node) => addresses.entry(AddressBook::of(node)).port,
        InstanceId::Sentinel(_) => sentinel::PORT,
    };
    let host = split_host_and_port(text)
        .filter(|(_, written_port)| written_port.is_none_or(|written_port| written_port == port));
    let Some((host, _)) = host else {
        bail!(
            path,
            "found {found}, expected HOST or HOST:{port}, since a node keeps its port"
        );
    };
    let addr = (addresses.intern(host, port)).map_err(|why| FieldError::new(path, why))?;

    let sentinel_addresses = &mut *context.sentinel_addresses;
    let sentinel = sentinel_addresses
        .iter()
        .find(|(reserved, _)| *reserved == addr)
        .map(|(_, id)| InstanceId::Sentinel(*id));
    // A node may take another node's address. Only the run shows whether that one has left by then.
    if matches!(process, InstanceId::Node(_))
        && addresses.node(addr).is_some()
        && context.dns.record_at(addr).is_none()
    {
        return Ok(addr);
    }

    let is_taken = match addresses.node(addr).map(InstanceId::Node).or(sentinel) {
        Some(owner) => owner != process,
        // The addresses below this one belong to the nodes, the names and the Sentinels.
        None => addr < context.names.first_free_address(),
    };
    if is_taken {
        bail!(
            path,
            "{found} belongs to a Sentinel or to a name: expected an unused address, or that of a stopped node"
        );
    }

    match process {
        InstanceId::Node(node) => addresses.reserve(addr, node),
        InstanceId::Sentinel(id) => {
            if sentinel.is_none() {
                sentinel_addresses.push((addr, id));
            }
        }
    }
    Ok(addr)
}

/// Resolves a restart that names a version or an address.
pub(super) fn restart_with(
    path: &str,
    name: &str,
    version: Option<&VersionName>,
    (address, old_address): (Option<&str>, Option<VacatedAddressMode>),
    context: &mut ActionResolveContext<'_>,
) -> Result<Action> {
    let at = |field: &str| format!("{path}.{field}");
    let process = resolve_instance(at("node"), name, context.names)?;

    let version = version.map(|name| -> Result<RestartVersion> {
        let behaviour = match process {
            InstanceId::Node(_) => nodes::node_version(at("version"), name)?,
            InstanceId::Sentinel(_) => names::version(at("version"), name)?,
        };
        Ok(RestartVersion {
            name: name.0.clone(),
            version: behaviour,
        })
    });

    let address = match (address, old_address) {
        (Some(text), old) => Some((
            reserve(&at("address"), process, text, context)?,
            old.unwrap_or_default(),
        )),
        (None, Some(_)) => bail!(
            at("old_address"),
            "the address does not change: expected \"address\" as well"
        ),
        (None, None) => None,
    };

    let version = version.transpose()?;
    Ok(Action::RestartWith(
        process,
        RestartChanges { version, address },
    ))
}

pub(super) fn terminate(
    path: &str,
    name: &str,
    grace: Option<Duration>,
    names: &ScenarioNameTable<'_>,
) -> Result<Action> {
    let grace = grace.unwrap_or(DEFAULT_GRACE);
    check::not_longer_than_a_run(format!("{path}.grace"), grace)?;
    if let Some(group) = names.group(name) {
        return Ok(Action::Program(group, ProgramAction::Terminate(grace)));
    }
    let process = resolve_instance(format!("{path}.node"), name, names)?;
    Ok(Action::Terminate(process, grace))
}

/// Resolves the state that a step waits for, and the process that must reach it.
pub(super) fn wait(
    path: &str,
    written: &WaitSpec,
    names: &ScenarioNameTable<'_>,
) -> Result<StepWait> {
    let at = |field: &str| format!("{path}.{field}");
    let state = written.is;

    // Two states concern no single process. The others need one.
    let process = if state == AwaitedState::Accepted {
        if written.node.is_some() {
            bail!(
                at("node"),
                "\"accepted\" concerns the previous step: expected no \"node\""
            );
        }
        None
    } else if state == AwaitedState::ClusterHealthy {
        if written.node.is_some() {
            bail!(
                at("node"),
                "\"cluster-healthy\" concerns all nodes: expected no \"node\""
            );
        }
        if !names.is_cluster() {
            bail!(
                at("is"),
                "standalone servers have no cluster state: expected \"in-sync\" and a \"node\""
            );
        }
        None
    } else {
        let Some(name) = &written.node else {
            bail!(
                path,
                "missing field \"node\": expected the node that must be {}",
                state.name()
            );
        };
        Some(resolve_instance(at("node"), name, names)?)
    };

    let suits_sentinel = matches!(state, AwaitedState::Ready | AwaitedState::Stopped);
    if matches!(process, Some(InstanceId::Sentinel(_))) && !suits_sentinel {
        bail!(
            at("is"),
            "a Sentinel is never {}: expected \"ready\" or \"stopped\"",
            state.name()
        );
    }

    if let Some(within) = written.within {
        check::not_longer_than_a_run(at("within"), within)?;
    }
    Ok(StepWait {
        process,
        state,
        within: written.within,
    })
}
