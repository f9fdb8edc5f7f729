//! Recognises the libraries and frameworks of a program, and chooses their recipes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use rebound_engine::Duration;
use serde::{Deserialize, Serialize};
use wildmatch::WildMatch;

use crate::excerpt::FittedRecipe;
use crate::libraries::KnownLibrary;
use crate::usage::{RecipeTag, RecipeUse};
use crate::version::LibraryVersion;

/// The signs of its libraries that a program leaves in a run.
pub struct LibraryEvidence<'a> {
    /// The values of `CLIENT SETINFO LIB-NAME`, each with its `LIB-VER`.
    pub declared: &'a BTreeMap<String, Option<String>>,
    /// The files that it has opened or executed.
    pub opened_files: &'a BTreeSet<PathBuf>,
    /// The keys from which it pops.
    pub queues: BTreeSet<String>,
}

/// The names of a program's libraries and frameworks, each with its version if that is known.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct DetectedLibraries(BTreeMap<String, Option<String>>);

impl LibraryEvidence<'_> {
    fn has_opened(&self, library: &KnownLibrary) -> bool {
        library
            .package
            .is_some_and(|package| package.is_among(self.opened_files))
    }

    /// A bundled framework has no files of its own, but its name or its keys can still show it.
    fn shows_framework(&self, framework: &KnownLibrary) -> bool {
        let is_declared = self
            .declared
            .keys()
            .any(|name| framework.is_declared_as(name));
        let pops_marker = framework
            .recipe
            .iter()
            .flat_map(|file| file.parse().header.markers)
            .map(|marker| WildMatch::new(&marker))
            .any(|marker| self.queues.iter().any(|key| marker.matches(key)));

        is_declared || pops_marker || self.has_opened(framework)
    }
}

impl DetectedLibraries {
    /// Adds the libraries that one execution of the program shows.
    pub fn observe(&mut self, evidence: &LibraryEvidence<'_>) {
        let (frameworks, clients): (Vec<_>, Vec<_>) =
            KnownLibrary::all().partition(|library| library.built_on.is_some());

        for (name, version) in evidence.declared {
            if let Some(library) = KnownLibrary::declaring(name) {
                self.add(
                    library.name,
                    version.as_deref().and_then(LibraryVersion::parse),
                );
            }
        }

        // A program can load a library without using it, so a declared name takes precedence.
        if evidence.declared.is_empty()
            && let Some(library) = clients.iter().find(|library| evidence.has_opened(library))
        {
            self.add(library.name, None);
        }

        for library in clients {
            if self.0.contains_key(library.name)
                && let Some(package) = library.package
            {
                self.add(library.name, package.oldest_version(evidence.opened_files));
            }
        }

        for framework in frameworks {
            if evidence.shows_framework(framework) {
                self.add(framework.name, None);
            }
        }
    }

    /// Adds what another run of the same program has shown.
    pub fn include(&mut self, other: &DetectedLibraries) {
        for name in other.0.keys() {
            self.add(name, other.version_of(name));
        }
    }

    /// Keeps the older of two versions, because an option must suit both.
    fn add(&mut self, name: &str, version: Option<LibraryVersion>) {
        let oldest = self.version_of(name).into_iter().chain(version).min();
        self.0
            .insert(name.to_owned(), oldest.map(|version| version.to_string()));
    }

    fn version_of(&self, name: &str) -> Option<LibraryVersion> {
        LibraryVersion::parse(self.0.get(name)?.as_ref()?)
    }

    fn known(&self) -> impl Iterator<Item = &'static KnownLibrary> {
        self.0.keys().filter_map(|name| KnownLibrary::named(name))
    }

    /// Returns the longest blocking call of its frameworks. A busy run may never show that call.
    pub fn longest_block(&self) -> Duration {
        self.known()
            .filter_map(|library| library.recipe)
            .map(|file| file.parse().longest_block())
            .max()
            .unwrap_or_default()
    }

    /// Returns the purposes whose options, in all of the program's recipes, stand in its own files.
    pub fn written_purposes(
        &self,
        usage: &RecipeUse,
        opened_files: &BTreeSet<PathBuf>,
    ) -> BTreeSet<RecipeTag> {
        let mut purposes = BTreeMap::new();
        for recipe in self.recipes(usage) {
            for (purpose, is_found) in recipe.find_options(opened_files) {
                *purposes.entry(purpose).or_insert(true) &= is_found;
            }
        }

        purposes.retain(|_, is_found| *is_found);
        purposes.into_keys().collect()
    }

    /// Returns the program's recipes. That of a framework takes the place of its library's.
    pub fn recipes(&self, usage: &RecipeUse) -> Vec<FittedRecipe> {
        let has_known_client = self.known().any(|library| library.built_on.is_none());

        let mut recipes = Vec::new();
        let mut replaced = Vec::new();
        for library in self.known() {
            // The recipe of a framework does not apply if that runs on another library.
            let client = library.built_on.unwrap_or(library.name);
            if has_known_client && !self.0.contains_key(client) {
                continue;
            }

            let usage = RecipeUse {
                version: self.version_of(client),
                ..usage.clone()
            };
            if let Some(mut recipe) = FittedRecipe::new(library, usage) {
                recipe.protect_subscription();
                recipes.push(recipe);
                replaced.extend(library.built_on);
            }
        }

        recipes.retain(|recipe| !replaced.contains(&recipe.library.name));
        recipes
    }
}
