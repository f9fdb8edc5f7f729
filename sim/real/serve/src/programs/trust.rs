//! The variables and the private files through which a program trusts the simulation's CA.

use std::path::{Path, PathBuf};
use std::{fs, io};

use rebound_host::programs::{ProgramCommand, ProgramMachineOptions};
use rebound_sim::scenario::quoted;
use rebound_tls::trust::{self, UnknownTrustFormat};

const DIRECTORY: &str = "/_tls";
const PEM_FILE: &str = "/_tls/ca.pem";
const JAVA_TRUST_STORE: &str = "/_tls/ca.p12";

/// The variables that name a PEM file. OpenSSL reads the last, and so do Python, Ruby, PHP, .NET, Go
/// and `rustls-native-certs`.
const PEM_VARIABLES: [&str; 3] = ["DENO_CERT", "NODE_EXTRA_CA_CERTS", "SSL_CERT_FILE"];

const DIRECTORY_VARIABLE: &str = "SSL_CERT_DIR";
const JAVA_VARIABLE: &str = "JAVA_TOOL_OPTIONS";

#[derive(Debug, thiserror::Error)]
enum CaFileProblem {
    #[error(transparent)]
    Unreadable(#[from] io::Error),
    #[error("expected a regular file")]
    NotRegular,
    #[error(transparent)]
    Format(#[from] UnknownTrustFormat),
}

/// A value of `--tls-ca` that cannot be used. Its text continues a sentence about the program.
#[derive(Debug, thiserror::Error)]
#[error("cannot be given --tls-ca {}: {problem}", quoted(.path))]
pub(super) struct CaFileError {
    path: String,
    problem: CaFileProblem,
}

/// Makes a program trust the CA by default, and through each of `ca_files`.
pub(super) fn add_authority(
    options: &mut ProgramMachineOptions,
    command: &ProgramCommand,
    ca_files: &[String],
) -> Result<(), CaFileError> {
    let files = &mut options.private_files;
    let variables = &mut options.overriding_variables;
    files.push((PEM_FILE.into(), trust::pem_bundle()));
    files.push((JAVA_TRUST_STORE.into(), trust::java_trust_store()));

    // A file that the command line names may hold the CA of the program's own services. An inherited
    // one has public CAs, which no program can reach, and takes long to load.
    for name in PEM_VARIABLES {
        let own_file = command.variable(name).map(Path::new);
        match own_file.and_then(|path| with_authority(path).ok()) {
            Some(file) => files.push(file),
            None => variables.push((name.to_owned(), PEM_FILE.to_owned())),
        }
    }

    // Go would also parse each of the system's CAs.
    if command.variable(DIRECTORY_VARIABLE).is_none() {
        variables.push((DIRECTORY_VARIABLE.to_owned(), DIRECTORY.to_owned()));
    }

    // The last value of a property applies.
    let own_options = command
        .variable(JAVA_VARIABLE)
        .or(command.inherited_variable(JAVA_VARIABLE));
    let java_options = format!(
        "{} -Djavax.net.ssl.trustStore={JAVA_TRUST_STORE}",
        own_options.unwrap_or_default()
    );
    variables.push((JAVA_VARIABLE.to_owned(), java_options.trim().to_owned()));

    for path in ca_files {
        let file = with_authority(path.as_ref()).map_err(|problem| CaFileError {
            path: path.clone(),
            problem,
        })?;
        files.push(file);
    }
    Ok(())
}

/// Returns the canonical path of a file, and its contents with the CA. The file need not exist,
/// because a path from production is often absent where tests run.
fn with_authority(path: &Path) -> Result<(PathBuf, Vec<u8>), CaFileProblem> {
    let contents = match fs::metadata(path) {
        Ok(metadata) if metadata.is_file() => fs::read(path)?,
        Ok(_) => return Err(CaFileProblem::NotRegular),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        Err(error) => return Err(error.into()),
    };

    let contents = trust::add_authority(path, &contents)?;
    Ok((canonical_path(&std::path::absolute(path)?)?, contents))
}

/// Resolves the links in the part of an absolute path that exists.
fn canonical_path(path: &Path) -> io::Result<PathBuf> {
    // A path that ends in `..` has no file name, so the result never has that component.
    match (path.canonicalize(), path.parent(), path.file_name()) {
        (Err(_), Some(parent), Some(name)) => Ok(canonical_path(parent)?.join(name)),
        (result, ..) => result,
    }
}
