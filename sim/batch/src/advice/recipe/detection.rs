//! Recognises the libraries of a program.

use std::collections::BTreeMap;
use std::path::Path;

use rebound_sim::scenario::programs::ProgramDependencies;

use super::ClientRecipe;

/// A part of a path that each library opens, for the releases that send no `LIB-NAME`.
const LIBRARY_PATHS: [(&str, &str); 7] = [
    ("/redisson-", "redisson"),
    ("/lettuce-core-", "lettuce"),
    ("/jedis-", "jedis"),
    ("/node_modules/ioredis/", "ioredis"),
    ("/node_modules/iovalkey/", "iovalkey"),
    ("/node_modules/@redis/client/", "node-redis"),
    ("-packages/redis/", "redis-py"),
];

fn has_opened(used: &ProgramDependencies, part: &str) -> bool {
    let contains_part = |path: &Path| path.to_string_lossy().contains(part);
    used.files.iter().any(|path| contains_part(path))
}

impl ClientRecipe {
    /// Returns the names of the recipes for a program, each with the program's version if it sent one.
    pub(crate) fn detect(used: &ProgramDependencies) -> BTreeMap<String, Option<String>> {
        let mut found = BTreeMap::new();

        for (declared, version) in &used.libraries {
            // A framework adds its own name, as in `redis-py(django-redis_v5)`.
            let declared = declared.to_ascii_lowercase();
            let (library, framework) = declared.split_once('(').unwrap_or((&declared, ""));

            let has_spring =
                framework.contains("spring") || has_opened(used, "/spring-data-redis-");
            if library == "lettuce" && has_spring {
                found.insert("spring-boot".to_owned(), None);
            } else if library == "valkey" {
                // valkey-go declares itself as `valkey`.
                found.insert("valkey-go".to_owned(), version.clone());
            } else if ClientRecipe::named(library).is_some() {
                found.insert(library.to_owned(), version.clone());
            }
        }

        // A program can load a library without using it, so a declared name takes precedence.
        if used.libraries.is_empty()
            && let Some((_, name)) = LIBRARY_PATHS
                .iter()
                .find(|(part, _)| has_opened(used, part))
        {
            found.insert((*name).to_owned(), None);
        }

        found
    }
}
