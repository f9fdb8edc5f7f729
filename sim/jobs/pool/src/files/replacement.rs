//! The atomic replacement of a file: the contents go to a temporary file that is then renamed.

use std::fs::File;
use std::io::{self, ErrorKind, Write};
use std::path::Path;

use super::folder;

/// Replaces or creates the file at `path`, which is no link.
pub(super) fn replace(path: &Path, contents: &[u8]) -> io::Result<()> {
    require_permission(path)?;
    let mut file = create_temporary(path)?;
    file.write_all(contents)?;
    #[cfg(unix)]
    inherit_access(file.as_file(), path);
    file.as_file().sync_all()?;
    file.persist(path)?;
    Ok(())
}

/// Checks that [`replace`] could succeed. A full disk passes, because it may have space again later.
pub(super) fn probe(path: &Path) -> io::Result<()> {
    require_permission(path)?;
    probe_folder(&folder(path))
}

/// Like [`probe`], for any new file in `folder`.
pub(super) fn probe_folder(folder: &Path) -> io::Result<()> {
    match create_temporary(&folder.join(TEMPORARY_AFFIXES.0)) {
        Err(error) if error.kind() != ErrorKind::StorageFull => Err(error),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Fails if the user may not write the file at `path`. A rename asks only its folder for permission.
fn require_permission(path: &Path) -> io::Result<()> {
    match File::options().write(true).open(path) {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Err(error),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// The prefix and suffix of temporary files.
const TEMPORARY_AFFIXES: (&str, &str) = (".rebound-", ".unfinished");

/// Creates a temporary file next to `path`, and removes those that killed processes left behind. Its
/// permissions are at most those of the file at `path`, or else those of an ordinary new file.
///
/// The file is locked. The kernel releases the lock however the writer ends, so an unlocked
/// temporary file is known to be abandoned.
fn create_temporary(path: &Path) -> io::Result<tempfile::NamedTempFile> {
    let folder = folder(path);
    remove_abandoned(&folder);
    let mut builder = tempfile::Builder::new();
    builder
        .prefix(TEMPORARY_AFFIXES.0)
        .suffix(TEMPORARY_AFFIXES.1);
    #[cfg(unix)]
    {
        use std::os::unix::fs::PermissionsExt;
        let mode = std::fs::metadata(path).map_or(0o666, |old| old.permissions().mode() & 0o666);
        builder.permissions(std::fs::Permissions::from_mode(mode));
    }
    loop {
        let file = builder.tempfile_in(&folder)?;
        // If the file system has no locks, `remove_abandoned` removes nothing either.
        let _ = file.as_file().lock();
        // Another process may have removed the file before it was locked.
        if file.path().exists() {
            return Ok(file);
        }
    }
}

/// Gives `file` the mode and the owner of the file at `path`, if there is one.
#[cfg(unix)]
fn inherit_access(file: &File, path: &Path) {
    use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};

    let Ok(old) = std::fs::metadata(path) else {
        return;
    };

    // Only root may change the owner, but any member of the group may keep the group.
    if fchown(file, Some(old.uid()), Some(old.gid())).is_err() {
        let _ = fchown(file, None, Some(old.gid()));
    }
    // Some file systems have no modes. The temporary file is no more open than the old one anyway.
    let _ = file.set_permissions(std::fs::Permissions::from_mode(old.mode() & 0o777));
}

/// Removes the temporary files whose writers were killed.
fn remove_abandoned(folder: &Path) {
    let Ok(entries) = std::fs::read_dir(folder) else {
        // A folder can be writable without being readable.
        return;
    };
    for entry in entries.flatten() {
        let name = entry.file_name();
        let name = name.to_string_lossy();
        let unfinished =
            name.starts_with(TEMPORARY_AFFIXES.0) && name.ends_with(TEMPORARY_AFFIXES.1);
        if !unfinished || !entry.file_type().is_ok_and(|kind| kind.is_file()) {
            continue;
        }
        let path = entry.path();
        let file = File::options().write(true).open(&path);
        // Holding the lock during the removal keeps the file's writer from taking it in between.
        if let Ok(file) = file
            && file.try_lock().is_ok()
        {
            let _ = std::fs::remove_file(path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_abandoned_temporary_files_are_removed() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = |name: &str| folder.path().join(name);
        let living = create_temporary(&path("state.json")).expect("a new file");
        let others = ["notes", ".rebound-notes", "x.unfinished"].map(path);
        for name in &others {
            std::fs::write(name, "mine").expect("a new file");
        }
        // A killed process leaves its file behind, unlocked.
        let killed = path(".rebound-a1B2c3.unfinished");
        std::fs::write(&killed, "half a st").expect("a new file");
        replace(&path("state.json"), b"whole").expect("a written file");
        assert!(!killed.exists());
        assert!(living.path().exists());
        assert!(others.iter().all(|path| path.exists()));
        drop(living);
        let names = std::fs::read_dir(folder.path()).expect("a folder");
        assert_eq!(names.count(), 1 + others.len());
    }
}
