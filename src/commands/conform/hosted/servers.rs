//! The `--server` binaries that `rebound conform` runs under the simulator's virtual clock.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::PathBuf;

use rebound_conform::live::ServerBinary;
use rebound_host::ServerBinarySelection;
use rebound_sim::scenario::{Plan, TimelineAction};
use rebound_sim::valkey::Behaviour;

use crate::commands::conform::list::LiveUnsupportedFeature;
use crate::exit::Failure;
use crate::output::print_message;

/// The index of a default binary, and of the binary of each node that has another.
type BinaryAssignment = (usize, Vec<(String, usize)>);

/// The values of `--server`, all of which can run in virtual time.
pub struct VirtualTimeServerBinaries {
    pub(super) binaries: Vec<ServerBinary>,
    /// The paths as given. A server takes its mode from its file name, so links are not resolved.
    programs: Vec<PathBuf>,
    /// Probing starts the binaries, so it happens once for each assignment.
    probed: RefCell<BTreeMap<BinaryAssignment, &'static Behaviour>>,
}

impl VirtualTimeServerBinaries {
    /// Checks that `binaries`, which were found at `paths`, can run in virtual time.
    ///
    /// # Errors
    /// If the platform or a binary does not allow that.
    pub fn probe(
        paths: &[PathBuf],
        binaries: &[ServerBinary],
    ) -> Result<VirtualTimeServerBinaries, Failure> {
        let absolute = |path: &PathBuf| std::path::absolute(path).unwrap_or_else(|_| path.clone());
        let servers = VirtualTimeServerBinaries {
            binaries: binaries.to_vec(),
            programs: paths.iter().map(absolute).collect(),
            probed: RefCell::default(),
        };
        for server in 0..paths.len() {
            servers.behaviour((server, Vec::new()))?;
        }
        Ok(servers)
    }

    fn behaviour(&self, assignment: BinaryAssignment) -> Result<&'static Behaviour, Failure> {
        let mut probed = self.probed.borrow_mut();
        if let Some(behaviour) = probed.get(&assignment) {
            return Ok(behaviour);
        }
        let mut selection = ServerBinarySelection::new(&self.programs[assignment.0]);
        let overrides = assignment.1.iter();
        let overrides =
            overrides.map(|(node, server)| (node.clone(), self.programs[*server].clone()));
        selection.overrides = overrides.collect();
        if probed.is_empty() {
            selection.warn = |warning| print_message(&format!("warning: {warning}"));
        }
        let behaviour = selection.behaviour().map_err(Failure::usage)?;
        probed.insert(assignment, behaviour);
        Ok(behaviour)
    }

    /// Returns the real servers for `plan`, with `server` as the default binary.
    ///
    /// A node with its own `behaviour` gets the first binary of that version. If no binary has
    /// that version, or the initial sync would fail, the field is removed from `plan` and reported
    /// as ignored.
    pub(super) fn assign(
        &self,
        server: usize,
        plan: &mut Plan,
    ) -> Result<(&'static Behaviour, Vec<LiveUnsupportedFeature>), Failure> {
        let (mut overrides, mut left_out) = (Vec::new(), Vec::new());
        // The binary's own version decides whether it can sync, even if `--behaviour` names another.
        let binary = &self.binaries[server];
        let default = Behaviour::of_server(&binary.version).unwrap_or(binary.behaviour);
        for index in 0..plan.nodes.len() {
            let Some(own) = plan.nodes[index].behaviour else {
                continue;
            };
            let is_own = |binary: &ServerBinary| {
                Behaviour::of_server(&binary.version).is_some_and(|of| of.name == own.name)
            };
            let why = match self.binaries.iter().position(is_own) {
                None => format!("no --server has version {}", own.name),
                Some(_) if !can_sync(plan, index, default) => {
                    format!(
                        "a replica cannot load its primary's snapshot with version {}",
                        own.name
                    )
                }
                Some(other) => {
                    overrides.push((plan.nodes[index].name.clone(), other));
                    continue;
                }
            };
            plan.nodes[index].behaviour = None;
            let place = format!("nodes[{index}].behaviour");
            left_out.push(LiveUnsupportedFeature { place, why });
        }
        let others = overrides.iter().map(|(_, other)| &self.binaries[*other]);
        let running: Vec<_> = others.chain([binary]).collect();
        left_out.extend(remove_missing_upgrades(plan, &running));
        Ok((self.behaviour((server, overrides))?, left_out))
    }
}

/// Removes from the timeline's restarts each version that none of the `running` binaries has, and
/// returns their places. Otherwise only the model's side would change its version.
fn remove_missing_upgrades(
    plan: &mut Plan,
    running: &[&ServerBinary],
) -> Vec<LiveUnsupportedFeature> {
    let is_running = |name: &str| {
        (running.iter())
            .any(|binary| Behaviour::of_server(&binary.version).is_some_and(|of| of.name == name))
    };
    let mut left_out = Vec::new();
    for (index, step) in plan.timeline.iter_mut().enumerate() {
        if let TimelineAction::RestartWith(_, changes) = &mut step.action
            && let Some(version) = (changes.version).take_if(|to| !is_running(to.behaviour.name))
        {
            left_out.push(LiveUnsupportedFeature {
                place: format!("timeline[{index}].do.restart.behaviour"),
                why: format!("no server in this comparison has version {}", version.name),
            });
        }
    }
    left_out
}

/// Returns whether the node at `index` can sync from its primary, and its replicas from it.
fn can_sync(plan: &Plan, index: usize, default: &Behaviour) -> bool {
    let base = |node: usize| {
        plan.nodes[node]
            .behaviour
            .map_or(default.base, |own| own.base)
    };
    let links = plan.nodes.iter().enumerate();
    links
        .filter_map(|(replica, node)| Some((replica, usize::from(node.replica_of?.0))))
        .filter(|(replica, primary)| *replica == index || *primary == index)
        .all(|(replica, primary)| base(replica).can_sync_from(base(primary)))
}
