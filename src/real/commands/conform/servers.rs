//! The `--server` binaries that `rebound conform` runs under the simulator's virtual clock.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use itertools::Itertools;
use rebound_cli::exit::Failure;
use rebound_cli::output::print_warning;
use rebound_conform::ServerBinary;
use rebound_host::ServerBinarySelection;
use rebound_sim::scenario::{Action, LiveUnsupportedFeature, Plan, SENTINEL};
use rebound_sim::valkey::Behaviour;

/// The binaries of one comparison, as indices of the values of `--server`.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct BinaryAssignment {
    default: usize,
    /// The binaries on which named processes start.
    overrides: Vec<(String, usize)>,
    /// The binaries to which restarts change.
    restarts: BTreeSet<usize>,
}

impl BinaryAssignment {
    fn uniform(default: usize) -> BinaryAssignment {
        BinaryAssignment {
            default,
            ..BinaryAssignment::default()
        }
    }

    /// Assigns the default binary to every process that has no override. Otherwise the process
    /// would start with whichever of the restarts' binaries is nearest to the scenario's version.
    fn pin_default(&mut self, plan: &Plan) {
        let nodes = plan.nodes.iter().map(|node| node.name.as_str());
        for name in nodes.chain(plan.sentinel.as_ref().map(|_| SENTINEL)) {
            if self.overrides.iter().all(|(other, _)| other != name) {
                self.overrides.push((name.to_owned(), self.default));
            }
        }
    }
}

/// The values of `--server`, all of which can run in virtual time.
pub struct VirtualTimeServerBinaries {
    pub(super) binaries: Vec<ServerBinary>,
    /// The paths as given. A server takes its mode from its file name, so links are not resolved.
    programs: Vec<PathBuf>,
    /// Probing starts the binaries, so it happens once for each assignment.
    probed: RefCell<BTreeMap<BinaryAssignment, &'static Behaviour>>,
}

impl VirtualTimeServerBinaries {
    /// Finds the `given` binaries, and checks that they can run in virtual time.
    pub fn find(given: &[PathBuf], forced: Option<&'static Behaviour>) -> Result<Self, Failure> {
        let paths: Vec<_> = given.iter().map(|given| locate(given)).try_collect()?;
        let binaries = paths.iter().map(|path| ServerBinary::find(path, forced));
        let absolute = |path: &PathBuf| std::path::absolute(path).unwrap_or_else(|_| path.clone());
        let servers = VirtualTimeServerBinaries {
            binaries: binaries.try_collect().map_err(Failure::usage)?,
            programs: paths.iter().map(absolute).collect(),
            probed: RefCell::default(),
        };
        for server in 0..paths.len() {
            servers.behaviour(BinaryAssignment::uniform(server))?;
        }
        Ok(servers)
    }

