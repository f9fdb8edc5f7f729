//! Real server binaries as an alternative to a modelled version ([`Behaviour`](super::Behaviour)).

use std::any::Any;
use std::fmt::Debug;
use std::sync::{Mutex, MutexGuard, PoisonError};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::text::{quoted, shell_word};
use crate::valkey::{Architecture, Behaviour, nearest_version, stored_version_name, version_named};

/// A server binary.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ServerBuild {
    /// The node or Sentinel that runs it. Absent for the default binary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// `valkey` or `redis`.
    pub product: String,
    /// The version that `--version` prints.
    pub version: String,
    /// The XXH3-128 hash of the executable, as `xxhsum -H2` prints it.
    pub hash: String,
    /// The architecture on which it ran. Absent for x86-64.
    #[serde(default, skip_serializing_if = "Architecture::is_default")]
    pub architecture: Architecture,
    /// For an older development build: the major and minor number of the release whose features it
    /// has. Absent for any other build.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dated_as: Option<(u32, u32)>,
}

impl ServerBuild {
    /// Returns the major and minor number of the release whose features it has.
    pub fn release(&self) -> (u32, u32) {
        let mut numbers = self
            .version
            .split('.')
            .map(|part| part.parse().unwrap_or(0));
        let stated = (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0));
        self.dated_as.unwrap_or(stated)
    }

    /// Returns the modelled release whose rules are nearest to its own. A development build counts
    /// as the newest release that has its features.
    pub fn nearest_model(&self) -> &'static Behaviour {
        let number = match self.dated_as {
            Some((major, minor)) => format!("{major}.{minor}"),
            None => self.version.clone(),
        };
        let name = format!("{}-{number}", self.product);
        let nearest = nearest_version(&name).and_then(Behaviour::named);
        nearest.unwrap_or_else(Behaviour::newest)
    }

    /// Returns the first eight digits of the hash.
    pub(crate) fn short_hash(&self) -> &str {
        self.hash.get(..8).unwrap_or(&self.hash)
    }

    /// Returns the hash as labels and `--build` show it, with the architecture.
    pub fn tagged_hash(&self) -> String {
        self.architecture.tag(self.short_hash())
    }

    /// Returns a label such as `valkey-9.1.0@5f3a09c1` or `old=redis-7.0.15@77b20c4e`.
    pub fn label(&self) -> String {
        let node = self.node.as_ref().map(|node| format!("{node}="));
        let node = node.unwrap_or_default();
        let hash = self.tagged_hash();
        format!("{node}{}-{}@{hash}", self.product, self.version)
    }
}

/// A choice of server binaries. The world, which can start them, downcasts it to its own type.
pub trait OpaqueServerBinaries: Any + Debug + Send + Sync {
    /// Returns the binaries, the default one first.
    fn builds(&self) -> Vec<ServerBuild>;

    /// Returns the shell-quoted command-line options that select the same binaries.
    fn options(&self) -> String;

    /// Returns a label such as `start-script@5f3a09c1` for each script that runs with the servers.
    fn script_labels(&self) -> Vec<String> {
        Vec::new()
    }
}

type RegisteredBinaries = (&'static Behaviour, &'static dyn OpaqueServerBinaries);

/// The binaries live beside their versions, so that `Behaviour` remains plain data.
static REGISTRY: Mutex<Vec<RegisteredBinaries>> = Mutex::new(Vec::new());

fn lock_registry() -> MutexGuard<'static, Vec<RegisteredBinaries>> {
    // The list is only pushed to, so a panic cannot have left it inconsistent.
    REGISTRY.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the version of real servers that this process last registered under `name`.
pub(crate) fn registered_version(name: &str) -> Option<&'static Behaviour> {
    let registry = lock_registry();
    let mut versions = registry.iter().rev().map(|(version, _)| *version);
    versions.find(|version| version.name == name)
}

