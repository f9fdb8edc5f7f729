//! The installed files by which a library is recognised if it sends no name or version.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use rebound_stored::decode;
use serde::Deserialize;

use crate::version::LibraryVersion;

#[derive(Copy, Clone, Debug)]
pub(crate) enum LibraryPackage {
    /// The start of a path below `site-packages` or `dist-packages`.
    Python(&'static str),
    Npm(&'static str),
    /// The name of a Maven artifact.
    Jar(&'static str),
}

#[derive(Deserialize)]
struct NpmManifest {
    version: String,
}

impl LibraryPackage {
    pub(crate) fn is_among(self, opened: &BTreeSet<PathBuf>) -> bool {
        opened.iter().any(|file| {
            let path = file.to_string_lossy();
            match self {
                Self::Python(start) => {
                    let source = path.replace("/__pycache__/", "/");
                    source.contains(&format!("-packages/{start}"))
                }
                Self::Npm(name) => path.contains(&format!("/node_modules/{name}/")),
                Self::Jar(name) => version_after(name, &path).is_some(),
            }
        })
    }

    /// Returns the oldest version among the opened files. A framework can have a copy of its own,
    /// and an option must suit each copy.
    pub(crate) fn oldest_version(self, opened: &BTreeSet<PathBuf>) -> Option<LibraryVersion> {
        let paths = opened.iter().map(|file| file.to_string_lossy());
        match self {
            Self::Jar(name) => paths.filter_map(|path| version_after(name, &path)).min(),
            Self::Python(start) => paths
                .filter(|path| path.contains(".dist-info/"))
                .filter_map(|path| version_after(start.trim_end_matches('/'), &path))
                .min(),
            Self::Npm(name) => {
                let ending = Path::new("node_modules").join(name);
                let folders: BTreeSet<&Path> = opened
                    .iter()
                    .filter_map(|file| file.ancestors().find(|folder| folder.ends_with(&ending)))
                    .collect();
                folders.into_iter().filter_map(npm_version).min()
            }
        }
    }
}

/// Reads the version in a path such as `lib/jedis-5.2.0.jar`.
fn version_after(name: &str, path: &str) -> Option<LibraryVersion> {
    let (_, rest) = path.rsplit_once(&format!("/{name}-"))?;
    LibraryVersion::parse(rest)
}

fn npm_version(folder: &Path) -> Option<LibraryVersion> {
    let bytes = fs::read(folder.join("package.json")).ok()?;
    let text = decode(&bytes).strict().ok()?;
    let manifest: NpmManifest = serde_json::from_str(&text).ok()?;
    LibraryVersion::parse(&manifest.version)
}
