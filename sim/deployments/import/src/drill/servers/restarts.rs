//! The effects of stopping and restarting a container, and those that a drill cannot reproduce.

use itertools::Itertools;
use rebound_engine::Duration;
use rebound_sim::scenario::Plan;
use rebound_trial::catalogue::StoppedProcesses;

use super::DrillServers;
use crate::defect::{DefectKind, DeploymentDefect, FactOrigin};
use crate::deployment::settings::ImportedSettings;
use crate::deployment::topology::ImportedNode;
use crate::notes::{ImportNotes, RUN_SCRIPTS, UnknownScope, UnreadKind};
use crate::options::{DeploymentMode, FailoverKind, ImportOptions};
use crate::process::{
    ContainerFacts, RestartPolicy, SecondStart, SigtermReceiver, UpdateStrategy, VolumeLifetime,
};

impl DrillServers {
    /// Returns whether `drill` can restart each process. The nodes come first.
    pub(super) fn restarted(&self, drill: FailoverKind) -> Vec<bool> {
        let machines = self.shared_machines();
        let rolled = self.rolled_sentinels();
        let is_restarted = |index: usize| match drill.stops() {
            StoppedProcesses::None | StoppedProcesses::OneForGood => false,
            StoppedProcesses::Primary | StoppedProcesses::PrimaryBriefly => index == 0,
            StoppedProcesses::Host => {
                let is_beside_primary = machines[0].is_some() && machines[index] == machines[0];
                index == 0 || self.has_one_host() || is_beside_primary
            }
            StoppedProcesses::EachInTurn => {
                index < self.nodes.len()
                    || machines[index].is_some()
                    || rolled.contains(&format!("sentinel/{}", index - self.nodes.len()))
            }
            StoppedProcesses::Zone | StoppedProcesses::All => true,
            StoppedProcesses::MostVoters => index > 0,
        };
        (0..machines.len()).map(is_restarted).collect()
    }

    /// Reports a failed primary that returns without `nodes.conf`. Its replica serves the clients, so
    /// no figure shows the missing node, unless the drill replaces all pods.
    pub(super) fn check_membership(&self, drill: FailoverKind, notes: &mut ImportNotes) {
        if self.mode == DeploymentMode::Cluster
            && self.restarted(drill)[0]
            && !UnknownScope::Shutdown.includes(drill)
            && !notes.is_ignored("nodes.conf")
        {
            notes.unknown(format!(
                "{} returns without nodes.conf, outside the cluster, and no check judges whether it \
                 rejoins. If something adds it again, pass --ignore nodes.conf.",
                self.nodes[0].name
            ));
        }
    }

    /// Reports the container probes that a healthy server of `plan` may fail.
    pub(crate) fn check_container_probes(
        &self,
        plan: &Plan,
        drill: FailoverKind,
        notes: &mut ImportNotes,
    ) {
        let listens = |port: &u16| {
            // 26379 is Sentinel's default port.
            let is_sentinel_port = *port == 26_379 && !self.sentinels.is_empty();
            is_sentinel_port
                || self
                    .settings()
                    .any(|settings| settings.network.may_listen_on(&port.to_string()))
        };

        for (index, settings) in self.settings().enumerate() {
            let Some(facts) = settings.pod() else {
                continue;
            };
            if !facts.readiness.ports.iter().all(listens) {
                notes.unread(UnreadKind::Field, &facts.place, "tcpSocket");
            }

            // The remaining tests concern servers, which come before the Sentinels.
            let Some(node) = plan.nodes.get(index) else {
                continue;
            };
            if let Some(place) = &facts.readiness.replica_probe
                && node.replica_of.is_none()
            {
                notes.unknown(format!(
                    "{place}: a primary has no master_link_status, so it may never be ready. Let \
                     the probe accept role:master too."
                ));
            }

            for (field, seconds) in &facts.readiness.deadlines {
                if node.config.dataset_load > Duration::secs((*seconds).into())
                    && UnknownScope::Restart.includes(drill)
                    && !notes.is_ignored(field)
                {
                    notes.unknown(format!(
                        "{}: the {field} can restart a server that is still loading. Raise its \
                         failureThreshold, or pass --ignore {field} if it accepts LOADING.",
                        facts.place
                    ));
                }
            }
        }
    }

