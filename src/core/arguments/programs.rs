//! The options that run the user's programs in the simulation.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use itertools::Itertools;
use rebound_sim::scenario::programs::{
    ALL_CLIENTS, ALL_VARIABLES, CertificateScope, NO_SCENARIO, PASSWORD_VARIABLE, ProgramLauncher,
};
use rebound_sim::scenario::{Plan, SCENARIO_EXTENSIONS, quoted};

use super::architecture::is_other_build;
use super::real::REAL_INPUTS;
use super::variables::ScriptVariableArguments;
use super::{ScenarioSource, one_of};
use crate::exit::Failure;
use crate::interrupts;
use crate::output::print_warning;

pub(super) const HEADING: &str = "Your programs";

/// A function that finds the programs of the options.
pub type ProgramResolver =
    dyn Fn(&ProgramArguments) -> Result<Arc<dyn ProgramLauncher>, Failure> + Send + Sync;

/// Programs that take the place of modelled clients.
#[derive(Args, Clone, Default)]
pub struct ProgramArguments {
    /// Run this command in place of one client group. The group "clients" stands for all others,
    /// and "operator" adds a program beside them
    #[arg(long = "program", value_name = "GROUP=COMMAND", help_heading = HEADING)]
    pub programs: Vec<String>,
    /// Pass a secret variable to programs and scripts. Every output shows ${NAME} in place of its value.
    /// '*' passes all other variables to programs, records none, and masks the passwords among them
    #[arg(long = "env", value_name = "NAME[=VALUE]", help_heading = HEADING)]
    pub variables: Vec<OsString>,
    /// Pass a variable that is no secret. Programs inherit only search paths such as PATH
    #[arg(long = "plain-env", value_name = "NAME[=VALUE]", help_heading = HEADING)]
    pub plain_variables: Vec<OsString>,
    #[command(flatten)]
    for_scripts: ScriptVariableArguments,
    /// Forward an address from the programs' own configuration to a node, a name or a Sentinel
    #[arg(long = "map", value_name = "HOST:PORT=TARGET", help_heading = HEADING)]
    pub address_map: Vec<String>,
    /// Choose whether the servers' certificates cover all hosts, or only names. TLS also works without
    /// this, but a program then starts over at its first handshake
    #[arg(
        long,
        value_name = "HOSTS",
        num_args = 0..=1,
        default_missing_value = "all",
        value_parser = one_of(CertificateScope::ALL, |scope| scope.name().into()),
        help_heading = HEADING
    )]
    pub tls: Option<CertificateScope>,
    /// Add the servers' CA to the programs' private view of this CA file or Java trust store
    #[arg(long = "tls-ca", value_name = "PATH", help_heading = HEADING)]
    pub tls_ca_files: Vec<String>,
    /// Warn unless the programs have these hashes; printed replay commands include this
    #[arg(long, value_name = "HASH,…", value_delimiter = ',', help_heading = HEADING)]
    program_hash: Vec<String>,
    /// Run this program in virtual time, in place of the scenario's clients
    #[arg(id = ProgramArguments::TRAILING, last = true, value_name = "PROGRAM", help_heading = HEADING)]
    pub trailing: Vec<String>,
    /// Replaces the usual way to find the programs, for a command that listens to them.
    #[arg(skip)]
    pub resolver: Option<Arc<ProgramResolver>>,
    /// The directory for the programs' files, for the commands that have `--keep-files`.
    #[arg(skip)]
    pub kept_files: Option<PathBuf>,
}

impl ProgramArguments {
    /// The ID of the argument that follows `--`.
    pub const TRAILING: &str = "trailing_program";

    /// Returns whether a program was given.
    pub fn is_given(&self) -> bool {
        !self.programs.is_empty() || !self.trailing.is_empty()
    }

    /// Gives the servers and the programs a password, which is a secret like any other.
    pub fn set_password(&mut self, password: &str) {
        self.variables
            .push(format!("{PASSWORD_VARIABLE}={password}").into());
    }

    /// Adds `--env '*'`, and a `--plain-env` for each of `plain` that the user has not set.
    pub fn inherit_environment(&mut self, plain: Vec<(String, String)>) {
        self.variables.push(ALL_VARIABLES.into());

        for (name, value) in plain {
            let mut given = self.variables.iter().chain(&self.plain_variables);
            if !given.any(|option| option.to_string_lossy().split('=').next() == Some(&*name)) {
                self.plain_variables.push(format!("{name}={value}").into());
            }
        }
    }

    /// Returns the client groups that get a program.
    ///
    /// # Errors
    /// If a program does not exist.
    pub fn groups(&self) -> Result<impl Iterator<Item = String> + use<>, Failure> {
        let mut programs = Vec::new();
        if self.is_given() {
            programs = self.resolve()?.reports();
        }
        Ok(programs.into_iter().map(|program| program.group))
    }

