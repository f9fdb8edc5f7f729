//! Finding and identifying server binaries.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, Once, OnceLock, PoisonError};
use std::time::SystemTime;

use rebound_engine::{Duration, Time};
use rebound_formats::script_folder::ScriptFolder;
use rebound_kernel::traced::TracedKernel;
use rebound_kernel::{
    EmulatedKernel, EmulatedKernelOptions, FileId, KernelError, KernelOutput, OpenFileTable,
    ProcessExit,
};
use rebound_preload::abi::MAX_BREAKPOINTS;
use rebound_sim::real::catalog::BuildCatalog;
use rebound_sim::real::{ServerBuild, ServerError};
use rebound_sim::scenario::{Plan, shell_word, truncate};
use rebound_sim::sentinel::InstanceId;
use rebound_sim::valkey::Architecture;

use super::command_table::ServerCommandTable;
use super::kept_logs::KeptLogs;
use super::log_wording::{LogTopic, reworded_topics};
use super::modules::ServerModule;
use super::probe::ProbedProgram;
use super::run_files::{self, shortage_error};
use super::setting_table;
use crate::build_release::release_of;
use crate::coverage::WatchedLines;
use crate::program::{binary_hash, find_server};
use crate::{DebuggerAttachPoint, NodeScript, ServerBinarySelection};

/// The wall clock at the start of a run's warm-up: 1 January 2026, 00:00 UTC.
pub(crate) const EPOCH: Duration = Duration::secs(1_767_225_600);

/// A program that has proved to be a server.
#[derive(Debug)]
pub(crate) struct VerifiedServerBinary {
    /// The program as the user named it.
    pub(crate) given_path: PathBuf,
    /// The same as an absolute path.
    pub(crate) program: PathBuf,
    pub(crate) build: ServerBuild,
    /// The file that was hashed, which differs from `program` behind a wrapper.
    pub(crate) executable: PathBuf,
    /// The shared library of `AddressSanitizer`, if the server is linked to it.
    pub(crate) sanitizer_runtime: Option<PathBuf>,
    /// The lines whose coverage its processes measure.
    pub(crate) watched_lines: Option<Arc<WatchedLines>>,
    pub(super) modules: Arc<[ServerModule]>,
    reworded_topics: BTreeSet<LogTopic>,
    modified_at: Option<SystemTime>,
    commands: OnceLock<Result<Arc<ServerCommandTable>, String>>,
}

fn modification_time(path: &Path) -> Option<SystemTime> {
    fs::metadata(path).and_then(|file| file.modified()).ok()
}

/// Parses a line such as `Valkey server v=9.1.0 sha=…` into the product and the version.
fn parse_version(line: &str) -> Option<(&'static str, &str)> {
    let (name, rest) = line.split_once("erver v=")?;
    let product = if name.starts_with("Redis") {
        "redis"
    } else {
        "valkey"
    };
    let version = rest.split(' ').next()?;
    let plain = |c: char| c.is_ascii_alphanumeric() || ".-_".contains(c);
    (version.starts_with(char::is_numeric) && version.chars().all(plain))
        .then_some((product, version))
}

/// Returns how far a build is from a version such as `8.1` or `redis-7.4`. After 7.2, where Valkey
/// and Redis part, the product counts first. A version without a patch number matches any.
fn version_distance(version: &str, build: &ServerBuild) -> (bool, u64) {
    let numbers = |text: &str| -> Vec<u64> {
        let parts = text.split(['.', '-', '+']).take(3);
        parts
            .map_while(|part| part.parse::<u16>().ok().map(u64::from))
            .collect()
    };
    let (product, wanted) = match version.strip_prefix("redis-") {
        Some(rest) => ("redis", numbers(rest)),
        None => ("valkey", numbers(version)),
    };
    let rank = |numbers: &[u64]| -> u64 {
        let weighted = numbers.iter().zip([1_000_000, 1_000, 1]).take(wanted.len());
        weighted.map(|(number, weight)| number * weight).sum()
    };
    let is_common = rank(&wanted) < 7_003_000;
    (
        !is_common && product != build.product,
        rank(&wanted).abs_diff(rank(&numbers(&build.version))),
    )
}

