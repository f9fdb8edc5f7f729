//! The files that a container sees: its mounts, and what its scripts write.

use std::collections::BTreeMap;
use std::path::Path;

use itertools::Itertools;

use super::external::ExternalFiles;
use super::file_text::FileText;
use super::image::ContainerImage;
use crate::process::VolumeLifetime;
use crate::source::{is_listed, matches_glob};
use crate::template::unknown_value;

/// The working directory of the official images.
pub(crate) const DEFAULT_DIRECTORY: &str = "/data";
/// Starts the source of a file on the Docker host.
pub(crate) const HOST_PREFIX: &str = "host:";
/// Starts a path that stands for a file which is not among the inputs.
const MISSING_PREFIX: &str = "missing:";
const COMMON_DIRECTORIES: &str = "/ /bin /data /etc /home /mnt /opt /root /run /srv /tmp /usr \
    /usr/bin /usr/local /usr/local/bin /usr/local/etc /var";
/// The places where a plain image may have files.
const SYSTEM_PATHS: &str = "/.* /bin/* /dev* /etc/* /lib* /proc* /run/* /sbin* /sys* /usr/* /var/*";

/// A file or a directory that appears at another path in a container.
#[derive(Clone)]
pub struct ContainerMount {
    pub target: String,
    /// `volume/NAME`, `ConfigMap/NAME`, `Secret/NAME` or `host:PATH`, and then any subpath.
    pub source: String,
    pub kind: MountKind,
    pub storage: VolumeLifetime,
    pub is_read_only: bool,
}

/// The origin of a mount's files.
#[derive(Copy, Clone, PartialEq, Eq)]
pub enum MountKind {
    /// The pod has its own, with only the files that the manifests show.
    Private,
    /// A volume that other pods can mount too.
    Shared,
    /// Its files exist, but not in the manifests.
    External,
}

/// The known state of a path.
#[derive(Clone)]
pub enum ContainerEntry {
    File(FileText),
    Directory,
    Removed,
}

/// Entries by the paths that [`ContainerFiles::resolve`] gives. Only those outside all mounts start
/// with a slash.
pub type ContainerEntries = BTreeMap<String, ContainerEntry>;

/// The file system of a container.
#[derive(Clone)]
pub struct ContainerFiles<'t> {
    pub image: ContainerImage,
    pub host_name: String,
    /// The result of `hostname -f`.
    pub full_host_name: String,
    pub mounts: Vec<ContainerMount>,
    pub has_read_only_root: bool,
    /// Whether a script has written the pod's address into its own line of `nodes.conf`.
    pub updates_own_address: bool,
    pub working_directory: String,
    pub contents: ContainerEntries,
    pub external: &'t ExternalFiles<'t>,
}

impl<'t> ContainerFiles<'t> {
    pub fn new(image: ContainerImage, external: &'t ExternalFiles<'t>) -> Self {
        ContainerFiles {
            image,
            host_name: String::new(),
            full_host_name: String::new(),
            mounts: Vec::new(),
            has_read_only_root: false,
            updates_own_address: false,
            working_directory: DEFAULT_DIRECTORY.to_owned(),
            contents: BTreeMap::new(),
            external,
        }
    }

    pub(crate) fn absolute(&self, path: &str) -> String {
        let base = if path.starts_with('/') {
            ""
        } else {
            &self.working_directory
        };
        normalize(&format!("{base}/{path}"))
    }

    /// Returns the innermost mount that holds `path`, and the path at its source.
    pub(crate) fn resolve(&self, path: &str) -> (Option<&ContainerMount>, String) {
        if let Some(source) = path.strip_prefix(MISSING_PREFIX) {
            return (None, source.to_owned());
        }
        let path = self.absolute(path);
        let mounts = self
            .mounts
            .iter()
            .filter_map(|mount| Some((mount, path_below(&path, &mount.target)?)));
        match mounts.min_by_key(|(_, rest)| rest.len()) {
            Some((mount, rest)) => (Some(mount), format!("{}{rest}", mount.source)),
            None => (None, path),
        }
    }

    /// Returns the name by which the user knows the file.
    pub(crate) fn origin(&self, path: &str) -> String {
        let (_, source) = self.resolve(path);
        source.trim_start_matches(HOST_PREFIX).to_owned()
    }

    /// Returns its origin for a sentence, in which a volume has no path.
    pub(crate) fn describe(&self, path: &str) -> String {
        let (_, source) = self.resolve(path);
        match source
            .strip_prefix("volume/")
            .and_then(|rest| rest.split_once('/'))
        {
            Some((volume, file)) => format!("{file} in the volume {volume}"),
            None => self.origin(path),
        }
    }

    /// Returns a path that has the origin of `path` in every container, and that cannot be read.
    pub(crate) fn missing_path(&self, path: &str) -> String {
        format!("{MISSING_PREFIX}{}", self.origin(path))
    }

    pub(crate) fn is_external(&self, path: &str) -> bool {
        let (mount, _) = self.resolve(path);
        mount.is_some_and(|mount| mount.kind == MountKind::External)
    }

    pub(crate) fn is_read_only(&self, path: &str) -> bool {
        // The official images declare a volume for their data.
        let is_data = path_below(&self.absolute(path), DEFAULT_DIRECTORY).is_some();
        self.resolve(path)
            .0
            .map_or(self.has_read_only_root && !is_data, |mount| {
                mount.is_read_only
            })
    }

    pub(crate) fn is_mount_point(&self, path: &str) -> bool {
        let (mount, _) = self.resolve(path);
        mount.is_some_and(|mount| mount.target == self.absolute(path))
    }