    /// Notes what the containers' hooks and start scripts would do in `drill`.
    pub(crate) fn check_restarts(
        &self,
        drill: FailoverKind,
        options: &ImportOptions,
        notes: &mut ImportNotes,
    ) {
        let restarted = self.restarted(drill);
        let stops_all = drill.stops() == StoppedProcesses::All;

        for (index, settings) in self.settings().enumerate() {
            let Some(facts) = &settings.container else {
                continue;
            };
            if !restarted[index] {
                continue;
            }

            let is_node = index < self.nodes.len();
            if drill.is_rolling() || stops_all {
                check_stop(facts, is_node, notes);
            }

            // A readiness probe matters only if the next pod waits for it.
            let starts_in_order = stops_all && facts.starts_in_order && !options.has_scripts;
            let waits_for_readiness = drill.is_rolling() || starts_in_order;
            if is_node
                && waits_for_readiness
                && let Some(place) = &facts.readiness.opaque_probe
            {
                notes.unread(UnreadKind::Field, place, "readinessProbe");
            }

            if options.adds_restart_policy && facts.restart == RestartPolicy::ByHand {
                notes.warn_of_first(
                    &facts.workload,
                    "has no restart policy, but the drill shows what one would do.",
                );
            }

            check_second_start(facts, options, notes);
            if is_node {
                check_kept_files(facts, drill, notes);
            }
        }
    }
}

/// Reports a start script that does not repeat its first start when the container restarts.
fn check_second_start(facts: &ContainerFacts, options: &ImportOptions, notes: &mut ImportNotes) {
    let place = &facts.place;
    let name = &facts.workload;

    if facts.second_start == SecondStart::Exits && !options.has_scripts {
        notes.problem_at(
            place,
            format!(
                "With the manifest's variables, the start script of {name} exits once the files of \
                 an earlier start exist, so a restarted container never returns."
            ),
        );
    } else if facts.second_start == SecondStart::Unknown {
        // Only replies show the result of the first start, so there is no second to compare.
        if facts.has_script_doubt {
            notes.unknown_in_script_at(
                "start",
                place,
                format!(
                    "no reply shows what the start script of {name} does at a restart. \
                     {RUN_SCRIPTS}."
                ),
            );
        }
    } else if facts.second_start != SecondStart::Same {
        notes.unknown_in_script_at(
            "start",
            place,
            format!(
                "the start script of {name} acts differently at a restart, but the drill keeps \
                 the first settings. {RUN_SCRIPTS}."
            ),
        );
    }
}

/// Reports the files that a server finds again in the drill, but may not find in the deployment.
fn check_kept_files(facts: &ContainerFacts, drill: FailoverKind, notes: &mut ImportNotes) {
    let place = &facts.place;
    let name = &facts.workload;

    if let Some(file) = &facts.erased_file {
        notes.unknown_in_script_at(
            "start",
            place,
            format!(
                "a script of {name} removes or overwrites {file} before the server starts, but the \
                 drill keeps it. Leave the file alone. {RUN_SCRIPTS} to measure the loss."
            ),
        );
    }

    // A crash restarts the container on the same host.
    let may_move = !drill.properties().is_single_crash();
    if facts.has_host_volume && may_move && !notes.is_ignored("hostPath") {
        notes.unknown(format!(
            "{place}: {name} keeps {} on its host, so a pod that moves to another host starts empty, \
             or with another pod's files. Use a claim, or pass --ignore hostPath if no pod can move.",
            facts.directory
        ));
    }
}

/// Reports the ways in which a container stops differently from a server that gets `SIGTERM`.
fn check_stop(facts: &ContainerFacts, is_node: bool, notes: &mut ImportNotes) {
    let place = &facts.place;
    let name = &facts.workload;

    if let Some(hook) = &facts.pre_stop_hook {
        notes.unknown_in_script_at(
            "pre-stop",
            hook,
            format!("the drill skips the pre-stop hook of {name}. {RUN_SCRIPTS}."),
        );
    }

    match facts.sigterm {
        SigtermReceiver::Nobody if is_node && facts.pre_stop_hook.is_none() => notes.warn(format!(
            "A shell keeps SIGTERM from the server of {name}, which is therefore killed without \
             a shutdown. Start it in the foreground, with exec."
        )),
        SigtermReceiver::Nobody | SigtermReceiver::Trap if is_node => notes.unknown(format!(
            "{place}: a shell gets the SIGTERM for {name}, but the drill sends it to the server. \
             Start the server in the foreground, with exec."
        )),
        SigtermReceiver::Server | SigtermReceiver::Nobody | SigtermReceiver::Trap => {}
    }
}