fn not_a_server(output: &str) -> String {
    let printed = match output.lines().next() {
        Some(line) => format!("printed {:?}", truncate(line, 200)),
        None => "printed nothing".to_owned(),
    };
    format!("is not a Valkey or Redis server: with --version it {printed}")
}

const NOT_LOADED: &str = "cannot load Rebound's library; it must be dynamically linked against \
    glibc and export its symbols (-rdynamic), as a default build does. Linux also ignores the \
    library for a file with capabilities: if `getcap` lists any, pass a copy made with `cp`";

impl VerifiedServerBinary {
    /// Runs `--version` under the simulated kernel.
    fn probe(
        given: &Path,
        modules: &Arc<[ServerModule]>,
        watched_lines: Option<&Arc<WatchedLines>>,
    ) -> Result<VerifiedServerBinary, ServerError> {
        let problem = |why: String| {
            ServerError::new(format!("--server {}: the program {why}", given.display()))
        };

        let program = find_server(given).map_err(problem)?;
        let directory = run_files::create_directory()?;
        let explain_failure = |error: KernelError| {
            if let KernelError::NotHosted { output, .. } = &error {
                let is_server = output.lines().any(|line| parse_version(line).is_some());
                return problem(if is_server {
                    NOT_LOADED.to_owned()
                } else {
                    not_a_server(output)
                });
            }
            if let Some(shortage) = error.shortage() {
                return shortage_error(&shortage);
            }
            problem(error.to_string())
        };

        let mut kernel = EmulatedKernel::boot(EmulatedKernelOptions {
            program: &program,
            arguments: &["--version"],
            sanitizer_runtime: None,
            directory: directory.path(),
            seed: 0,
            address_salt: 0,
            files: OpenFileTable::new(Ipv4Addr::UNSPECIFIED, FileId(0)),
            watch_files: false,
        })
        .map_err(explain_failure)?;
        kernel.set_wall_clock(EPOCH);
        let executable = kernel.executable().unwrap_or_else(|| program.clone());
        let sanitizer_runtime = kernel.sanitizer_runtime();
        let mut now = Time::ZERO;
        while now < Time::ZERO + Duration::secs(1) {
            kernel
                .run(now, &mut |_| Duration::ZERO)
                .map_err(explain_failure)?;
            now = kernel.next_turn().max(now + Duration::millis(1));
        }

        // Read the product and the version from its output.
        let mut output = String::new();
        for item in &kernel.files.output {
            if let KernelOutput::Log(line) = item {
                output += &format!("{line}\n");
            } else if let KernelOutput::Exited {
                exit: exit @ ProcessExit::Signal(_),
                ..
            } = item
            {
                return Err(problem(format!("{exit} when run with --version")));
            }
        }
        let (product, version) = (output.lines().find_map(parse_version))
            .ok_or_else(|| problem(not_a_server(&output)))?;

        let unreadable = |error| problem(format!("cannot be read: {error}"));
        let contents = fs::read(&executable).map_err(unreadable)?;
        let mut build = ServerBuild {
            architecture: Architecture::CURRENT,
            product: product.to_owned(),
            version: version.to_owned(),
            hash: binary_hash(&contents[..]).map_err(unreadable)?,
            ..ServerBuild::default()
        };
        let release = release_of(version, product == "redis", || &contents);
        build.dated_as = (release != build.release()).then_some(release);

        let binary = VerifiedServerBinary {
            given_path: given.to_owned(),
            modules: Arc::clone(modules),
            program,
            sanitizer_runtime,
            // The breakpoints' addresses fit only the binary from which they were read.
            watched_lines: watched_lines
                .filter(|lines| lines.hash == build.hash)
                .cloned(),
            build,
            reworded_topics: reworded_topics(&contents),
            modified_at: modification_time(&executable),
            executable,
            commands: OnceLock::new(),
        };

        if !binary.is_at_least(6, 2) {
            return Err(problem(format!(
                "has version {version}; Rebound needs 6.2 or later"
            )));
        }
        Ok(binary)
    }

