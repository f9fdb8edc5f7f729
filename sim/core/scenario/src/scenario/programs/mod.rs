//! The user's programs, which run in virtual time in place of a scenario's client groups.
//!
//! Only the command line names programs. [`Plan::with_programs`] puts their groups after the
//! modelled ones. A run is executed once and recorded, which shows how many clients each program
//! contains. The checks then read that recording, with the plan from
//! [`Plan::with_program_recording`].

mod address_map;
pub mod busy_loop;
pub mod control;
mod execution;
pub mod held_request;
mod interface;
pub mod journal;
pub mod key_patterns;
mod report;
pub mod requests;
mod server_error;
pub mod sockets;
mod tls;
mod waits;
pub mod wire_state;

pub use address_map::AddressMapping;
pub use execution::{FailedChild, PrintedLine, ProgramDependencies, ProgramExecution};
pub use interface::{ProgramEvent, ProgramInput, ProgramLauncher, RunChoices};
pub use report::{ProgramReport, split_program_option};
pub use server_error::ServerError;
pub use tls::CertificateScope;
pub use waits::{ConnectionStall, ConnectionWaits, StallKind};

use std::sync::Arc;

use rebound_client::ClientId;
use rebound_engine::{Duration, Time};
use rebound_net::HostId;
use rebound_server::text::no_such;
use rebound_server::valkey::{AddressBook, NodeId};

use super::external_clients::{ExternalClientIdentity, RecordedClients, external_group};
use super::plan::number_clients;
use super::{Action, ClientGroup, HostSelector, Plan, ScenarioError};

/// The target of a program that replaces all client groups.
pub const ALL_CLIENTS: &str = "clients";

/// The target of a program that administers the servers. The scenario need not have such a group.
pub const OPERATOR: &str = "operator";

/// The name of a variable that stands for the whole environment, as in `--env '*'`.
pub const ALL_VARIABLES: &str = "*";

/// The variable that holds the servers' password.
pub const PASSWORD_VARIABLE: &str = "REBOUND_PASSWORD";

/// The name of the scenario that stands in when the command line has only a program. That program
/// starts its own servers, and its exit code is the verdict.
pub const NO_SCENARIO: &str = "no-scenario";
/// The time between `SIGTERM` and `SIGKILL` for a program that outlives the scenario.
pub const EXIT_GRACE: Duration = Duration::secs(5);

/// The programs of a plan.
#[derive(Clone, Debug)]
pub struct ProgramPlan {
    /// The means to run them.
    pub launcher: Arc<dyn ProgramLauncher>,
    /// The plan without programs.
    pub scenario: Arc<Plan>,
    /// The index of the first program's group. Each later group is the next program's.
    pub first_group: usize,
    /// The plan before the execution, if this one holds a recording.
    pub unrecorded: Option<Arc<Plan>>,
    address_map: Vec<AddressMapping>,
    tls: Option<CertificateScope>,
    /// True if no busy loop ends a run.
    follows_loops: bool,
    /// The recorded clients of each program.
    clients: Vec<Vec<ExternalClientIdentity>>,
    /// The recorded executions of each program.
    executions: Vec<Vec<ProgramExecution>>,
}

impl Plan {
    /// Returns the programs, if any take part.
    pub fn programs(&self) -> Option<&ProgramPlan> {
        self.programs.as_ref()
    }

