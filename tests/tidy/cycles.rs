//! Checks that the top-level modules of a crate do not import each other in a cycle. The same
//! holds for the parts of each module in [`LAYERED`].
//!
//! Unit tests do not count, nor does `compat`, which only re-exports released paths.

use std::collections::{BTreeMap, BTreeSet};

use syn::visit::{self, Visit};
use syn::{ItemMod, ItemUse, UseTree};

use crate::complaint::{Complaint, assert_none};
use crate::repository::{Source, packages, sources};

type Graph = BTreeMap<String, BTreeSet<String>>;

/// The folders of the modules whose parts must form no cycle either.
const LAYERED: [&str; 1] = ["sim/real/host/src/hosted/"];

#[test]
#[ignore = "large: parses every source file of the workspace"]
fn top_level_modules_form_no_cycle() {
    let sources = sources("rs");
    // The root package has no modules, and its folder has those of other crates.
    let libraries = packages().into_iter().skip(1);
    let folders = libraries.map(|package| package.source_folder());
    let folders = folders.chain(LAYERED.map(str::to_owned));
    assert_none(
        folders
            .flat_map(|folder| cycles(&folder, &sources))
            .collect(),
    );
}

fn cycles(folder: &str, sources: &[Source]) -> Vec<Complaint> {
    let graph = imports(folder, sources);
    let cycles = graph
        .keys()
        .filter_map(|module| shortest_cycle(&graph, module));
    let complaint = |cycle: Vec<&str>| Complaint::new(folder, 1, cycle.join(" → "), "no cycle");
    cycles.map(complaint).collect()
}

/// Returns the top-level modules that each top-level module under `folder` refers to.
fn imports(folder: &str, sources: &[Source]) -> Graph {
    let mut graph = Graph::new();
    // The path of the folder's own module, such as `crate::hosted`.
    let is_flat_crate = packages().iter().any(|package| package.path("") == folder);
    let (_, nested) = folder.split_once("src/").expect("a source folder");
    let nested = if is_flat_crate { "" } else { nested };
    let root: Vec<&str> = ["crate"]
        .into_iter()
        .chain(nested.split_terminator('/'))
        .collect();
    // The module behind each name that the crate root imports or re-exports.
    let mut homes = BTreeMap::new();
    for source in sources {
        let Some(path) = source.path.strip_prefix(folder) else {
            continue;
        };
        let mut module: Vec<&str> = path.trim_end_matches(".rs").split('/').collect();
        module.pop_if(|last| matches!(*last, "mod" | "lib" | "main"));
        if module
            .iter()
            .any(|part| matches!(*part, "tests" | "testing" | "compat"))
        {
            continue;
        }
        let mut paths = Paths::default();
        paths.visit_file(&syn::parse_file(&source.text).expect("valid Rust"));
        for path in paths.0 {
            let supers = path.iter().take_while(|part| *part == "super").count();
            let is_absolute = path.iter().take(root.len()).eq(&root);
            let from_root = if is_absolute { root.len() } else { supers };
            match (module.first(), path.get(from_root)) {
                (None, Some(home)) => {
                    let name = path[path.len() - 1].clone();
                    homes.entry(name).or_insert_with(|| home.clone());
                }
                (Some(top), Some(name)) if is_absolute || supers == module.len() => {
                    graph
                        .entry(top.to_string())
                        .or_default()
                        .insert(name.clone());
                }
                _ => {}
            }
        }
    }
    let modules: BTreeSet<String> = graph.keys().cloned().collect();
    for (module, names) in &mut graph {
        let homes = names
            .iter()
            .filter_map(|name| modules.get(name).or(homes.get(name)));
        *names = homes.filter(|home| *home != module).cloned().collect();
    }
    graph
}

fn shortest_cycle<'g>(graph: &'g Graph, start: &'g str) -> Option<Vec<&'g str>> {
    let mut walks = std::collections::VecDeque::from([vec![start]]);
    let mut visited = BTreeSet::new();
    while let Some(walk) = walks.pop_front() {
        for next in graph.get(walk[walk.len() - 1]).into_iter().flatten() {
            let longer = [walk.as_slice(), &[next]].concat();
            if next == start {
                return Some(longer);
            }
            if visited.insert(next) {
                walks.push_back(longer);
            }
        }
    }
    None
}

/// The paths in a file, with `use` groups expanded.
#[derive(Default)]
struct Paths(Vec<Vec<String>>);

impl Paths {
    fn expand(&mut self, mut prefix: Vec<String>, tree: &UseTree) {
        match tree {
            UseTree::Path(path) => {
                prefix.push(path.ident.to_string());
                self.expand(prefix, &path.tree);
            }
            UseTree::Group(group) => {
                for tree in &group.items {
                    self.expand(prefix.clone(), tree);
                }
            }
            UseTree::Name(syn::UseName { ident })
            | UseTree::Rename(syn::UseRename { ident, .. }) => {
                prefix.push(ident.to_string());
                self.0.push(prefix);
            }
            UseTree::Glob(_) => self.0.push(prefix),
        }
    }
}

impl Visit<'_> for Paths {
    fn visit_item_use(&mut self, item: &ItemUse) {
        self.expand(Vec::new(), &item.tree);
    }

    fn visit_path(&mut self, path: &syn::Path) {
        let parts = path.segments.iter().map(|part| part.ident.to_string());
        self.0.push(parts.collect());
        visit::visit_path(self, path);
    }

    fn visit_item_mod(&mut self, item: &ItemMod) {
        if !item
            .attrs
            .iter()
            .any(|attribute| attribute.path().is_ident("cfg"))
        {
            visit::visit_item_mod(self, item);
        }
    }
}

#[test]
fn a_cycle_is_reported_through_groups_reexports_and_super() {
    let found = |c: &str| {
        let sources = [
            Source::sample("src/lib.rs", "pub use c::C;"),
            Source::sample("src/a/inner.rs", "use crate::{b::B};"),
            Source::sample("src/b.rs", "use crate::C;"),
            Source::sample("src/c.rs", c),
        ];
        cycles("src/", &sources)
            .into_iter()
            .next()
            .map(|cycle| cycle.found)
    };
    assert_eq!(found("fn f() { super::a::g() }").unwrap(), "a → b → c → a");
    assert_eq!(found("#[cfg(test)] mod tests { use crate::a; }"), None);
}

#[test]
fn a_cycle_among_the_parts_of_a_module_is_reported() {
    let found = |b: &str| {
        let sources = [
            Source::sample("src/m/a.rs", "use super::b::B;"),
            Source::sample("src/m/b/inner.rs", b),
        ];
        cycles("src/m/", &sources).len()
    };
    assert_eq!(found("use crate::m::a::A;"), 2);
    assert_eq!(found("use crate::other::a::A; use crate::m::b::B;"), 0);
}