    pub(crate) fn has_reworded(&self, topic: LogTopic) -> bool {
        self.reworded_topics.contains(&topic)
    }

    /// Returns whether the binary has the features of that release.
    pub(crate) fn is_at_least(&self, major: u32, minor: u32) -> bool {
        self.build.release() >= (major, minor)
    }

    /// Returns the server's commands. The first call asks a process that belongs to no run, so that
    /// the first run does not differ from later ones.
    pub(crate) fn commands(&self) -> Result<Arc<ServerCommandTable>, ServerError> {
        let table = (self.commands).get_or_init(|| {
            ServerCommandTable::query_server(self.probed_program(), &[])
                .map(Arc::new)
                .map_err(|error| error.to_string())
        });
        table.clone().map_err(|why| {
            ServerError::new(format!(
                "--server {}: the program did not list its commands: {why}",
                self.given_path.display()
            ))
        })
    }

    fn probed_program(&self) -> ProbedProgram<'_> {
        ProbedProgram {
            path: &self.program,
            sanitizer_runtime: self.sanitizer_runtime.as_deref(),
            epoch: EPOCH,
            modules: &self.modules,
        }
    }

    /// Asks processes that belong to no run for the build's settings and commands.
    pub(crate) fn query_catalog(&self) -> Result<BuildCatalog, ServerError> {
        let program = self.probed_program();
        let settings = setting_table::query(program).map_err(|why| {
            let path = self.given_path.display();
            ServerError::new(format!("{path} did not list its settings: {why}"))
        })?;
        // A build that cannot be a Sentinel shows that in the runs that need one.
        let sentinel =
            ServerCommandTable::query_server(program, &["--sentinel"]).unwrap_or_default();
        Ok(BuildCatalog {
            settings,
            node_commands: self.commands()?.documented(),
            sentinel_commands: sentinel.documented(),
        })
    }

    /// Returns whether the executable is still the one that was hashed.
    pub(crate) fn is_unchanged(&self) -> bool {
        modification_time(&self.executable) == self.modified_at
    }
}

/// A [`ServerBinarySelection`] whose programs have been probed.
#[derive(Clone, Debug)]
pub(crate) struct VerifiedBinarySet {
    pub(crate) default: Arc<VerifiedServerBinary>,
    alternatives: Vec<Arc<VerifiedServerBinary>>,
    pub(super) overrides: Vec<(String, Arc<VerifiedServerBinary>)>,
    pub(super) logs: Option<KeptLogs>,
    breakpoint: Arc<Mutex<Option<DebuggerAttachPoint>>>,
    warn: fn(&str),
    warned: Arc<Once>,
    shown_warnings: Arc<Mutex<BTreeSet<String>>>,
    /// True once a script has run on a processor that cannot hide `RDRAND`.
    pub(crate) scripts_expose_rdrand: Arc<AtomicBool>,
    /// The lines with which a script first executed each server, by the server's name.
    scripted_settings: Arc<Mutex<BTreeMap<String, Vec<String>>>>,
    pub(super) scripts: Vec<NodeScript>,
    pub(crate) script_folder: Option<Arc<ScriptFolder>>,
    script_variable_options: Vec<String>,
}

