//! The file system and the account of a program that runs as if in a container.

use std::path::PathBuf;

/// A container's view of the machine. Of the real files it sees only the system's programs.
///
/// All real paths are canonical, and `root` and the mounts lie in a run's private directory.
#[derive(Clone, Debug)]
pub struct ContainerView {
    /// The real directory for the files outside all mounts. A command and its hooks share it.
    pub root: PathBuf,
    pub mounts: Vec<VolumeBinding>,
    /// Further real directories that the container can read.
    pub visible: Vec<PathBuf>,
    /// Symbolic links to create, each with its target.
    pub links: Vec<(PathBuf, PathBuf)>,
    pub working_directory: PathBuf,
    pub dns_name: Option<String>,
    pub user: u32,
}

/// A real file or directory that a program sees at `path`, and changes in place.
#[derive(Clone, Debug)]
pub struct VolumeBinding {
    pub path: PathBuf,
    pub source: PathBuf,
    pub is_read_only: bool,
    /// True for a server's directory. The server would follow a link there on the real machine.
    pub is_server_directory: bool,
}