    /// Returns `plan` with the programs, if there are any.
    ///
    /// # Errors
    /// If a program or its group does not exist, or a step needs a program that was not given.
    pub fn apply(&self, mut plan: Arc<Plan>) -> Result<Arc<Plan>, Failure> {
        if self.is_given() {
            interrupts::install_handler()?;
            let programs = self.with_secrets_of(&plan).resolve()?;
            let with_programs = plan.with_programs(programs);
            plan = Arc::new(with_programs.map_err(Failure::usage)?);
            self.warn_of_other_hashes(&plan);
        } else {
            self.check_without_programs(&plan)?;
        }

        match plan.group_without_program() {
            Some(group) => Err(Failure::usage(format!(
                "{} stops or starts the clients {group}, which works only for a program: add \
                 --program {group}=COMMAND",
                plan.path
            ))),
            None => Ok(plan),
        }
    }

    /// Adds an `--env` for each password that the scenario or `--set` has given.
    fn with_secrets_of(&self, plan: &Plan) -> ProgramArguments {
        let mut arguments = self.clone();
        for (name, password) in plan.secrets() {
            arguments
                .variables
                .push(format!("{name}={password}").into());
        }
        arguments
    }

    /// Rejects a scenario or an option that makes sense only with a program.
    fn check_without_programs(&self, plan: &Plan) -> Result<(), Failure> {
        let has_variables = !self.variables.is_empty() || !self.plain_variables.is_empty();

        let message = if plan.name == NO_SCENARIO {
            "there is nothing to run: name a scenario, or add -- PROGRAM"
        } else if has_variables && !self.for_scripts.has_scripts {
            "--env and --plain-env are for programs: add -- PROGRAM or --program GROUP=COMMAND"
        } else if plan.is_on_request {
            "\"on_request\" is for programs: add -- PROGRAM"
        } else if !self.address_map.is_empty() {
            "--map is for programs: add -- PROGRAM or --program GROUP=COMMAND"
        } else if self.tls.is_some() || !self.tls_ca_files.is_empty() {
            "--tls and --tls-ca are for programs: add -- PROGRAM or --program GROUP=COMMAND"
        } else if self.kept_files.is_some() {
            "--keep-files is for programs: add -- PROGRAM or --program GROUP=COMMAND"
        } else {
            return Ok(());
        };
        Err(Failure::usage(message))
    }

    /// Returns each program's name, and `plan` with that program in place of all clients.
    ///
    /// # Errors
    /// If a program does not exist, or two have one name.
    pub fn each_alone(&self, plan: &Arc<Plan>) -> Result<Vec<(String, Arc<Plan>)>, Failure> {
        let trailing = shell_words::join(&self.trailing);
        let mut all = self.named_commands()?;
        all.extend((!trailing.is_empty()).then_some(("app", &*trailing)));
        if let Some(name) = all.iter().map(|(name, _)| name).duplicates().next() {
            return Err(Failure::usage(format!(
                "two programs are called {}: expected a name for each",
                quoted(name)
            )));
        }
        let attach = |(name, command): (&str, &str)| {
            let alone = ProgramArguments {
                programs: vec![format!("{ALL_CLIENTS}={command}")],
                trailing: Vec::new(),
                ..self.clone()
            };
            Ok((name.to_owned(), alone.apply(Arc::clone(plan))?))
        };
        all.into_iter().map(attach).collect()
    }

    /// Returns the group and the command of each `--program`.
    pub fn named_commands(&self) -> Result<Vec<(&str, &str)>, Failure> {
        let options = self.programs.iter();
        options.map(|option| split_target(option)).collect()
    }

    fn resolve(&self) -> Result<Arc<dyn ProgramLauncher>, Failure> {
        match &self.resolver {
            Some(resolver) => resolver(self),
            None => REAL_INPUTS.require("a program")?.programs(self),
        }
    }

    fn warn_of_other_hashes(&self, plan: &Plan) {
        for (program, expected) in plan.program_reports().iter().zip(&self.program_hash) {
            if is_other_build(expected, &program.hash) {
                print_warning(&format!(
                    "{} has the hash {}, but this run was recorded with {expected}; a seed \
                     gives the same run only with the same program",
                    quoted(&program.command),
                    program.short_hash()
                ));
            }
        }
    }
}

/// Returns whether a word after `--` names a scenario or a result, and not a program.
pub fn is_input_file(word: &str) -> bool {
    let extension = Path::new(word).extension().and_then(OsStr::to_str);
    extension.is_some_and(|extension| SCENARIO_EXTENSIONS.contains(&extension))
        || (ScenarioSource::resolve(Path::new(word)).is_ok()
            && !REAL_INPUTS.get().is_some_and(|real| real.is_program(word)))
}

fn split_target(argument: &str) -> Result<(&str, &str), Failure> {
    let parts = argument
        .split_once('=')
        .filter(|(_, command)| !command.trim().is_empty());
    parts.ok_or_else(|| {
        Failure::usage(format!(
            "--program {}: expected GROUP=COMMAND, such as 'workers=python3 worker.py'",
            quoted(argument)
        ))
    })
}