/// Returns whether a restart in `drill` loses the files of a server, and tells the user.
pub(super) fn loses_data(
    node: &ImportedNode,
    drill: FailoverKind,
    notes: &mut ImportNotes,
) -> bool {
    let settings = &node.settings;
    let Some(facts) = settings
        .container
        .as_ref()
        .filter(|facts| facts.storage != VolumeLifetime::Persistent)
    else {
        return false;
    };

    // Without its configuration file, its data directory is not known.
    if facts.is_uncertain && facts.missing_file.is_some() && !facts.lacks_any_volume {
        return false;
    }

    if !facts.is_uncertain || facts.lacks_any_volume {
        let directory = if facts.is_uncertain {
            "its `dir`"
        } else {
            &facts.directory
        };
        let consequence = if facts.keeps_only_identity {
            "empty, but still owns its slots"
        } else if settings.is_cluster() {
            "afresh, with a new ID, outside the cluster"
        } else {
            "empty"
        };
        let fix = match &facts.unmounted_claim {
            Some(claim) => format!("Mount the claim {claim}, which no container uses,"),
            None => "Mount one".to_owned(),
        };
        let text = format!(
            "{} has no persistent volume for its data, so a replacement starts {consequence}. \
             {fix} at {directory}.",
            facts.workload
        );

        // A replica copies its primary again.
        if node.replica_of.is_none() {
            notes.defect(DefectKind::NoVolume, &facts.place, text);
        } else {
            notes.warn(text);
        }
    }

    let survives = facts.storage == VolumeLifetime::Pod && drill.properties().is_single_crash();
    if survives {
        notes.assume("A crash restarts only the container, which keeps its emptyDir.");
    }
    !survives
}

/// Returns the container of a server whose saved data is in no volume that Compose attaches again.
fn with_unnamed_volume(node: &ImportedNode) -> Option<&ContainerFacts> {
    let settings = &node.settings;
    let saves_nothing = settings
        .config
        .get("save")
        .is_some_and(|points| points == "")
        && settings
            .config
            .get("appendonly")
            .is_none_or(|value| value != true);

    let facts = settings.container.as_ref()?;
    let has_state = settings.is_cluster() || !saves_nothing;
    (facts.has_unnamed_volume && !facts.is_uncertain && has_state).then_some(facts)
}

impl DrillServers {
    /// Reports the servers that can be primaries, and that lose their data in `docker compose down`.
    pub(super) fn check_unnamed_volumes(&self, notes: &mut ImportNotes) {
        let fails_over = self.mode != DeploymentMode::Standalone;
        let mut containers = self
            .nodes
            .iter()
            .filter(|node| node.replica_of.is_none() || (fails_over && self.is_promotable(node)))
            .filter_map(with_unnamed_volume)
            .unique_by(|facts| &facts.workload);
        let Some(first) = containers.next() else {
            return;
        };

        let others = containers.map(|facts| &facts.workload).join(", ");
        let advice = if others.is_empty() {
            "Mount a named volume there.".to_owned()
        } else {
            format!("Mount a named volume there, and another in each of {others}.")
        };
        let text = format!(
            "{} keeps {} in no named volume or host directory. The drills keep it in a restart, but \
             after `docker compose down` the server starts empty. {advice}",
            first.workload, first.directory
        );
        notes.assume(&text);
        notes.defects.push(DeploymentDefect {
            kind: DefectKind::UnnamedVolume,
            origins: vec![FactOrigin::Read(first.place.to_string())],
            setting: None,
            text,
        });
    }
}

/// Returns whether a Sentinel restarts with a new ID, and tells the user.
pub(super) fn loses_identity(
    settings: &ImportedSettings,
    drill: FailoverKind,
    sentinels: usize,
    notes: &mut ImportNotes,
) -> bool {
    let Some(facts) = settings
        .container
        .as_ref()
        .filter(|facts| facts.storage != VolumeLifetime::Persistent || facts.resets_config)
    else {
        return false;
    };

    let place = &facts.place;
    let name = &facts.workload;

    // In such a rollout, no peer keeps the state.
    let stops_all =
        drill.is_rolling() && (sentinels == 1 || facts.update == UpdateStrategy::Recreate);
    if drill.stops() != StoppedProcesses::All && !stops_all {
        notes.assume(format!(
            "A restarted Sentinel of {name} has lost its state, and gets it back from its peers. \
             Only a drill that stops all Sentinels simulates the loss."
        ));
        return false;
    }

    let has_fixed_id = settings.network.get("sentinel myid").is_some();
    if has_fixed_id {
        notes.unknown_in_script_at(
            "start",
            place,
            format!(
                "a restarted Sentinel of {name} keeps its ID but loses its state, while the \
                 drill keeps both. {RUN_SCRIPTS}."
            ),
        );
    } else if !facts.is_uncertain {
        notes.warn_of_first(
            name,
            "does not keep its sentinel.conf, so a Sentinel restarts afresh, with a new ID. Put \
             each Sentinel's file in a persistent directory, and write it only if it is missing.",
        );
    }
    !has_fixed_id
}