/// Returns the error message for a name of real servers whose binaries were not given.
pub fn binaries_missing(name: &str) -> String {
    format!(
        "{} names real servers: pass their binaries with --server PATH",
        quoted(name)
    )
}

/// Binaries that stored results identify by this name, and that cannot be started.
#[derive(Debug)]
struct UnavailableBinaries(String);

impl OpaqueServerBinaries for UnavailableBinaries {
    fn builds(&self) -> Vec<ServerBuild> {
        Vec::new()
    }

    fn options(&self) -> String {
        let labels = self.0.split(',').filter_map(|label| label.rsplit_once('@'));
        let (names, hashes): (Vec<&str>, Vec<&str>) = labels.unzip();

        let scripts = ["start-script", "pre-stop-script"]
            .into_iter()
            .filter(|option| names.contains(option));
        let scripts: String = scripts
            .map(|option| format!("--{option} COMMAND "))
            .collect();

        format!(
            "--server PATH {scripts}--build {}",
            shell_word(&hashes.join(","))
        )
    }
}

impl Behaviour {
    /// Returns a version under which all nodes and Sentinels are real processes. It lives as long
    /// as the program.
    ///
    /// Its name has the version and the hash of each binary, such as `valkey-9.1.0@5f3a09c1`, so
    /// every report and checkpoint identifies them. Its rules are those of the modelled
    /// release nearest to the default binary.
    pub fn of_real_servers(binaries: impl OpaqueServerBinaries) -> &'static Behaviour {
        let builds = binaries.builds();
        let nearest = builds.first().map(ServerBuild::nearest_model);
        let labels: Vec<String> = builds
            .iter()
            .map(ServerBuild::label)
            .chain(binaries.script_labels())
            .collect();
        Behaviour::register(labels.join(","), nearest, binaries)
    }

    /// Returns the version that stored results name. If that is a set of real servers whose
    /// binaries were not given, the version labels results and any run under it fails.
    ///
    /// # Errors
    /// If the name is of a modelled version that does not exist.
    pub fn of_results(name: &str) -> Result<&'static Behaviour, String> {
        if name.contains('@') && registered_version(name).is_none() {
            return Ok(Behaviour::register(
                name.to_owned(),
                None,
                UnavailableBinaries(name.to_owned()),
            ));
        }
        version_named(&stored_version_name(name))
    }

    fn register(
        name: String,
        nearest: Option<&Behaviour>,
        binaries: impl OpaqueServerBinaries,
    ) -> &'static Behaviour {
        let version = Box::leak(Box::new(Behaviour {
            name: name.leak(),
            aliases: &[],
            summary: "Real server binaries, run in virtual time.",
            source: "The binaries given with --server.",
            ..*nearest.unwrap_or(Behaviour::newest())
        }));
        lock_registry().push((version, Box::leak(Box::new(binaries))));
        version
    }

    /// Returns the real binaries that this version stands for, if any.
    pub fn binaries(&self) -> Option<&'static dyn OpaqueServerBinaries> {
        let registry = lock_registry();
        let entry = registry
            .iter()
            .find(|(known, _)| std::ptr::eq(*known, self));
        entry.map(|(_, binaries)| *binaries)
    }

    /// Returns the number of binaries that are not tied to a node. Several are the versions of an
    /// upgrade.
    pub fn shared_builds(&self) -> usize {
        let builds = self.binaries().into_iter().flat_map(|all| all.builds());
        builds.filter(|build| build.node.is_none()).count()
    }

    /// Returns the name under which a scenario file can refer to this version. A scenario never
    /// names a program, so for real servers this is the nearest modelled version.
    pub fn name_in_scenarios(&self) -> &'static str {
        self.binaries()
            .map_or(self.name, |_| self.plain_release().name)
    }

    /// Returns the shell-quoted command-line options that select this version.
    pub fn options(&self) -> String {
        match self.binaries() {
            Some(binaries) => binaries.options(),
            None => format!("--version {}", shell_word(self.name)),
        }
    }
}
