//! The folder of `--keep-files`. A run fills a temporary folder beside it, which replaces the files
//! of an earlier run only once it is complete. Files that the user has added there stay.

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use rebound_host::programs::ProgramMachine;

/// The reason why a run's files were not kept. Those of an earlier run are then intact.
#[derive(Debug, thiserror::Error)]
pub(super) enum KeepFilesError {
    #[error("--keep-files: cannot write {}: {source}", path.display())]
    Write { path: PathBuf, source: io::Error },
    #[error(
        "--keep-files: another run is writing {}; wait for it, or choose another folder",
        .0.display()
    )]
    InUse(PathBuf),
}

/// The files of one run, on their way to `directory`.
#[derive(Debug)]
pub(super) struct KeptFiles {
    directory: PathBuf,
    /// The temporary folder. Its name is fixed, so the next run removes one that a killed run left.
    unfinished: PathBuf,
    first_error: Mutex<Option<KeepFilesError>>,
    _lock: Option<File>,
}

impl KeptFiles {
    /// Reserves `directory` for this run.
    pub(super) fn reserve(directory: PathBuf) -> Result<KeptFiles, KeepFilesError> {
        // Some file systems have no locks, which is no reason to keep nothing.
        let lock = directory.parent().and_then(|path| File::open(path).ok());
        if let Some(Err(TryLockError::WouldBlock)) = lock.as_ref().map(File::try_lock) {
            return Err(KeepFilesError::InUse(directory));
        }

        Ok(KeptFiles {
            unfinished: directory.with_added_extension("unfinished"),
            directory,
            first_error: Mutex::default(),
            _lock: lock,
        })
    }

    /// Discards what has been added, before the run starts or starts over.
    pub(super) fn clear(&self) -> Result<(), KeepFilesError> {
        *self.first_error() = None;
        remove_if_present(&self.unfinished).map_err(|error| self.cannot_write(error))
    }

    /// Copies the files of `machine` to the subfolder `name`. Returns a warning for each file that
    /// no disk could keep, such as one that is too large.
    pub(super) fn add(&self, name: &str, machine: &ProgramMachine) -> Vec<String> {
        if let Err(error) = self.create_unfinished() {
            self.first_error().get_or_insert(self.cannot_write(error));
            return Vec::new();
        }

        let mut warnings = Vec::new();
        for (path, source) in machine.export_files(&self.unfinished.join(name)) {
            let relative = path.strip_prefix(&self.unfinished).unwrap_or(&path);
            let path = self.directory.join(relative);
            if concerns_one_file(&source) {
                warnings.push(format!("{} was not kept: {source}", path.display()));
            } else {
                self.first_error()
                    .get_or_insert(KeepFilesError::Write { path, source });
            }
        }
        warnings
    }

    /// Returns whether no program has left anything yet.
    pub(super) fn is_empty(&self) -> bool {
        !self.unfinished.exists() && self.first_error().is_none()
    }

    /// Puts the new files in the place of the earlier ones, if all could be written.
    pub(super) fn finish(&self) -> Result<(), KeepFilesError> {
        let first_error = self.first_error().take();
        let result = match first_error {
            Some(error) => Err(error),
            None => self.replace().map_err(|error| self.cannot_write(error)),
        };

        if result.is_err() {
            // The first error is the one to report, and the next run tries this again.
            let _ = remove_if_present(&self.unfinished);
        }
        result
    }

    fn replace(&self) -> io::Result<()> {
        self.create_unfinished()?;
        let written = files_below(&self.unfinished)?;
        self.carry_over_added_files(&written)?;

        // A folder cannot be renamed over one that has files.
        let replaced = self.directory.with_added_extension("replaced");
        remove_if_present(&replaced)?;
        if self.directory.exists() {
            fs::rename(&self.directory, &replaced)?;
        }
        if let Err(error) = fs::rename(&self.unfinished, &self.directory) {
            let _ = fs::rename(&replaced, &self.directory);
            return Err(error);
        }
        remove_if_present(&replaced)?;

        let names = written.iter().map(|path| path.to_string_lossy());
        let names: Vec<_> = names.collect();
        fs::write(self.list_file(), serde_json::to_vec(&names)?)
    }

    /// Links the files that no run has written into the temporary folder.
    fn carry_over_added_files(&self, written: &BTreeSet<PathBuf>) -> io::Result<()> {
        if !self.directory.exists() {
            return Ok(());
        }

        // Without a list, any file may be the user's.
        let list = fs::read(self.list_file()).unwrap_or_default();
        let earlier: BTreeSet<PathBuf> = serde_json::from_slice(&list).unwrap_or_default();
        for path in files_below(&self.directory)?.difference(written) {
            if !earlier.contains(path) {
                let link = self.unfinished.join(path);
                fs::create_dir_all(link.with_file_name(""))?;
                fs::hard_link(self.directory.join(path), link)?;
            }
        }
        Ok(())
    }

    /// Returns the hidden file beside the folder, which lists what the latest run has written.
    fn list_file(&self) -> PathBuf {
        let name = self.directory.file_name().unwrap_or_default().display();
        self.directory.with_file_name(format!(".{name}.list"))
    }

    /// Creates the temporary folder. It is private, because masking cannot find every secret.
    fn create_unfinished(&self) -> io::Result<()> {
        let mut builder = DirBuilder::new();
        #[cfg(unix)]
        std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
        builder.recursive(true).create(&self.unfinished)
    }

    fn cannot_write(&self, source: io::Error) -> KeepFilesError {
        let path = self.directory.clone();
        KeepFilesError::Write { path, source }
    }

    fn first_error(&self) -> MutexGuard<'_, Option<KeepFilesError>> {
        self.first_error
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns whether a copy has failed because of the program's file, by its size, name or mode. Any
/// other error is the disk's.
fn concerns_one_file(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::Other
            | ErrorKind::AlreadyExists
            | ErrorKind::InvalidFilename
            | ErrorKind::InvalidInput
            | ErrorKind::IsADirectory
            | ErrorKind::NotADirectory
            | ErrorKind::NotFound
            | ErrorKind::PermissionDenied
    )
}

/// Returns the relative path of everything below `root` but folders. It follows no link.
fn files_below(root: &Path) -> io::Result<BTreeSet<PathBuf>> {
    let mut files = BTreeSet::new();
    let mut folders = vec![PathBuf::new()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(root.join(&folder))? {
            let entry = entry?;
            let path = folder.join(entry.file_name());
            if entry.file_type()?.is_dir() {
                folders.push(path);
            } else {
                files.insert(path);
            }
        }
    }
    Ok(files)
}

fn remove_if_present(folder: &Path) -> io::Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result,
    }
}
