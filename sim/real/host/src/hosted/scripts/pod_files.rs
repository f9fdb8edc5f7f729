//! The real directories behind the volumes and the containers of a pod.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_formats::script_folder::{
    IMAGE_DIRECTORY, ScriptFolder, ScriptFolderEntry, ScriptMount, ScriptMountSource,
    VOLUMES_DIRECTORY,
};
use rebound_kernel::container::VolumeBinding;
use rebound_kernel::directory::{create_subdirectories, require_no_symlinks};

const POD_VOLUMES: &str = "volumes";
const PERSISTENT_VOLUMES: &str = "persistent";
const CONTAINER_ROOTS: &str = "containers";

/// The files of one pod. Each volume and container gets its own on first use.
pub(super) struct PodFiles {
    pub(super) folder: Arc<ScriptFolder>,
    /// A canonical path in the run's private directory.
    pub(super) directory: PathBuf,
}

fn remove_directory(path: &Path) -> io::Result<()> {
    if path.exists() {
        fs::remove_dir_all(path)
    } else {
        Ok(())
    }
}

impl PodFiles {
    /// Removes everything but the persistent volumes.
    pub(super) fn discard_pod(&self) -> io::Result<()> {
        remove_directory(&self.directory.join(POD_VOLUMES))?;
        remove_directory(&self.directory.join(CONTAINER_ROOTS))
    }

    /// Returns the root directory of a container. Only the image's files are there if it `is_new`.
    pub(super) fn container_root(&self, container: usize, is_new: bool) -> io::Result<PathBuf> {
        let root = self
            .directory
            .join(CONTAINER_ROOTS)
            .join(container.to_string());
        if is_new {
            remove_directory(&root)?;
        }
        self.copy_once(IMAGE_DIRECTORY.as_ref(), &root)?;
        Ok(root)
    }

    /// Returns the real source of a mount. `data` is the directory of the pod's first server.
    pub(super) fn bind(&self, mount: &ScriptMount, data: &Path) -> io::Result<VolumeBinding> {
        Ok(VolumeBinding {
            path: mount.path.clone().into(),
            source: match &mount.source {
                ScriptMountSource::Data => data.canonicalize()?,
                ScriptMountSource::Pod(path) => self.volume_path(POD_VOLUMES, path.as_ref())?,
                ScriptMountSource::Persistent(path) => {
                    self.volume_path(PERSISTENT_VOLUMES, path.as_ref())?
                }
            },
            is_read_only: mount.read_only,
            is_server_directory: mount.source == ScriptMountSource::Data,
        })
    }

    fn volume_path(&self, kind: &str, path: &Path) -> io::Result<PathBuf> {
        let volumes = self.directory.join(kind);
        let name = path.iter().next().unwrap_or_default();
        self.copy_once(
            &Path::new(VOLUMES_DIRECTORY).join(name),
            &volumes.join(name),
        )?;

        let source: PathBuf = volumes.iter().chain(path).collect();
        require_no_symlinks(&source)?;
        // The kubelet also creates a missing `subPath` as a directory.
        if !source.exists() {
            create_subdirectories(&source)?;
        }
        Ok(source)
    }

    /// Creates the directory `to` as a copy of the folder's `from`, unless it exists.
    fn copy_once(&self, from: &Path, to: &Path) -> io::Result<()> {
        if to.symlink_metadata().is_ok() {
            return Ok(());
        }
        create_subdirectories(to)?;
        for (name, entry) in &self.folder.entries {
            let Ok(rest) = name.strip_prefix(from) else {
                continue;
            };
            let path = to.join(rest);
            match entry {
                ScriptFolderEntry::Directory => create_subdirectories(&path)?,
                ScriptFolderEntry::Symlink(target) => symlink(target, path)?,
                ScriptFolderEntry::File(bytes) => {
                    fs::write(&path, bytes)?;
                    // Modes do not survive every way of copying a folder.
                    fs::set_permissions(path, Permissions::from_mode(0o755))?;
                }
            }
        }
        Ok(())
    }
}
