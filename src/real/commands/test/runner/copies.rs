//! The paths of `--write`, whose files are copied out of the simulation.

use std::borrow::Cow;
use std::path::{Component, Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fs, io};

use rebound_cli::exit::Failure;
use rebound_cli::output::print_warning;
use rebound_cli::writer;
use rebound_cli::writer::OutputKind;
use rebound_sim::text::mask_secrets;

use super::absolute;

/// The files and folders that the command may change on the real disk.
pub struct CopiedPaths(Vec<CopiedPath>);

struct CopiedPath {
    canonical: PathBuf,
    /// True if the user has named it, and no file has arrived there yet.
    is_awaited: AtomicBool,
}

impl CopiedPaths {
    /// Takes the values of `--write`, and the paths that the command's own arguments imply.
    pub fn new(named: &[PathBuf], implied: Vec<PathBuf>) -> Result<CopiedPaths, Failure> {
        let mut paths = Vec::new();
        for path in named.iter().chain(&implied) {
            paths.push(CopiedPath {
                canonical: resolve_links(&absolute(path)?),
                is_awaited: named.contains(path).into(),
            });
        }
        Ok(CopiedPaths(paths))
    }

    /// Copies a file that the command has written to `path`, if that is one of these paths or below.
    pub fn copy(&self, path: &Path, private_copy: io::Result<PathBuf>) -> Result<(), Failure> {
        let mut is_wanted = false;
        for root in &self.0 {
            if path.starts_with(&root.canonical) {
                root.is_awaited.store(false, Ordering::Relaxed);
                is_wanted = true;
            }
        }
        if !is_wanted {
            return Ok(());
        }

        // The link is gone only in the simulation. Here it would lead to a file that nobody named.
        if let Some(link) = path.ancestors().find(|part| part.is_symlink()) {
            return Err(Failure::usage(format!(
                "--write: the command has replaced the link {}: remove that link first",
                link.display()
            )));
        }

        let unreadable = |error: io::Error| {
            Failure::usage(format!("--write: cannot read {}: {error}", path.display()))
        };
        let source = private_copy.map_err(unreadable)?;
        let contents = fs::read(&source).map_err(unreadable)?;
        writer::write_copy(
            &source,
            path,
            OutputKind::ProgramFile,
            &mask_text(&contents),
        )
    }

    pub fn warn_of_unwritten(&self) {
        for root in &self.0 {
            if root.is_awaited.load(Ordering::Relaxed) {
                print_warning(&format!(
                    "--write: the command wrote nothing to {}",
                    root.canonical.display()
                ));
            }
        }
    }
}

/// Masks the secrets of `--env`, except in a binary file, which a change of length would damage.
fn mask_text(contents: &[u8]) -> Cow<'_, [u8]> {
    match str::from_utf8(contents) {
        Ok(text) if !text.contains('\0') => {
            let masked: String = text.split_inclusive('\n').map(mask_secrets).collect();
            masked.into_bytes().into()
        }
        Ok(_) | Err(_) => contents.into(),
    }
}

/// Returns the canonical form of an absolute path whose last names need not exist yet.
fn resolve_links(path: &Path) -> PathBuf {
    let mut resolved = PathBuf::new();
    for part in path.components() {
        if part == Component::ParentDir {
            resolved.pop();
        } else {
            resolved.push(part);
            resolved = resolved.canonicalize().unwrap_or(resolved);
        }
    }
    resolved
}