impl VerifiedBinarySet {
    /// Identifies each selected binary, and checks that the scripts and watched lines can be used.
    pub(crate) fn probe(
        selection: ServerBinarySelection,
    ) -> Result<VerifiedBinarySet, ServerError> {
        let watched_lines = selection.watched_lines.as_ref();
        let modules = selection
            .modules
            .iter()
            .map(|given| ServerModule::read(given))
            .collect::<Result<_, _>>()?;
        let probe = |program: &Path| {
            VerifiedServerBinary::probe(program, &modules, watched_lines).map(Arc::new)
        };

        let default = probe(&selection.default)?;
        // A hook may start late in a run, or only with some seeds.
        if !selection.scripts.is_empty() || selection.script_folder.is_some() {
            TracedKernel::check_tracing()
                .map_err(|error| ServerError::new(format!("the scripts {error}")))?;
        }

        let overrides = (selection.overrides.into_iter())
            .map(|(name, program)| Ok((name, probe(&program)?)))
            .collect::<Result<_, ServerError>>()?;
        let alternatives = (selection.alternatives.iter())
            .map(|program| probe(program))
            .collect::<Result<_, ServerError>>()?;

        let binaries = VerifiedBinarySet {
            alternatives,
            default,
            overrides,
            logs: selection.logs.map(KeptLogs::new),
            breakpoint: Arc::new(Mutex::new(selection.breakpoint)),
            warn: selection.warn,
            warned: Arc::new(Once::new()),
            shown_warnings: Arc::default(),
            scripts_expose_rdrand: Arc::default(),
            scripted_settings: Arc::default(),
            scripts: selection.scripts,
            script_folder: selection.script_folder,
            script_variable_options: selection.script_variable_options,
        };

        if let Some(lines) = watched_lines {
            binaries.check_watchable(lines)?;
        }
        Ok(binaries)
    }

    fn check_watchable(&self, lines: &WatchedLines) -> Result<(), ServerError> {
        if self.all().all(|binary| binary.watched_lines.is_none()) {
            return Err(ServerError::new(
                "the binary that was read for line coverage has changed, or is not one of the servers; run the command again",
            ));
        }
        if lines.offsets.len() > MAX_BREAKPOINTS {
            return Err(ServerError::new(format!(
                "the watched lines need {} breakpoints, and the limit is {MAX_BREAKPOINTS}; watch fewer files",
                lines.offsets.len()
            )));
        }
        Ok(())
    }

    /// Returns every binary that a process may run, the default first.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Arc<VerifiedServerBinary>> {
        let overrides = self.overrides.iter().map(|(_, binary)| binary);
        [&self.default]
            .into_iter()
            .chain(&self.alternatives)
            .chain(overrides)
    }

    /// Shows a warning, unless a run of these binaries has already shown one.
    pub(crate) fn warn_once(&self, text: &str) {
        self.warned.call_once(|| (self.warn)(text));
    }

    pub(crate) fn lock_scripted_settings(&self) -> MutexGuard<'_, BTreeMap<String, Vec<String>>> {
        let settings = self.scripted_settings.lock();
        settings.unwrap_or_else(PoisonError::into_inner)
    }

    /// Shows a warning, unless a run of these binaries has already shown the same one.
    pub(crate) fn warn_once_each(&self, text: &str) {
        let mut shown = self
            .shown_warnings
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if shown.insert(text.to_owned()) {
            (self.warn)(text);
        }
    }

    /// Returns the binary that is nearest to a version, or `None` if there is no choice.
    pub(crate) fn nearest_to_version(&self, version: &str) -> Option<&Arc<VerifiedServerBinary>> {
        if self.alternatives.is_empty() {
            return None;
        }
        let all = [&self.default].into_iter().chain(&self.alternatives);
        all.min_by_key(|binary| version_distance(version, &binary.build))
    }

    /// Returns the binary on which a node or Sentinel starts.
    pub(crate) fn for_process(
        &self,
        plan: &Plan,
        process: InstanceId,
    ) -> Arc<VerifiedServerBinary> {
        let name = &plan.names().party(process);
        let document = &plan.document;
        let own_version = match process {
            InstanceId::Node(node) => {
                let version = document.nodes[usize::from(node.0)].version.as_ref();
                version.map(|name| name.as_str())
            }
            InstanceId::Sentinel(_) => document.sentinel_version_name(),
        };
        let version = own_version.or(document.version_name());
        let default = self
            .nearest_to_version(version.unwrap_or(plan.version.name))
            .unwrap_or(&self.default);
        let named = |name: &str| self.overrides.iter().rev().find(|(other, _)| other == name);
        let found = named(name).or_else(|| named(name.split_once('/')?.0));
        Arc::clone(found.map_or(default, |(_, binary)| binary))
    }

    /// Returns the breakpoint, unless an earlier run has taken it.
    pub(crate) fn take_breakpoint(&self) -> Option<DebuggerAttachPoint> {
        self.breakpoint
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take()
    }
}

