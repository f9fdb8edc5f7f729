//! Recognises a managed service, whose customers have neither files nor `CONFIG GET`.

use itertools::Itertools;
use rebound_sim::scenario::ManagedService;
use rebound_trial::platform::{PlatformProfile, service_with_host, service_with_os};

use crate::catalog::CLOSE_ON_REPLICA_WRITE;
use crate::files::{InfoOutput, InitInputs};
use crate::notes::ImportNotes;
use crate::options::{DeploymentMode, ImportOptions};
use crate::source::InputLine;

/// Returns the service that the user names or the inputs show.
pub(crate) fn platform(
    inputs: &InitInputs,
    options: &ImportOptions,
    notes: &mut ImportNotes,
) -> Option<ManagedService> {
    if let Some(part) = self_managed_part(inputs, options) {
        if let Some(asked) = options.platform {
            notes.errors.push(format!(
                "--platform {}: this deployment has {part}, which a managed service does not: remove the option",
                asked.name()
            ));
        }
        return None;
    }

    for member in &inputs.cluster_nodes {
        notes.check_service(&member.ip);
    }

    let shown = shown_platform(inputs);
    if let (Some(shown), Some(asked)) = (shown, options.platform)
        && shown != asked
    {
        notes.errors.push(format!(
            "--platform {}: the inputs are those of {}: remove the option",
            asked.name(),
            PlatformProfile::of(shown).title
        ));
    }
    shown.or(options.platform)
}

/// Names a part of the deployment that shows that its owner replaces failed primaries.
fn self_managed_part(inputs: &InitInputs, options: &ImportOptions) -> Option<&'static str> {
    if inputs.has_sentinels() || options.mode == Some(DeploymentMode::Sentinel) {
        Some("Sentinels")
    } else if !inputs.pods.is_empty() {
        Some("servers in your own containers")
    } else if inputs.proxy.is_some() {
        Some("a proxy of your own")
    } else {
        None
    }
}

fn shown_platform(inputs: &InitInputs) -> Option<ManagedService> {
    let mut systems = inputs.infos.iter().filter_map(|info| info.get("os"));
    let mut members = inputs.cluster_nodes.iter().map(|node| node.ip.as_str());
    inputs
        .platform
        .or_else(|| systems.find_map(service_with_os))
        .or_else(|| members.find_map(service_with_host))
}

/// Returns whether a parameter group lets a demoted primary keep the connections that write.
pub(crate) fn keeps_writers_connected(inputs: &InitInputs) -> bool {
    let mut directives = inputs
        .processes
        .iter()
        .flat_map(|process| &process.directives);
    directives
        .rfind(|directive| directive.is(CLOSE_ON_REPLICA_WRITE))
        .is_some_and(|directive| directive.value().eq_ignore_ascii_case("no"))
}

/// Notes the requests that got no reply, and asks for `--platform` if they suggest a service.
pub(crate) fn report_refusals(
    inputs: &InitInputs,
    platform: Option<ManagedService>,
    options: &ImportOptions,
    notes: &mut ImportNotes,
) {
    let is_cluster = inputs.infos.iter().any(InfoOutput::is_cluster);
    let lacks_topology = inputs.cluster_nodes.is_empty() && (is_cluster || inputs.infos.is_empty());

    // Without Sentinels or a cluster, the answer decides whether anything replaces a primary.
    let has_only_replies =
        inputs.processes.is_empty() && self_managed_part(inputs, options).is_none();
    let may_be_managed =
        platform.is_none() && has_only_replies && inputs.refusals.iter().any(lacks_config);
    if may_be_managed {
        let question = format!(
            "The servers have no CONFIG command, as on a managed service. If this is one, pass --platform with one of {}.",
            ManagedService::all().map(ManagedService::name).join(", ")
        );
        // A cluster or `--mode` settles how a primary is replaced, so a warning is enough.
        if is_cluster || options.mode.is_some() {
            notes.warn(question);
        } else {
            notes.possible_problem(format!(
                "{question} Otherwise, add their valkey.conf or pass --mode."
            ));
            return;
        }
    }

    for refusal in &inputs.refusals {
        // A service forbids commands and hides its replicas. Only its topology is indispensable.
        if platform.is_some() && (!lacks_topology || lacks_config(refusal)) {
            notes.assume(format!(
                "{}, as is usual on a managed service.",
                refusal.text
            ));
        } else {
            inputs.report_refusal(&refusal.text, refusal.place.server.as_deref(), notes);
        }
    }
}

/// Returns whether a server's error says that it has no `CONFIG`.
fn lacks_config(refusal: &InputLine) -> bool {
    let error = refusal.text.to_ascii_lowercase().replace(['\'', '`'], "");
    error.contains("unknown command config")
}