    /// Returns the known names in a directory.
    pub fn list(&self, directory: &str) -> Vec<String> {
        let path = self.absolute(directory);
        let (_, source) = self.resolve(directory);
        let mounted = self
            .mounts
            .iter()
            .filter_map(|mount| path_below(&mount.target, &path));
        let written = self
            .contents
            .keys()
            .filter_map(|key| path_below(key, &source));
        let names = mounted
            .chain(written)
            .filter_map(|rest| rest.split('/').nth(1))
            .map(str::to_owned);

        names
            .chain(self.list_on_host(&source).unwrap_or_default())
            .filter(|name| !self.is_removed(&format!("{source}/{name}")))
            .sorted()
            .dedup()
            .collect()
    }

    fn list_on_host(&self, source: &str) -> Option<Vec<String>> {
        self.external.list(source.strip_prefix(HOST_PREFIX)?)
    }

    fn is_removed(&self, source: &str) -> bool {
        matches!(self.contents.get(source), Some(ContainerEntry::Removed))
    }

    /// Returns the known paths that match a pattern with wildcards in its last part.
    pub(crate) fn matching(&self, pattern: &str) -> Vec<String> {
        let (directory, glob) = pattern.split_at(pattern.len() - file_name(pattern).len());
        let names = self.list(directory).into_iter();
        names
            .filter(|name| !name.starts_with('.') && matches_glob(name, glob))
            .map(|name| format!("{directory}{name}"))
            .collect()
    }

    pub(crate) fn has_directory(&self, path: &str) -> bool {
        let source = self.resolve(path).1;
        if let Some(entry) = self.contents.get(&source) {
            return matches!(entry, ContainerEntry::Directory);
        }
        is_listed(&self.absolute(path), COMMON_DIRECTORIES)
            || !self.list(path).is_empty()
            || self.list_on_host(&source).is_some()
            || self.is_mount_point(path)
                && !file_name(path).contains('.')
                && self.read(path).is_none()
    }

    /// Returns whether `path` exists, if the inputs show that.
    pub(crate) fn exists(&self, path: &str) -> Option<bool> {
        let (mount, source) = self.resolve(path);
        if self.is_removed(&source) {
            return Some(false);
        }
        if self.is_mount_point(path) || self.has_directory(path) || self.read(path).is_some() {
            return Some(true);
        }
        let is_scratch = is_listed(&self.absolute(path), "/data/* /tmp/*");
        let is_absent = match mount {
            // A Secret is mounted for the keys that the script asks for.
            Some(mount) if mount.kind == MountKind::External && source.starts_with("Secret/") => {
                return Some(true);
            }
            Some(mount) => {
                mount.kind != MountKind::External
                    || is_scratch
                    || self.list_on_host(&mount.source).is_some()
            }
            None => {
                let is_of_server = is_listed(&source, "*etc/*redis* *etc/*valkey* *sentinel.*");
                is_scratch
                    || self.image.is_plain() && (is_of_server || !is_listed(&source, SYSTEM_PATHS))
            }
        };
        is_absent.then_some(false)
    }

    pub fn read(&self, path: &str) -> Option<FileText> {
        let (_, source) = self.resolve(path);
        match self.contents.get(&source) {
            _ if path.starts_with(MISSING_PREFIX) => None,
            Some(ContainerEntry::File(text)) => Some(text.clone()),
            None if self.is_external(path) => {
                let mut mounted = self.external.mounted.borrow_mut();
                let text = mounted
                    .get(&source)
                    .cloned()
                    .or_else(|| self.external.read(&self.origin(path)))?;
                mounted.insert(source, text.clone());
                Some(text)
            }
            Some(ContainerEntry::Directory | ContainerEntry::Removed) | None => None,
        }
    }

    /// Like `read`, but settles for any input with the file's name.
    pub(crate) fn read_or_find(&self, path: &str) -> Option<FileText> {
        self.read(path).or_else(|| self.external.find(path))
    }

    /// Returns the text of a file that holds one value, such as a password.
    pub(crate) fn read_value(&self, path: &str) -> String {
        self.read(path).map_or_else(
            || unknown_value(&self.origin(path)),
            |text| text.concat().trim_end_matches('\n').to_owned(),
        )
    }

    /// Returns the script that a command's first word names.
    pub(crate) fn find_program(&self, word: &str) -> Option<FileText> {
        let directories: &[&str] = if word.contains('/') {
            &[""]
        } else {
            &["/usr/local/bin/", "/usr/bin/", "/bin/"]
        };
        let own = directories
            .iter()
            .find_map(|directory| self.read(&format!("{directory}{word}")));
        own.or_else(|| word.ends_with(".sh").then(|| self.external.find(word))?)
    }

    pub fn write(&mut self, path: &str, text: FileText) {
        self.contents
            .insert(self.resolve(path).1, ContainerEntry::File(text));
    }

    pub(crate) fn create_directory(&mut self, path: &str) {
        self.contents
            .insert(self.resolve(path).1, ContainerEntry::Directory);
    }

    pub(crate) fn remove(&mut self, path: &str) {
        let (_, source) = self.resolve(path);
        self.contents
            .retain(|key, _| !Path::new(key).starts_with(&source));
        self.contents.insert(source, ContainerEntry::Removed);
    }
}

/// Returns an absolute path without `.`, `..` or empty parts.
pub(crate) fn normalize(path: &str) -> String {
    let mut parts = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            name => parts.push(name),
        }
    }
    format!("/{}", parts.join("/"))
}

/// Returns the rest of `path` after `directory`, which is empty or starts with a slash.
pub(crate) fn path_below<'p>(path: &'p str, directory: &str) -> Option<&'p str> {
    path.strip_prefix(directory.trim_end_matches('/'))
        .filter(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Returns the last part of a path.
pub fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}
