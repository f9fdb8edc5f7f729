//! The command line of a program, with the parts of the caller's environment that it inherits.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fmt;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_sim::scenario::programs::ALL_VARIABLES;
use rebound_sim::text::register_secret;

use super::{ProgramError, ProgramListener};
use crate::program::{binary_hash, find};

/// The variables through which runtimes find their code. Any other variable could change a run
/// without the user's knowledge, so the program does not inherit it.
const SEARCH_PATH_VARIABLES: [&str; 9] = [
    "CLASSPATH",
    "JAVA_HOME",
    "LD_LIBRARY_PATH",
    "NODE_PATH",
    "PATH",
    "PYENV_VERSION",
    "PYTHONHOME",
    "PYTHONPATH",
    "PYTHONUSERBASE",
];

/// The variables that describe the real machine or the caller's shell. They would be wrong in the
/// simulation, or differ between a run and its replay.
const LOCAL_VARIABLES: [&str; 7] = ["HOME", "HOSTNAME", "OLDPWD", "PWD", "SHLVL", "TMPDIR", "_"];

/// A program with its arguments, environment and working directory.
#[derive(Clone)]
pub struct ProgramCommand {
    /// An absolute path, or one that is relative to `directory`.
    pub(super) executable: PathBuf,
    arguments: Vec<OsString>,
    pub(super) search_paths: BTreeMap<OsString, OsString>,
    /// The caller's environment, if the program inherits it.
    pub(super) inherited: Option<BTreeMap<OsString, OsString>>,
    pub(super) variables: BTreeMap<OsString, OsString>,
    pub(super) plain_variables: BTreeMap<String, String>,
    pub(super) directory: PathBuf,
    pub(super) home: Option<PathBuf>,
    hash: String,
    pub(super) listener: Option<Arc<dyn ProgramListener>>,
}

impl ProgramCommand {
    /// Finds the program that the first of the `arguments` names. It will run in the current
    /// directory, with `variables` and the search paths of the current environment. The values of
    /// `variables` are secrets, which are masked from now on.
    ///
    /// # Errors
    /// If the program is missing or cannot be read.
    pub fn resolve(
        arguments: Vec<OsString>,
        variables: Vec<(OsString, OsString)>,
    ) -> Result<ProgramCommand, ProgramError> {
        for (name, value) in &variables {
            register_secret(&name.to_string_lossy(), value.as_encoded_bytes());
        }

        let name = arguments
            .first()
            .filter(|name| !name.is_empty())
            .map(Path::new);
        let name =
            name.ok_or_else(|| ProgramError::new("is empty; expected a command".to_owned()))?;
        let is_bare = name.parent() == Some(Path::new(""));
        if !is_bare && name.is_dir() {
            return Err(ProgramError::new(
                "is a directory; expected an executable file".to_owned(),
            ));
        }
        let found = find(name).map_err(ProgramError::new)?;

        // The hash covers the program, and each file that an argument names.
        let mut hashes = (File::open(&found).and_then(binary_hash))
            .map_err(|error| ProgramError::new(format!("cannot be read: {error}")))?;
        let files = arguments[1..]
            .iter()
            .filter(|path| Path::new(path).is_file());
        hashes.extend(files.flat_map(|path| File::open(path).and_then(binary_hash)));

        Ok(ProgramCommand {
            executable: if is_bare { found } else { name.to_owned() },
            search_paths: Self::current_search_paths(),
            inherited: None,
            variables: variables.into_iter().collect(),
            plain_variables: BTreeMap::new(),
            directory: std::env::current_dir()
                .map_err(|error| ProgramError::new(format!("has no working directory: {error}")))?,
            home: std::env::home_dir().and_then(|home| home.canonicalize().ok()),
            hash: format!("{:032x}", xxhash_rust::xxh3::xxh3_128(hashes.as_bytes())),
            arguments,
            listener: None,
        })
    }

    /// Returns a command that inherits nothing, and whose program a container's shell looks up.
    pub(crate) fn in_container(
        words: impl Iterator<Item = String>,
        variables: BTreeMap<OsString, OsString>,
    ) -> ProgramCommand {
        let shell = ["sh", "-c", "exec \"$@\"", "sh"].map(OsString::from);
        ProgramCommand {
            executable: "/bin/sh".into(),
            arguments: shell.into_iter().chain(words.map(OsString::from)).collect(),
            search_paths: BTreeMap::new(),
            inherited: None,
            variables,
            plain_variables: BTreeMap::new(),
            directory: "/".into(),
            home: None,
            hash: String::new(),
            listener: None,
        }
    }

    /// Passes the output and the files of every execution to `listener`.
    pub fn with_listener(mut self, listener: Option<Arc<dyn ProgramListener>>) -> ProgramCommand {
        self.listener = listener;
        self
    }

    /// Returns the command line, starting with the program's name.
    pub fn arguments(&self) -> &[OsString] {
        &self.arguments
    }

    /// Returns a hash of the executable and of the files that the arguments name.
    pub fn hash(&self) -> String {
        self.hash.clone()
    }

    /// Adds variables whose values are not secrets.
    pub fn with_plain_variables(mut self, variables: BTreeMap<String, String>) -> ProgramCommand {
        self.plain_variables = variables;
        self
    }

    /// Passes the current environment to the program. No report has its names or values.
    pub fn inherit_environment(&mut self) {
        self.inherited = Some(Self::current_environment());
    }

    /// Returns the caller's variables that every program inherits.
    pub fn current_search_paths() -> BTreeMap<OsString, OsString> {
        let inherit = |name: &str| Some((name.into(), std::env::var_os(name)?));
        SEARCH_PATH_VARIABLES
            .into_iter()
            .filter_map(inherit)
            .collect()
    }

    /// Returns the caller's variables that `--env '*'` passes.
    pub fn current_environment() -> BTreeMap<OsString, OsString> {
        let variables = std::env::vars_os().filter(|(name, _)| {
            let name = name.to_string_lossy();
            !name.starts_with("REBOUND_") && !LOCAL_VARIABLES.contains(&&*name)
        });
        variables.collect()
    }

    /// Returns the variables whose values are not secrets.
    pub fn plain_variables(&self) -> &BTreeMap<String, String> {
        &self.plain_variables
    }

    /// Returns the value of a variable that the command line has set.
    pub fn variable(&self, name: &str) -> Option<&str> {
        let secret = self
            .variables
            .get(OsStr::new(name))
            .and_then(|value| value.to_str());
        secret.or(self.plain_variables.get(name).map(String::as_str))
    }

    /// Returns the value of a variable that comes from the caller's environment.
    pub fn inherited_variable(&self, name: &str) -> Option<&str> {
        self.inherited.as_ref()?.get(OsStr::new(name))?.to_str()
    }

    /// Tells the listener that the present execution is discarded, and that another follows.
    pub fn report_start_over(&self) {
        if let Some(listener) = &self.listener {
            listener.on_start_over();
        }
    }

    /// Returns the names of the secret variables in order, and then `*` if it inherits the others.
    pub fn variable_names(&self) -> Vec<String> {
        let secrets = self.variables.keys();
        let mut names: Vec<String> = secrets.map(|name| name.display().to_string()).collect();
        if self.inherited.is_some() {
            names.push(ALL_VARIABLES.to_owned());
        }
        names
    }
}

/// Omits the values of variables, which may be secrets.
impl fmt::Debug for ProgramCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProgramCommand")
            .field("arguments", &self.arguments)
            .field("hash", &self.hash)
            .finish_non_exhaustive()
    }
}