impl rebound_sim::valkey::OpaqueServerBinaries for VerifiedBinarySet {
    fn builds(&self) -> Vec<ServerBuild> {
        let overrides = self.overrides.iter().map(|(name, binary)| {
            let mut build = binary.build.clone();
            build.node = Some(name.clone());
            build
        });
        [self.default.build.clone()]
            .into_iter()
            .chain(self.alternatives.iter().map(|binary| binary.build.clone()))
            .chain(overrides)
            .collect()
    }

    fn script_labels(&self) -> Vec<String> {
        let folder = self.script_folder.iter().map(|folder| folder.label());
        self.scripts
            .iter()
            .map(NodeScript::label)
            .chain(folder)
            .chain(self.default.modules.iter().map(ServerModule::label))
            .collect()
    }

    fn options(&self) -> String {
        let server_option = |prefix: &str, binary: &VerifiedServerBinary| {
            let path = binary.given_path.display().to_string();
            // Without a directory in front, such a path would be read as an option or as NODE=PATH.
            let ambiguous = path.starts_with('-')
                || path
                    .split('/')
                    .next()
                    .is_some_and(|first| first.contains('='));
            let directory = if ambiguous { "./" } else { "" };
            format!(
                "--server {} ",
                shell_word(&format!("{prefix}{directory}{path}"))
            )
        };

        let servers: String = [&self.default]
            .into_iter()
            .chain(&self.alternatives)
            .map(|binary| server_option("", binary))
            .collect();
        let overrides = (self.overrides.iter())
            .map(|(name, binary)| server_option(&format!("{name}="), binary));

        // `--build` pins the binaries and the scripts by their hashes.
        let builds = self.builds();
        let labels = self.script_labels();
        let script_hashes = labels.iter().filter_map(|label| label.rsplit('@').next());
        let hashes: Vec<String> = builds
            .iter()
            .map(ServerBuild::tagged_hash)
            .chain(script_hashes.map(str::to_owned))
            .collect();

        let folder = self.script_folder.iter().map(|folder| {
            format!(
                "--scripts={}",
                shell_word(&folder.path.display().to_string())
            )
        });
        let scripts = self
            .scripts
            .iter()
            .map(NodeScript::option)
            .chain(folder)
            .chain(self.default.modules.iter().map(ServerModule::option))
            .chain(self.script_variable_options.clone())
            .map(|option| option + " ");

        let others: String = overrides.chain(scripts).collect();
        format!("{servers}{others}--build {}", hashes.join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_build_is_of_the_same_product_and_then_of_the_nearest_number() {
        let builds = [
            ("redis", "7.0.15"),
            ("redis", "8.2.1"),
            ("valkey", "8.0.1"),
            ("valkey", "9.1.0"),
        ];
        let nearest = |version| {
            let distance = |(product, number): &(&str, &str)| {
                let mut build = ServerBuild::default();
                (build.product, build.version) = ((*product).to_owned(), (*number).to_owned());
                version_distance(version, &build)
            };
            builds.into_iter().min_by_key(distance).unwrap().1
        };
        assert_eq!(
            ["7.2.7", "8.1.3", "redis-8.0", "9.0"].map(nearest),
            ["7.0.15", "8.0.1", "8.2.1", "9.1.0"]
        );
    }

    #[test]
    fn version_lines_of_both_products_are_recognized() {
        assert_eq!(
            parse_version("Valkey server v=9.1.0 sha=0:0"),
            Some(("valkey", "9.1.0"))
        );
        assert_eq!(
            parse_version("Server v=7.2.5 sha=0:0"),
            Some(("valkey", "7.2.5"))
        );
        assert_eq!(
            parse_version("Redis server v=7.0.15 sha=0:0"),
            Some(("redis", "7.0.15"))
        );
        assert_eq!(parse_version("valkey-cli 9.1.0"), None);
        assert_eq!(parse_version("Valkey server v=9$(x)"), None);
    }
}
