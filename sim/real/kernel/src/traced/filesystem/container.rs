//! Sets up the files of a container: its mounts, its accounts, and the system's programs.

use std::path::{Path, PathBuf};
use std::{fs, io};

use super::{FilePolicy, LastSymlink, OverlayFileSystem};
use crate::container::{ContainerView, VolumeBinding};
use crate::traced::TracedKernelOptions;

/// The real directories that stand in for a base image.
const SYSTEM_DIRECTORIES: [&str; 7] = ["/bin", "/dev", "/etc", "/lib", "/lib64", "/sbin", "/usr"];
const EMPTY_DIRECTORIES: [&str; 6] = [
    "/run",
    "/tmp",
    "/usr/local/etc",
    "/var/lib",
    "/var/log",
    "/var/run",
];

/// Returns whether a real file is in one of the `visible` directories, or on the way to one.
pub(super) fn shows(visible: &[PathBuf], policy: &FilePolicy, host_path: &Path) -> bool {
    visible
        .iter()
        .any(|directory| host_path.starts_with(directory) || directory.starts_with(host_path))
        && !policy
            .hidden_from_containers
            .iter()
            .any(|directory| host_path.starts_with(directory))
}

impl OverlayFileSystem {
    /// Replaces the caller's directories with those of `container`.
    pub(super) fn enter_container(
        &mut self,
        container: &ContainerView,
        options: &TracedKernelOptions<'_>,
    ) -> io::Result<()> {
        self.private_root.clone_from(&container.root);
        self.aliases = Default::default();
        self.volumes = Vec::new();
        self.visible = Some(
            [
                &SYSTEM_DIRECTORIES.map(PathBuf::from)[..],
                &container.visible,
            ]
            .concat(),
        );

        self.create_machine_files(options)?;
        for directory in EMPTY_DIRECTORIES {
            self.create_directories(directory.as_ref())?;
        }
        self.write_machine_file(
            "/proc/sys/kernel/hostname".as_ref(),
            format!("{}\n", options.host_name).as_bytes(),
        )?;
        // These are defaults, so a file that the container has brought along stays.
        for (path, text) in self.policy.container_files {
            if !self.resolve(path.as_ref(), LastSymlink::Keep)?.is_private {
                self.write_machine_file(path.as_ref(), text.as_bytes())?;
            }
        }

        for (path, target) in &container.links {
            self.create_directories(&path.with_file_name(""))?;
            let file = self.resolve(path, LastSymlink::Keep)?;
            if file.metadata.is_some() {
                self.remove(&file, false)?;
            }
            self.create_symlink(target, &self.resolve(path, LastSymlink::Keep)?)?;
        }

        // One mount may lie inside another, which must stay writable until it has the mount point.
        let mut mounts = container.mounts.clone();
        mounts.sort_by_key(|mount| mount.path.components().count());
        for mount in &mounts {
            self.mount(mount)?;
        }
        self.create_directories(&container.working_directory)?;
        self.volumes = mounts;
        Ok(())
    }

    fn mount(&mut self, mount: &VolumeBinding) -> io::Result<()> {
        self.create_directories(&mount.path.with_file_name(""))?;
        let point = self.resolve(&mount.path, LastSymlink::Follow)?;
        // The mount point makes the name appear when its parent is listed.
        if point.metadata.is_none() && mount.source.is_dir() {
            self.create_directory(&point, 0o755)?;
        } else if point.metadata.is_none() {
            fs::write(self.prepare_new(&point)?, "")?;
        }
        self.aliases.insert(0, (point.path, mount.source.clone()));
        self.volumes.push(VolumeBinding {
            is_read_only: false,
            ..mount.clone()
        });
        self.known_directories.get_mut().clear();
        Ok(())
    }

    /// Creates the directory at a virtual path, with its parents.
    pub(super) fn create_directories(&self, path: &Path) -> io::Result<()> {
        let ancestors: Vec<&Path> = path.ancestors().collect();
        for ancestor in ancestors.into_iter().rev() {
            let directory = self.resolve(ancestor, LastSymlink::Follow)?;
            if directory.metadata.is_none() {
                self.create_directory(&directory, 0o755)?;
            }
        }
        Ok(())
    }
}
