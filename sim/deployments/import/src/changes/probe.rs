//! The readiness probe that waits for replication, with the container's own command-line client.

use itertools::Itertools;
use rebound_advice::steps::readiness_command;

use super::draft::{EditedInputs, LineEdit};
use super::settings::new_field;
use crate::deployment::ImportedDeployment;
use crate::files::containers::ContainerSpec;
use crate::files::{InfoOutput, InitInputs};
use crate::process::{ProcessConfig, ReadinessState};
use crate::source::is_listed;

/// Returns the command with which the first server's container reaches it.
pub(crate) fn cli_of(deployment: &ImportedDeployment, draft: &EditedInputs) -> String {
    let is_redis = |info: &InfoOutput| {
        info.version()
            .is_some_and(|version| version.starts_with("redis"))
    };

    if let Some(cli) = draft
        .processes(false)
        .find_map(|process| container_cli(draft, process))
    {
        cli
    } else if deployment.server_infos.iter().any(is_redis) {
        "redis-cli".to_owned()
    } else {
        "valkey-cli".to_owned()
    }
}

/// Returns the client and the options with which a probe of the container sends `PING`.
fn probed_cli(spec: &ContainerSpec) -> Option<String> {
    spec.probes.iter().find_map(|probe| {
        let words = probe
            .command
            .iter()
            .flat_map(|word| word.text.split_whitespace())
            .collect_vec();
        let start = words
            .iter()
            .position(|word| is_listed(word, "redis-cli valkey-cli /*-cli"))?;
        let length = words[start..]
            .iter()
            .position(|word| word.eq_ignore_ascii_case("ping"))?;

        let call = words[start..start + length].join(" ");
        // The call must not depend on the rest of a script, such as its variables.
        let is_whole = !call.contains([';', '|', '&', '\\'])
            && words[..start].iter().all(|word| !word.contains('='));
        is_whole.then_some(call)
    })
}

fn container_cli(draft: &EditedInputs, process: &ProcessConfig) -> Option<String> {
    let (facts, spec) = draft.container_of(process)?;
    if let Some(call) = probed_cli(spec).filter(|call| !draft.secrets.may_hold_secret(call)) {
        return Some(call);
    }

    let product = match &facts.program {
        Some(program) if program.text.ends_with("redis-server") => "redis",
        Some(_) | None => spec.image.product(),
    };
    let port = process.value("port").unwrap_or_default();
    match port.parse::<u16>().ok() {
        None | Some(0 | 6379) => Some(format!("{product}-cli")),
        Some(port) => Some(format!("{product}-cli -p {port}")),
    }
}

/// Returns whether `cli` has any login that the server needs. A probe that only sends `PING` passes
/// without one, whereas the new one would stall the rollout.
fn can_log_in(cli: &str, process: &ProcessConfig, spec: &ContainerSpec) -> bool {
    let needs_login =
        process.sets("requirepass") || process.sets("user") || process.sets("aclfile");
    let has_variable = spec.variables.exports_suffix("CLI_AUTH");
    !needs_login || has_variable || cli.contains(" -a ") || cli.contains(" --pass ")
}

fn waits(process: &ProcessConfig) -> bool {
    process
        .container
        .as_ref()
        .is_some_and(|facts| facts.readiness.state == ReadinessState::InSync)
}

/// Gives each server's pod the probe. Returns a sentence for those that no diff can change.
pub(crate) fn wait_for_replication(draft: &mut EditedInputs) -> Option<String> {
    let mut places = Vec::new();
    for index in 0..draft.inputs.declared.len() {
        let process = &draft.inputs.declared[index];
        let Some(facts) = process.container.as_ref().filter(|facts| facts.is_pod) else {
            continue;
        };
        let place = format!("{} ({})", facts.workload, facts.place);
        if process.is_sentinel || waits(process) || places.contains(&place) {
            continue;
        }

        let edits = edits(draft, process).unwrap_or_default();
        let is_right = |before: &InitInputs, after: &InitInputs| {
            waits(&after.declared[index]) && fatal_probes(before) == fatal_probes(after)
        };
        let file = facts.place.file.clone();
        if !draft.apply_first(edits, is_right) {
            draft.leave_to_owner(&file);
            places.push(place);
        }
    }

    if places.is_empty() {
        return None;
    }
    Some(format!(
        "The field is `readinessProbe.exec.command` of {}.",
        places.join(", ")
    ))
}

/// Returns the words of the probes that restart a container, which can share a YAML anchor with the
/// readiness probe.
fn fatal_probes(inputs: &InitInputs) -> Vec<&str> {
    let containers = inputs.pods.iter().flat_map(|pod| &pod.containers);
    let probes = containers
        .flat_map(|spec| &spec.probes)
        .filter(|probe| probe.is_fatal);
    probes
        .flat_map(|probe| &probe.command)
        .map(|word| &*word.text)
        .collect()
}

fn edits(draft: &EditedInputs, process: &ProcessConfig) -> Option<Vec<LineEdit>> {
    let (facts, spec) = draft.container_of(process)?;
    let cli = container_cli(draft, process)?;
    if !can_log_in(&cli, process, spec) {
        return None;
    }
    // A JSON string is also a YAML scalar.
    let script = serde_json::to_string(&readiness_command(&cli)).ok()?;
    let list = format!("[\"sh\", \"-c\", {script}]");

    let probe = spec
        .probes
        .iter()
        .find(|probe| probe.field == "readinessProbe")?;
    let Some(first) = probe.command.first() else {
        // A period shows a probe of another kind, such as `tcpSocket`.
        let has_probe = facts.readiness.period > 0;
        let field = format!("readinessProbe: {{exec: {{command: {list}}}}}");
        return (!has_probe).then(|| new_field(draft, spec, &field));
    };

    let lines = draft.lines_at(&first.place);
    let line = lines.first()?;
    if !line.text.trim_start().starts_with("- ") {
        let brackets = line.text.find('[')?..line.text.rfind(']')? + 1;
        return (!brackets.is_empty()).then(|| vec![line.replace(brackets, &list)]);
    }

    let item = format!("{}- ", line.indentation());
    let rest_of_item = format!("{} ", line.indentation());
    let old = lines
        .iter()
        .take_while(|next| next.text.starts_with(&item) || next.text.starts_with(&rest_of_item));
    let mut edit = line.insert_above(&format!("- sh\n- -c\n- {script}"));
    edit.old.end = old.last()?.index + 1;
    Some(vec![edit])
}
