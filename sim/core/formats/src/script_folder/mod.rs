//! The folder of a deployment's own scripts, which `init --export-scripts` writes and `--scripts` runs.
//!
//! It is read into memory once. Scripts get copies of its files, and so cannot change it.

mod format;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::{Component, Path, PathBuf};
use std::{fmt, fs};

use rebound_sim::scenario::quoted;
use rebound_stored::decode;
use xxhash_rust::xxh3::Xxh3;

pub use self::format::{
    ScriptContainer, ScriptContainerRole, ScriptMount, ScriptMountSource, ScriptPod, ScriptPodList,
    VolumeLifetime,
};

pub const PODS_FILE: &str = "pods.json";
/// The directory with the initial contents of the volumes.
pub const VOLUMES_DIRECTORY: &str = "volumes";
/// The directory whose files every container sees below `/`.
pub const IMAGE_DIRECTORY: &str = "image";
/// Stands for the pod's address in commands and variables.
pub const POD_IP_REFERENCE: &str = "$(REBOUND_IP)";

/// Every container gets a copy of the image's files.
const MAX_MEBIBYTES: u64 = 64;

/// A mistake in a folder of scripts.
#[derive(Debug, thiserror::Error)]
#[error("{}: {problem}", .path.display())]
pub struct ScriptFolderError {
    path: PathBuf,
    problem: String,
}

impl ScriptFolderError {
    fn new(path: &Path, problem: impl fmt::Display) -> ScriptFolderError {
        ScriptFolderError {
            path: path.to_owned(),
            problem: problem.to_string(),
        }
    }
}

/// An entry below `volumes` or `image`.
pub enum ScriptFolderEntry {
    Directory,
    File(Vec<u8>),
    Symlink(PathBuf),
}

/// A validated folder.
pub struct ScriptFolder {
    /// The path as the user gave it.
    pub path: PathBuf,
    pub pods: Vec<ScriptPod>,
    /// By relative path, so a directory precedes its contents.
    pub entries: BTreeMap<PathBuf, ScriptFolderEntry>,
    /// The variables of the command line, which override those of the containers.
    pub variables: BTreeMap<OsString, OsString>,
    hash: u64,
}

impl ScriptFolder {
    /// Reads the folder at `path`.
    ///
    /// # Errors
    /// If a file cannot be read, the files are too large, or `pods.json` is invalid.
    pub fn load(path: &Path) -> Result<ScriptFolder, ScriptFolderError> {
        let file = path.join(PODS_FILE);
        let bytes = fs::read(&file).map_err(|error| {
            ScriptFolderError::new(
                &file,
                format!("{error}: expected a folder from `rebound init --export-scripts`"),
            )
        })?;
        let text = decode(&bytes)
            .strict()
            .map_err(|why| ScriptFolderError::new(&file, why))?;
        let list: ScriptPodList =
            serde_json::from_str(&text).map_err(|error| ScriptFolderError::new(&file, error))?;
        if let Some(problem) = find_mistake(&list) {
            return Err(ScriptFolderError::new(&file, problem));
        }

        let entries = read_entries(path)?;
        let mut hash = Xxh3::new();
        hash.update(&bytes);
        for (name, entry) in &entries {
            let contents = match entry {
                ScriptFolderEntry::Directory => &[][..],
                ScriptFolderEntry::File(bytes) => bytes,
                ScriptFolderEntry::Symlink(target) => target.as_os_str().as_encoded_bytes(),
            };
            for part in [name.as_os_str().as_encoded_bytes(), &[0], contents, &[0]] {
                hash.update(part);
            }
        }

        Ok(ScriptFolder {
            path: path.to_owned(),
            pods: list.pods,
            entries,
            variables: BTreeMap::new(),
            hash: hash.digest(),
        })
    }

    /// Returns a label such as `scripts@5f3a09c1`, whose hash covers all files.
    pub fn label(&self) -> String {
        format!("scripts@{:08x}", self.hash >> 32)
    }
}

/// Omits the variables and the files, which may hold secrets.
impl fmt::Debug for ScriptFolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.label())
    }
}

