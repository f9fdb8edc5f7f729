//! The public API as a set of lines, each one a fact that a program can rely on.
//!
//! A line is a subject's path, a keyword and details. A type with several public paths is listed
//! under the shortest, its canonical path, and has an `is` line for each of the others.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::api::rustdoc::{Crates, ItemId, list, text, variant};
use crate::api::signature::{Printer, prefixed};

/// Traits that the compiler implements and that are not part of the promise.
const UNLISTED_TRAITS: [&str; 7] = [
    "Freeze",
    "RefUnwindSafe",
    "StructuralPartialEq",
    "TrivialClone",
    "Unpin",
    "UnsafeUnpin",
    "UnwindSafe",
];

/// Lists the public API of `crates`.
pub fn of(crates: &Crates) -> BTreeSet<String> {
    let mut exports = Exports {
        crates,
        paths: BTreeMap::new(),
        lines: BTreeSet::new(),
    };
    for root in crates.roots() {
        exports.add(root, crates.name(root).to_owned());
    }
    let Exports { paths, lines, .. } = exports;
    let canonical = |paths: &BTreeSet<String>| {
        let shortest = paths.iter().min_by_key(|path| path.matches("::").count());
        shortest.expect("an exported item has a path").clone()
    };
    let names = paths.iter().map(|(item, paths)| (*item, canonical(paths)));
    let names = &names.collect();
    let mut listing = Listing {
        crates,
        names,
        lines,
    };
    for (item, paths) in &paths {
        let is_type = matches!(
            crates.inner(*item).0,
            "struct" | "enum" | "trait" | "type_alias"
        );
        for path in paths {
            if is_type && *path != names[item] {
                listing.add(format!("{path} is {}", names[item]));
            } else {
                listing.item(*item, path, "Self");
            }
        }
    }
    listing.lines
}

fn is_hidden(crates: &Crates, item: ItemId) -> bool {
    let attributes = list(&crates.item(item)["attrs"]);
    attributes
        .iter()
        .any(|found| found["other"] == "#[doc(hidden)]")
}

/// The public paths of every item.
struct Exports<'a> {
    crates: &'a Crates,
    paths: BTreeMap<ItemId, BTreeSet<String>>,
    /// Re-exports of other libraries, and hidden re-exports.
    lines: BTreeSet<String>,
}

impl Exports<'_> {
    fn add(&mut self, item: ItemId, path: String) {
        let item = self.crates.unalias(item);
        if self.crates.inner(item).0 == "module" {
            self.add_members(item, &path);
        }
        self.paths.entry(item).or_default().insert(path);
    }

    fn add_members(&mut self, parent: ItemId, path: &str) {
        let crates = self.crates;
        let members = match crates.inner(parent) {
            ("enum", inner) => &inner["variants"],
            (_, inner) => &inner["items"],
        };
        for member in list(members).iter().map(|id| parent.sibling(id)) {
            let ("use", import) = crates.inner(member) else {
                self.add(member, format!("{path}::{}", crates.name(member)));
                continue;
            };
            let name = text(&import["name"]);
            if is_hidden(crates, member) && import["is_glob"] != true {
                self.lines.insert(format!("{path}::{name} hidden"));
            }
            match crates.resolve(member.sibling(&import["id"])) {
                Some(target) if import["is_glob"] == true => self.add_members(target, path),
                Some(target) => self.add(target, format!("{path}::{name}")),
                None => {
                    self.lines.insert(format!("{path}::{name} foreign"));
                }
            }
        }
    }
}

struct Listing<'a> {
    crates: &'a Crates,
    names: &'a BTreeMap<ItemId, String>,
    lines: BTreeSet<String>,
}

impl<'a> Listing<'a> {
    fn add(&mut self, line: String) {
        self.lines.insert(line);
    }