    fn behaviour(&self, assignment: BinaryAssignment) -> Result<&'static Behaviour, Failure> {
        let mut probed = self.probed.borrow_mut();
        if let Some(version) = probed.get(&assignment) {
            return Ok(version);
        }
        let program = |server: &usize| self.programs[*server].clone();
        let mut selection = ServerBinarySelection::new(program(&assignment.default));
        let overrides = assignment.overrides.iter();
        let overrides = overrides.map(|(name, server)| (name.clone(), program(server)));
        selection.overrides = overrides.collect();
        selection.alternatives = assignment.restarts.iter().map(program).collect();
        if probed.is_empty() {
            selection.warn = print_warning;
        }
        let version = selection.behaviour().map_err(Failure::usage)?;
        probed.insert(assignment, version);
        Ok(version)
    }

    /// Returns the real servers for `plan`, with `server` as the default binary.
    ///
    /// A node with its own `version` gets the first binary of that version. If no binary has
    /// that version, or the initial sync would fail, the field is removed from `plan` and reported
    /// as ignored.
    pub(super) fn assign_binaries(
        &self,
        server: usize,
        plan: &mut Plan,
    ) -> Result<(&'static Behaviour, Vec<LiveUnsupportedFeature>), Failure> {
        let mut assignment = BinaryAssignment::uniform(server);
        let mut left_out = Vec::new();

        // The binary's own version decides whether it can sync, even if `--version` names another.
        let binary = &self.binaries[server];
        let default = Behaviour::of_server(&binary.version_line).unwrap_or(binary.version);

        for index in 0..plan.nodes.len() {
            let Some(version) = plan.nodes[index].version else {
                continue;
            };
            let why = match self.find_version(version, 0..self.binaries.len()) {
                None => format!("no --server has version {}", version.name),
                Some(_) if !can_sync(plan, index, default) => {
                    format!(
                        "a replica cannot load its primary's snapshot with version {}",
                        version.name
                    )
                }
                Some(other) => {
                    assignment
                        .overrides
                        .push((plan.nodes[index].name.clone(), other));
                    continue;
                }
            };

            plan.nodes[index].version = None;
            let place = format!("nodes[{index}].version");
            left_out.push(LiveUnsupportedFeature { place, why });
        }

        left_out.extend(self.assign_restarts(plan, &mut assignment));
        Ok((self.behaviour(assignment)?, left_out))
    }

    /// Chooses a binary for each restart that changes the server version, among the binaries that
    /// the nodes start with. If no binary matches, the node keeps its version in the model too, so
    /// that both sides run the same scenario. Returns the restarts that have no match.
    fn assign_restarts(
        &self,
        plan: &mut Plan,
        assignment: &mut BinaryAssignment,
    ) -> Vec<LiveUnsupportedFeature> {
        let others = assignment.overrides.iter().map(|(_, server)| *server);
        let running: Vec<usize> = [assignment.default].into_iter().chain(others).collect();
        let has_one_binary = running.iter().all(|server| *server == assignment.default);

        let mut left_out = Vec::new();
        for (index, step) in plan.timeline.iter_mut().enumerate() {
            let Action::RestartWith(_, changes) = &mut step.action else {
                continue;
            };
            let Some(version) = &changes.version else {
                continue;
            };
            let Some(server) = self.find_version(version.version, running.iter().copied()) else {
                left_out.push(LiveUnsupportedFeature {
                    place: format!("timeline[{index}].do.restart.version"),
                    why: format!("no server in this comparison has version {}", version.name),
                });
                changes.version = None;
                continue;
            };
            if has_one_binary {
                changes.version = None;
            } else {
                assignment.restarts.insert(server);
            }
        }

        if !assignment.restarts.is_empty() {
            assignment.pin_default(plan);
        }
        left_out
    }

    /// Returns the first of `servers` whose binary has the version of `version`.
    fn find_version(
        &self,
        behaviour: &Behaviour,
        mut servers: impl Iterator<Item = usize>,
    ) -> Option<usize> {
        servers.find(|server| {
            Behaviour::of_server(&self.binaries[*server].version_line).is_some_and(|version| {
                version.base == behaviour.base && behaviour == behaviour.plain_release()
            })
        })
    }
}

/// Looks up a bare name in `PATH`, unless this directory has such a file.
fn locate(given: &Path) -> Result<PathBuf, Failure> {
    if given.exists() {
        return Ok(given.to_owned());
    }
    rebound_host::find_server(given)
        .map_err(|why| Failure::usage(format!("--server {}: the program {why}", given.display())))
}

/// Returns whether the node at `index` can sync from its primary, and its replicas from it.
fn can_sync(plan: &Plan, index: usize, default: &Behaviour) -> bool {
    let base = |node: usize| {
        plan.nodes[node]
            .version
            .map_or(default.base, |version| version.base)
    };
    let links = plan.nodes.iter().enumerate();
    links
        .filter_map(|(replica, node)| Some((replica, usize::from(node.replica_of?.0))))
        .filter(|(replica, primary)| *replica == index || *primary == index)
        .all(|(replica, primary)| base(replica).can_sync_from(base(primary)))
}
