//! The modules of `--module`, which every node loads.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{fs, io};

use rebound_sim::real::ServerError;
use rebound_sim::scenario::shell_word;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// A shared library with its arguments.
#[derive(Debug)]
pub(super) struct ServerModule {
    /// The option's value.
    given: String,
    library: PathBuf,
    arguments: Vec<String>,
    hash: u32,
}

impl ServerModule {
    /// Reads a path, which arguments may follow as they do in `loadmodule`.
    pub(super) fn read(given: &str) -> Result<ServerModule, ServerError> {
        let problem = |why: &str| {
            ServerError::new(format!(
                "--module {}: {why}; expected a module's shared library",
                shell_word(given)
            ))
        };

        // The path itself may contain a space.
        let (path, arguments) = match given.split_once(' ') {
            Some(parts) if !Path::new(given).exists() => parts,
            Some(_) | None => (given, ""),
        };

        let library = fs::canonicalize(path).map_err(|error| problem(&error.to_string()))?;
        if !library.is_file() {
            return Err(problem("it is not a file"));
        }
        let contents = fs::read(&library).map_err(|error| problem(&error.to_string()))?;
        if !contents.starts_with(b"\x7fELF") {
            return Err(problem("it is not an ELF file"));
        }

        Ok(ServerModule {
            given: given.to_owned(),
            library,
            arguments: arguments.split_whitespace().map(str::to_owned).collect(),
            hash: xxh3_64_with_seed(arguments.as_bytes(), xxh3_64(&contents)) as u32,
        })
    }

    pub(super) fn label(&self) -> String {
        format!("module@{:08x}", self.hash)
    }

    pub(super) fn option(&self) -> String {
        format!("--module {}", shell_word(&self.given))
    }
}

/// Links the modules into a server's directory, and returns the options that load them. The links
/// have fixed names, because the length of a real path would move the server's heap.
pub(super) fn install(
    modules: &[ServerModule],
    directory: &Path,
    config_text: &str,
) -> io::Result<Vec<String>> {
    let mut options = Vec::new();
    for (number, module) in (1..).zip(modules) {
        let name = format!("./module-{number}.so");
        let link = directory.join(&name);
        if !link.is_symlink() {
            symlink(&module.library, link)?;
        }
        // `CONFIG REWRITE` adds a line for each module, and a server refuses to load one twice.
        if !config_text.contains(&name) {
            options.extend(["--loadmodule".to_owned(), name]);
            options.extend_from_slice(&module.arguments);
        }
    }
    Ok(options)
}