    /// Returns this plan with a program in place of each group that `launcher` targets.
    ///
    /// # Errors
    /// If a target is not one of the groups, an address is mapped to no server, or the variable of
    /// a password is missing.
    pub fn with_programs(&self, launcher: Arc<dyn ProgramLauncher>) -> Result<Plan, ScenarioError> {
        let programs = launcher.reports();
        let targets: Vec<&str> = programs.iter().map(|program| &*program.group).collect();
        let replaced = self.replaced_groups(&targets)?;

        // The groups that remain modelled come first, and those of the programs follow.
        let is_modelled =
            |group: &Option<usize>| !targets.contains(&ALL_CLIENTS) && !replaced.contains(group);
        // For each new group, its index in the scenario.
        let mut origins: Vec<_> = (0..self.groups.len())
            .map(Some)
            .filter(is_modelled)
            .collect();
        let first_group = origins.len();

        let mut plan = self.clone();
        if self.leaves_password_open()
            && let Some(password) = launcher.variable(PASSWORD_VARIABLE)
        {
            plan.password = Some(password);
        }
        plan.fill_in_passwords(&|name| launcher.variable(name))?;

        plan.groups = origins
            .iter()
            .flatten()
            .map(|origin| self.groups[*origin].clone())
            .collect();
        for (target, origin) in targets.iter().zip(&replaced) {
            let mut group = external_group(target, AddressBook::of(self.root_of(NodeId(0))));
            if let Some(origin) = *origin {
                let original = &self.groups[origin];
                group.name = original.name.clone();
                group.start = original.start.clone();
                group.arrive = original.arrive;
            }
            plan.groups.push(group);
        }
        number_clients(&mut plan.groups);
        origins.extend(replaced);

        // Zones, network paths and actions refer to groups by index, so they follow the new order.
        plan.zones.groups = origins
            .iter()
            .map(|origin| self.zones.of_group((*origin)?))
            .collect();
        let new_index = |group| origins.iter().position(|origin| *origin == Some(group));
        plan.redirect_group_paths(|group| new_index(group).map(HostSelector::Group));
        // An action on a group that has gone applies to the program for all clients.
        let for_all = targets.iter().position(|target| *target == ALL_CLIENTS);
        for action in plan.actions_mut() {
            if let Action::Program(group, _) = action {
                *group = new_index(*group)
                    .or(for_all)
                    .expect("a group is kept or replaced");
            }
        }

        // The last millisecond lets the run see a program being killed.
        plan.limits.deadline = self.limits.deadline + EXIT_GRACE + Duration::millis(1);
        plan.programs = Some(ProgramPlan {
            launcher,
            scenario: Arc::new(self.clone()),
            first_group,
            address_map: self
                .resolve_address_map(programs.first().map_or(&[], |first| &first.address_map))?,
            tls: programs.first().and_then(|first| first.tls),
            follows_loops: false,
            unrecorded: None,
            clients: Vec::new(),
            executions: Vec::new(),
        });
        Ok(plan)
    }

    /// Returns the group whose place each target takes, or `None` if it is a new group.
    fn replaced_groups(&self, targets: &[&str]) -> Result<Vec<Option<usize>>, ScenarioError> {
        let names: Vec<&str> = self.groups.iter().map(|group| &*group.name).collect();
        let find = |target: &&str| match names.iter().position(|name| name == target) {
            // A program for all clients takes the place of the first group that no other targets.
            None if *target == ALL_CLIENTS => {
                Ok(names.iter().position(|name| !targets.contains(name)))
            }
            None if *target != OPERATOR => {
                let known = [&names[..], &[ALL_CLIENTS, OPERATOR]].concat();
                let file = format!("{} with --program", self.path);
                let message = no_such("group", "groups", target, &known);
                Err(ScenarioError::of_file(file, message))
            }
            found => Ok(found),
        };
        targets.iter().map(find).collect()
    }

    /// Returns this plan with the programs of `original`, of whose scenario it is a variant.
    ///
    /// # Errors
    /// If the variant lacks a program's group.
    pub fn with_programs_of(self, original: &Plan) -> Result<Plan, ScenarioError> {
        let Some(programs) = original.programs() else {
            return Ok(self);
        };
        let mut plan = self.with_programs(Arc::clone(&programs.launcher))?;
        plan.set_tls(programs.tls);
        if programs.follows_loops {
            plan.follow_loops();
        }
        Ok(plan)
    }

    /// Lets a run go on although a program is in a busy loop, for seeds of model version 19 or older.
    pub fn follow_loops(&mut self) {
        if let Some(programs) = &mut self.programs {
            programs.follows_loops = true;
        }
    }

    /// Returns whether a program's busy loop may end a run.
    pub fn may_end_at_loop(&self) -> bool {
        // A test's own assertions are its verdict, and its failovers have no fixed end.
        let is_test = self.is_on_request || self.name == NO_SCENARIO;
        !is_test
            && self
                .programs()
                .is_some_and(|programs| !programs.follows_loops)
    }

    /// Returns whether the plan has only a program that starts its own servers.
    pub fn is_self_contained(&self) -> bool {
        self.name == NO_SCENARIO && self.programs().is_some()
    }

