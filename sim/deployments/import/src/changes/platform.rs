//! The commands with which Kubernetes and Compose bring edits to one process at a time.
//!
//! `tests/system/platform_steps.py` gives each of them to a real control plane, or to Compose.

use std::path::Path;

use itertools::Itertools;
use rebound_advice::steps::{ChangeSite, PendingRollout, PlatformSteps};
use rebound_sim::scenario::{shell_path, shell_word};

use super::draft::EditedInputs;
use super::workloads::{OwnerWorkload, STATEFUL_SET};
use crate::process::ContainerFacts;

/// The API server has filled in `rollingUpdate`, and rejects it beside `OnDelete`.
const ON_DELETE: &str = "updateStrategy: {type: OnDelete, rollingUpdate: null}";

const DEPLOYMENT: &str = "Deployment";

/// `Recreate` stops all pods together, and the default stops or starts a quarter of them.
const ONE_BY_ONE: &str =
    "strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}";

/// Returns the steps for the workloads that `pending` restarts.
pub fn steps(draft: &EditedInputs, site: &ChangeSite, pending: &PendingRollout) -> PlatformSteps {
    let nodes = OwnerWorkload::all(draft, false);
    let mut workloads = Vec::new();
    if pending.restarts_nodes {
        workloads.extend(&nodes);
    }
    if pending.restarts_sentinels {
        workloads.extend(OwnerWorkload::all(draft, true));
    }
    let workloads = workloads
        .into_iter()
        .unique_by(|workload: &OwnerWorkload<'_>| &workload.facts.workload)
        .collect_vec();

    let Some(first) = workloads.first() else {
        return site.platform.clone();
    };
    let mut steps = PlatformSteps {
        obstacle: workloads
            .iter()
            .find_map(|workload| obstacle(draft, site, *workload)),
        ..PlatformSteps::default()
    };
    if steps.obstacle.is_some() {
        return steps;
    }

    if !first.facts.is_pod {
        steps.replacement.push(
            "You restart one container at a time, with `docker compose up -d --no-deps --build \
             --force-recreate <service>` and your usual `-f` options. A plain `up` would replace \
             all at once."
                .to_owned(),
        );
        return steps;
    }

    steps.changes_addresses = true;
    for &workload in &workloads {
        if workload.pod.kind == STATEFUL_SET {
            hold_stateful_set(workload, &mut steps);
        } else {
            hold_deployment(workload, &mut steps);
        }
    }
    if pending.adds_volumes {
        recreate_with_claims(&nodes, &mut steps);
    }

    let deploy = deploy_phrase(draft, &workloads);
    if !steps.deployment.is_empty() || workloads.iter().all(|own| own.pod.is_updated_on_delete) {
        steps.deployment.push(format!(
            "Deploy {deploy}. No pod may restart yet. If one does, correct the edits of this \
             step at once, and begin again at step 1."
        ));
    }
    if !steps.restoration.is_empty() {
        steps.restoration.push(format!("Deploy {deploy}."));
    }
    steps
}

/// Returns the reason why no steps make `workload` replace one process at a time, the primary last.
fn obstacle(
    draft: &EditedInputs,
    site: &ChangeSite,
    workload: OwnerWorkload<'_>,
) -> Option<String> {
    let is_own = |facts: &ContainerFacts| facts.workload == workload.facts.workload;
    let pods = draft.inputs.pods.iter().filter(|pod| is_own(&pod.facts));
    let has_several = pods.count() > 1;

    // The steps fail back to a configured primary before they restart the replicas.
    let has_sentinels = draft.processes(true).next().is_some();
    let has_open_roles = has_sentinels && site.configured_primary.is_none();
    let may_have_primary = draft.processes(false).any(|process| {
        let may_be_primary = has_open_roles || !process.sets("replicaof");
        may_be_primary && process.container.as_ref().is_some_and(is_own)
    });

    let kind = &*workload.pod.kind;
    let reason = if !workload.facts.is_pod {
        has_several.then_some("Compose replaces all of its containers together")?
    } else if kind == DEPLOYMENT && has_several && may_have_primary {
        "its controller can replace the primary before the replicas"
    } else if kind == DEPLOYMENT || kind == STATEFUL_SET {
        return None;
    } else {
        "no tested commands make that kind replace one pod at a time"
    };
    Some(format!(
        "Rebound has no steps that deploy the edits to {}, because {reason}. Restarts together can \
         erase the data or end all writes. Deploy the edits only once you can replace one process at \
         a time, and move the primary's role as docs/operators/procedures.md describes.",
        workload.title()
    ))
}

/// Returns the start of a command for the namespace of `workload`.
fn kubectl(workload: OwnerWorkload<'_>) -> String {
    match &workload.facts.namespace {
        Some(namespace) => format!("kubectl -n {}", shell_word(namespace)),
        None => "kubectl".to_owned(),
    }
}

fn hold_stateful_set(workload: OwnerWorkload<'_>, steps: &mut PlatformSteps) {
    let kubectl = kubectl(workload);
    steps.replacement.push(format!(
        "You restart a pod of a StatefulSet with `{kubectl} delete pod <pod>`."
    ));
    if workload.pod.is_updated_on_delete {
        return;
    }

    // A `kubectl patch` would not do, because the next `apply` can undo it.
    let title = workload.title();
    steps.deployment.push(format!(
        "Set `{ON_DELETE}` in the `spec` of {title}, so that only you replace its pods."
    ));

    let name = shell_word(&workload.facts.workload);
    steps.restoration.extend([
        format!(
            "Check that `{kubectl} get statefulset {name} -o 'jsonpath={{.status.updatedReplicas}}'` \
             prints the number of its pods. Otherwise a rollout would follow, so first repeat the \
             restarts for the pods that you have missed."
        ),
        format!("Restore the former `updateStrategy` of {title}."),
    ]);
}

/// A Deployment has no `OnDelete`, and a paused one replaces a deleted pod with its old template.
fn hold_deployment(workload: OwnerWorkload<'_>, steps: &mut PlatformSteps) {
    let kubectl = kubectl(workload);
    let title = workload.title();
    let name = shell_word(&format!("deployment/{}", workload.facts.workload));

    steps.deployment.extend([
        format!("Run `{kubectl} rollout pause {name}`."),
        format!(
            "Set `{ONE_BY_ONE}` in the `spec` of {title}, so that it replaces one pod at a time."
        ),
        format!(
            "Set `minReadySeconds: 30` in the `spec` of {title}, or longer than a full resync \
             takes, so that each new pod joins before the next is replaced."
        ),
    ]);
    steps.replacement.push(format!(
        "At the first restart in {title}, you run `{kubectl} rollout resume {name}`. If that \
         replaces no pod, restart each with `{kubectl} delete pod <pod>`."
    ));
    steps.restoration.extend([
        format!(
            "Wait until `{kubectl} rollout status {name}` ends. Until then, another strategy would \
             apply to the remaining pods."
        ),
        format!("Restore the former `strategy` of {title}."),
    ]);
}

/// The controller visits the pods by ascending ordinal, and gives up at the first that lacks its
/// claim (`processReplica`, Kubernetes 1.34). It therefore recreates none with a higher ordinal.
fn recreate_with_claims(nodes: &[OwnerWorkload<'_>], steps: &mut PlatformSteps) {
    for &node in nodes {
        steps.deployment.push(format!(
            "`volumeClaimTemplates` is immutable, so run `{} delete statefulset {} \
             --cascade=orphan`. Without that option, it deletes all pods and their data.",
            kubectl(node),
            shell_word(&node.facts.workload)
        ));
    }

    steps.first_node = nodes.first().map(|node| node.facts.host.clone());
    steps.replacement.push(
        "Restart the pods of a StatefulSet by ascending ordinal. Kubernetes does not recreate a \
         pod while one with a lower ordinal lacks its volume. If the configured primary does not \
         have the ordinal 0, do not begin."
            .to_owned(),
    );
}

/// Returns a phrase that follows "Deploy".
fn deploy_phrase(draft: &EditedInputs, workloads: &[OwnerWorkload<'_>]) -> String {
    let is_manifest = |file: &&str| {
        let extension = Path::new(file).extension().unwrap_or_default();
        ["yaml", "yml", "json"].iter().any(|own| extension == *own)
    };
    let edited = draft
        .touched_files()
        .map(String::as_str)
        .filter(is_manifest);
    let of_workloads = workloads.iter().map(|workload| &*workload.facts.place.file);
    let files = edited.chain(of_workloads).unique().collect_vec();

    // The manifests may have come through a pipe.
    if !files.iter().all(|file| Path::new(file).is_file()) {
        return "the manifests in your usual way".to_owned();
    }
    let mut options = files.iter().map(|file| format!("-f {}", shell_path(file)));
    format!(
        "the manifests with `kubectl apply {}`, or in your usual way",
        options.join(" ")
    )
}