    fn printer<'b>(&self, item: ItemId, self_type: &'b str) -> Printer<'b>
    where
        'a: 'b,
    {
        Printer {
            crates: self.crates,
            names: self.names,
            item,
            self_type,
        }
    }

    fn item(&mut self, item: ItemId, path: &str, self_type: &str) {
        let print = self.printer(item, self_type);
        let (kind, inner) = self.crates.inner(item);
        let generics = print.generics(&inner["generics"]);
        if is_hidden(self.crates, item) {
            self.add(format!("{path} hidden"));
        }
        match kind {
            "module" | "macro" => self.add(format!("{path} {kind}")),
            "function" => {
                self.add(format!("{path} fn {}", print.function(inner)));
                if inner["header"]["is_const"] == true {
                    self.add(format!("{path} const-fn"));
                }
            }
            "constant" | "assoc_const" => {
                let ty = print.constant_type(&inner["type"]);
                self.add(format!("{path} const {ty}"));
            }
            "static" => {
                let ty = print.constant_type(&inner["type"]);
                self.add(format!("{path} static {ty}"));
            }
            "type_alias" => {
                let ty = print.ty(&inner["type"]);
                self.add(format!("{path} type{} = {ty}", prefixed(" ", &generics)));
            }
            "assoc_type" => {
                let bounds = prefixed(" ", &print.bounds(&inner["bounds"]));
                self.add(format!("{path} type{bounds}"));
            }
            "struct" | "variant" => {
                self.add(format!("{path} {kind}{}", prefixed(" ", &generics)));
                self.fields(item, path, &inner["kind"]);
            }
            "enum" => {
                self.add(format!("{path} enum{}", prefixed(" ", &generics)));
                if self.is_exhaustive(item) {
                    self.add(format!("{path} exhaustive"));
                }
                self.members(item, &inner["variants"], path, self_type);
            }
            "trait" => self.trait_definition(item, path, &generics),
            _ => panic!("{path}: unknown kind of item in rustdoc's JSON: {kind}"),
        }
        let implementations = list(&inner["impls"]).iter();
        for id in implementations.chain(list(&inner["implementations"])) {
            self.implementation(item.sibling(id), path);
        }
    }

    fn members(&mut self, parent: ItemId, ids: &Value, path: &str, self_type: &str) {
        for member in list(ids).iter().map(|id| parent.sibling(id)) {
            let name = self.crates.name(member);
            self.item(member, &format!("{path}::{name}"), self_type);
        }
    }

    fn is_exhaustive(&self, item: ItemId) -> bool {
        let attributes = list(&self.crates.item(item)["attrs"]);
        !attributes.iter().any(|found| found == "non_exhaustive")
    }

    fn fields(&mut self, owner: ItemId, path: &str, shape: &Value) {
        let (shape, content) = variant(shape);
        let ids = list(content.get("fields").unwrap_or(content));
        let has_private = content["has_stripped_fields"] == true || ids.contains(&Value::Null);
        if self.is_exhaustive(owner) && !has_private {
            let syntax = match shape {
                "tuple" => " ()",
                _ if content.is_null() => "",
                _ => " {}",
            };
            self.add(format!("{path} exhaustive{syntax}"));
        }
        let self_type = match self.crates.inner(owner).0 {
            "variant" => path.rsplit_once("::").map_or(path, |(parent, _)| parent),
            _ => path,
        };
        for id in ids.iter().filter(|id| !id.is_null()) {
            let field = owner.sibling(id);
            let name = self.crates.name(field);
            let print = self.printer(field, self_type);
            let ty = print.ty(self.crates.inner(field).1);
            self.add(format!("{path}::{name} field {ty}"));
            if is_hidden(self.crates, field) {
                self.add(format!("{path}::{name} hidden"));
            }
        }
    }

    fn trait_definition(&mut self, item: ItemId, path: &str, generics: &str) {
        let (_, inner) = self.crates.inner(item);
        let supertraits = prefixed(": ", &self.printer(item, "Self").bounds(&inner["bounds"]));
        let generics = prefixed(" ", generics);
        self.add(format!("{path} trait{generics}{supertraits}"));
        if inner["is_dyn_compatible"] == true {
            self.add(format!("{path} dyn-compatible"));
        }
        self.members(item, &inner["items"], path, "Self");
        for member in list(&inner["items"]).iter().map(|id| item.sibling(id)) {
            let has_default = match self.crates.inner(member) {
                ("function", function) => function["has_body"] == true,
                ("assoc_const", constant) => !constant["value"].is_null(),
                _ => false,
            };
            if !has_default {
                self.add(format!("{path}::{} required", self.crates.name(member)));
            }
        }
    }

    fn implementation(&mut self, item: ItemId, path: &str) {
        let (_, inner) = self.crates.inner(item);
        if !inner["blanket_impl"].is_null() || inner["is_negative"] == true {
            return;
        }
        let self_type = self.printer(item, "Self").ty(&inner["for"]);
        let print = self.printer(item, &self_type);
        let generics = prefixed(" where ", &print.generics(&inner["generics"]));
        let members = list(&inner["items"]).iter().map(|id| item.sibling(id));
        if inner["trait"].is_null() {
            self.members(item, &inner["items"], path, &self_type);
            if !generics.is_empty() {
                for member in members {
                    let name = self.crates.name(member);
                    self.add(format!("{path}::{name} in-impl{generics}"));
                }
            }
            return;
        }
        let name = print.path(&inner["trait"]);
        let short_name = name.rsplit("::").next().unwrap_or(&name);
        if UNLISTED_TRAITS.contains(&short_name) {
            return;
        }
        // The bounds that rustdoc infers for `Send` and `Sync` vary with the toolchain.
        let is_inferred = inner["is_synthetic"] == true;
        let generics = if is_inferred { "" } else { &generics };
        self.add(format!("{self_type} impl {name}{generics}"));
        for member in members {
            if let ("assoc_type", associated) = self.crates.inner(member) {
                let (member, ty) = (self.crates.name(member), print.ty(&associated["type"]));
                self.add(format!("{self_type} impl {name} with {member} = {ty}"));
            }
        }
    }
}