/// Returns whether `path` is relative and leads below its starting point.
pub fn leads_downward(path: &Path) -> bool {
    path.file_name().is_some()
        && path
            .components()
            .all(|part| matches!(part, Component::Normal(_)))
}

/// Reads everything below the folder's directories of volumes and of the image, by relative path.
fn read_entries(folder: &Path) -> Result<BTreeMap<PathBuf, ScriptFolderEntry>, ScriptFolderError> {
    let mut entries = BTreeMap::new();
    let mut bytes = 0_u64;
    let mut pending = Vec::from([VOLUMES_DIRECTORY, IMAGE_DIRECTORY].map(PathBuf::from));
    pending.retain(|name| folder.join(name).is_dir());

    while let Some(directory) = pending.pop() {
        let real = folder.join(&directory);
        let listed = fs::read_dir(&real).and_then(Iterator::collect::<Result<Vec<_>, _>>);
        for item in listed.map_err(|error| ScriptFolderError::new(&real, error))? {
            let path = item.path();
            let name = directory.join(item.file_name());
            let failed = |error| ScriptFolderError::new(&path, error);
            let metadata = item.metadata().map_err(failed)?;
            bytes = bytes.saturating_add(metadata.len());
            if bytes > MAX_MEBIBYTES << 20 {
                return Err(ScriptFolderError::new(
                    folder,
                    format!(
                        "more than {MAX_MEBIBYTES} MiB: expected only the files that the scripts need"
                    ),
                ));
            }

            if metadata.is_dir() {
                pending.push(name);
            } else if metadata.is_symlink() {
                entries.insert(
                    name,
                    ScriptFolderEntry::Symlink(fs::read_link(&path).map_err(failed)?),
                );
            } else if metadata.is_file() {
                entries.insert(
                    name,
                    ScriptFolderEntry::File(fs::read(&path).map_err(failed)?),
                );
            }
        }
        entries.insert(directory, ScriptFolderEntry::Directory);
    }
    Ok(entries)
}

/// Describes the first mistake in `pods.json`, with its place.
fn find_mistake(list: &ScriptPodList) -> Option<String> {
    if list.schema != ScriptPodList::SCHEMA {
        return Some(format!(
            "schema: found {}, expected \"{}\"",
            quoted(&list.schema),
            ScriptPodList::SCHEMA
        ));
    }

    let mut servers = BTreeSet::new();
    for (index, pod) in list.pods.iter().enumerate() {
        if !(1..=64).contains(&pod.name.len()) {
            return Some(format!(
                "pods[{index}].name: expected a host name of 1 to 64 characters"
            ));
        }
        if let Some(name) = &pod.starts_after
            && list.pods[..index]
                .iter()
                .all(|earlier| earlier.name != *name)
        {
            return Some(format!(
                "pods[{index}].starts_after: found {}, expected the name of an earlier pod",
                quoted(name)
            ));
        }

        for (number, container) in pod.containers.iter().enumerate() {
            let place = format!("pods[{index}].containers[{number}]");
            if container.command.is_empty() {
                return Some(format!(
                    "{place}.command: expected a program and its arguments"
                ));
            }
            if let ScriptContainerRole::Server(name) = &container.role
                && !servers.insert(name)
            {
                return Some(format!(
                    "{place}.role: expected only one container for {}",
                    quoted(name)
                ));
            }
            if let Some(mount) = container
                .mounts
                .iter()
                .position(|mount| !is_valid_mount(mount))
            {
                return Some(format!(
                    "{place}.mounts[{mount}]: expected an absolute path and a relative source, both without \"..\""
                ));
            }
        }
    }
    None
}

fn is_valid_mount(mount: &ScriptMount) -> bool {
    Path::new(&mount.path)
        .strip_prefix("/")
        .is_ok_and(leads_downward)
        && match &mount.source {
            ScriptMountSource::Data => true,
            ScriptMountSource::Pod(volume) | ScriptMountSource::Persistent(volume) => {
                leads_downward(volume.as_ref())
            }
        }
}