    /// Returns the journal of such a program's machine, if the recorded run has kept one.
    pub fn machine_journal(&self) -> Option<Arc<journal::MachineJournal>> {
        let execution = self.programs()?.executions.first()?.last()?;
        execution.dependencies.journal.clone()
    }

    /// Returns the plan whose groups are those of the scenario file.
    pub fn without_programs(self: &Arc<Plan>) -> &Arc<Plan> {
        self.programs().map_or(self, |programs| &programs.scenario)
    }

    /// Returns the plan that replays `recording`. `clients` has at least one for each program.
    pub fn with_program_recording(
        self: &Arc<Plan>,
        clients: Vec<Vec<ExternalClientIdentity>>,
        recording: Arc<dyn RecordedClients>,
    ) -> Plan {
        let mut plan = Plan::clone(self);
        if let Some(programs) = &mut plan.programs {
            for (group, own) in plan.groups[programs.first_group..].iter_mut().zip(&clients) {
                group.count = own.len() as u32;
                group.policy.readonly = own.iter().any(|client| client.readonly);
            }
            (programs.clients, programs.unrecorded) = (clients, Some(Arc::clone(self)));
        }
        number_clients(&mut plan.groups);
        plan.attach_recording(recording);
        plan
    }

    /// Returns `true` if a program is the operator, whose commands are then unknown before the run.
    pub fn has_operator_program(&self) -> bool {
        let Some(programs) = self.programs() else {
            return false;
        };
        let groups = &self.groups[programs.first_group..];
        groups.iter().any(|group| group.name == OPERATOR)
    }

    /// Returns the time at which a program that is still running receives `SIGTERM`.
    pub fn program_deadline(&self) -> Time {
        self.programs()
            .map_or(self, |programs| &programs.scenario)
            .limits
            .deadline
    }

    /// Returns the time between the end of the load and that signal.
    pub fn time_to_end(&self) -> Duration {
        self.program_deadline().since(self.limits.load_until)
    }

    /// Returns whether a program of a recorded run has received that signal.
    pub fn has_stopped_program(&self) -> bool {
        let of_programs = self
            .programs()
            .into_iter()
            .flat_map(|programs| &programs.executions);
        let mut executions = of_programs.flatten();
        executions.any(|execution| execution.dependencies.has_outlived_scenario)
    }

    /// Returns the program on a host, by its index among the programs.
    pub fn program_at(&self, host: HostId) -> Option<usize> {
        let first_group = self.programs()?.first_group;
        self.group_of(self.client_at(host)?.0)
            .0
            .checked_sub(first_group)
    }

    /// Returns the first client of a program. Its host is the program's machine.
    pub fn first_client_of_program(&self, program: usize) -> ClientId {
        let before = &self.groups[..self.modelled_groups().len() + program];
        ClientId(before.last().map_or(0, ClientGroup::end))
    }

    /// Returns the hosts of the programs, which accept connections from each other.
    pub fn program_hosts(&self) -> impl Iterator<Item = HostId> {
        let count = self
            .programs()
            .map_or(0, |programs| self.groups.len() - programs.first_group);
        (0..count).map(|program| self.client_host(self.first_client_of_program(program)))
    }

    /// Returns a program's name, which is that of its group.
    pub fn program_name(&self, program: usize) -> &str {
        &self.groups[self.modelled_groups().len() + program].name
    }

    /// Returns the clients of a group if they are known by name: those of a program with several.
    pub(super) fn named_clients(&self, group: usize) -> &[ExternalClientIdentity] {
        let clients = self.programs().and_then(|programs| {
            let program = group.checked_sub(programs.first_group)?;
            programs.clients.get(program)
        });
        clients
            .filter(|clients| clients.len() > 1)
            .map_or(&[], Vec::as_slice)
    }

    /// Returns whether a client is one of several of its program, which then have names.
    pub fn has_named_peers(&self, client: ClientId) -> bool {
        !self.named_clients(self.group_of(client.0).0).is_empty()
    }

    /// Returns the name of a client group that a process fault targets, but that runs no program.
    pub fn group_without_program(&self) -> Option<&str> {
        self.actions().find_map(|action| {
            let Action::Program(group, _) = action else {
                return None;
            };
            Some(&*self.modelled_groups().get(*group)?.name)
        })
    }
}
