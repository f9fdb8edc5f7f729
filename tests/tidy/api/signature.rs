//! Types and signatures as text that does not depend on where an item is defined.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::api::rustdoc::{Crates, ItemId, list, text, variant};

/// Prints the types that one item mentions.
#[derive(Copy, Clone)]
pub struct Printer<'a> {
    pub crates: &'a Crates,
    /// The canonical public path of each type and trait.
    pub names: &'a BTreeMap<ItemId, String>,
    /// The item that is being printed.
    pub item: ItemId,
    /// The text that `Self` stands for.
    pub self_type: &'a str,
}

impl Printer<'_> {
    pub fn ty(self, ty: &Value) -> String {
        let mutable = |of: &Value| if of["is_mutable"] == true { "mut " } else { "" };
        match variant(ty) {
            ("generic", name) if name == "Self" => self.self_type.to_owned(),
            ("generic" | "primitive", name) => text(name).to_owned(),
            ("resolved_path", path) => self.path(path),
            ("tuple", types) => format!("({})", join(types, ", ", |ty| self.ty(ty))),
            ("slice", element) => format!("[{}]", self.ty(element)),
            ("array", array) => format!("[{}; {}]", self.ty(&array["type"]), text(&array["len"])),
            ("raw_pointer", to) => format!("*{}{}", mutable(to), self.ty(&to["type"])),
            ("borrowed_ref", to) => {
                let lifetime = match text(&to["lifetime"]) {
                    "" | "'_" => String::new(),
                    named => format!("{named} "),
                };
                format!("&{lifetime}{}{}", mutable(to), self.ty(&to["type"]))
            }
            ("impl_trait", bounds) => format!("impl {}", self.bounds(bounds)),
            ("dyn_trait", object) => {
                let traits = join(&object["traits"], " + ", |of| self.path(&of["trait"]));
                format!("dyn {traits}{}", prefixed(" + ", text(&object["lifetime"])))
            }
            ("function_pointer", pointer) => format!("fn{}", self.call(&pointer["sig"])),
            ("qualified_path", path) => {
                format!("<{}>::{}", self.ty(&path["self_type"]), text(&path["name"]))
            }
            _ => panic!("unknown type in rustdoc's JSON: {ty}"),
        }
    }

    /// The type of a constant or static. The length of an array is left out, because a list such
    /// as `CheckId::ALL` grows with its enum.
    pub fn constant_type(self, ty: &Value) -> String {
        match variant(ty) {
            ("array", array) => format!("[{}; _]", self.ty(&array["type"])),
            _ => self.ty(ty),
        }
    }

    /// A type or trait with its generic arguments.
    pub fn path(self, path: &Value) -> String {
        let reference = self.item.sibling(&path["id"]);
        let arguments = self.arguments(&path["args"]);
        let Some(item) = self.crates.resolve(reference) else {
            return foreign_name(&self.crates.definition_path(reference)) + &arguments;
        };
        let item = self.crates.unalias(item);
        if let ("type_alias", alias) = self.crates.inner(item)
            && list(&alias["generics"]["params"]).is_empty()
        {
            return Printer { item, ..self }.ty(&alias["type"]);
        }
        match self.names.get(&item) {
            Some(name) => format!("{name}{arguments}"),
            // The type is public, but no public path leads to it.
            None => format!("{}{arguments}", self.crates.name(item)),
        }
    }

    fn arguments(self, arguments: &Value) -> String {
        let (kind, arguments) = variant(arguments);
        if kind == "parenthesized" {
            let inputs = join(&arguments["inputs"], ", ", |ty| self.ty(ty));
            return format!("({inputs}){}", self.output(&arguments["output"]));
        }
        let positional = list(&arguments["args"]).iter();
        let positional = positional.filter_map(|argument| match variant(argument) {
            ("lifetime", name) => (name != "'_").then(|| text(name).to_owned()),
            ("type", ty) => Some(self.ty(ty)),
            (_, constant) => Some(text(&constant["expr"]).to_owned()),
        });
        let named = list(&arguments["constraints"]).iter().map(|constraint| {
            let name = text(&constraint["name"]);
            match variant(&constraint["binding"]) {
                ("equality", term) => format!("{name} = {}", self.ty(&term["type"])),
                (_, bounds) => format!("{name}: {}", self.bounds(bounds)),
            }
        });
        angle_brackets(positional.chain(named).collect())
    }

    pub fn bounds(self, bounds: &Value) -> String {
        join(bounds, " + ", |bound| match variant(bound) {
            ("trait_bound", bound) if bound["modifier"] == "maybe" => {
                format!("?{}", self.path(&bound["trait"]))
            }
            ("trait_bound", bound) => self.path(&bound["trait"]),
            ("outlives", lifetime) => text(lifetime).to_owned(),
            (_, captured) => {
                let name = |parameter: &Value| text(variant(parameter).1).to_owned();
                format!("use<{}>", join(captured, ", ", name))
            }
        })
    }

    /// Generic parameters, followed by their bounds wherever the source states them.
    pub fn generics(self, generics: &Value) -> String {
        let (mut parameters, mut bounds) = (Vec::new(), Vec::new());
        for parameter in list(&generics["params"]) {
            let name = text(&parameter["name"]);
            match variant(&parameter["kind"]) {
                // An `impl Trait` argument is printed where it stands.
                ("type", kind) if kind["is_synthetic"] == true => {}
                ("type", kind) => {
                    if !list(&kind["bounds"]).is_empty() {
                        bounds.push(format!("{name}: {}", self.bounds(&kind["bounds"])));
                    }
                    parameters.push(match &kind["default"] {
                        Value::Null => name.to_owned(),
                        default => format!("{name} = {}", self.ty(default)),
                    });
                }
                _ => parameters.push(name.to_owned()),
            }
        }
        for predicate in list(&generics["where_predicates"]) {
            if let ("bound_predicate", on) = variant(predicate) {
                let (ty, traits) = (self.ty(&on["type"]), self.bounds(&on["bounds"]));
                bounds.push(format!("{ty}: {traits}"));
            }
        }
        bounds.sort();
        parameters.extend(bounds);
        angle_brackets(parameters)
    }

    /// Everything that follows a function's name.
    pub fn function(self, function: &Value) -> String {
        let mut signature = self.generics(&function["generics"]) + &self.call(&function["sig"]);
        for qualifier in ["unsafe", "async"] {
            if function["header"][format!("is_{qualifier}")] == true {
                signature = format!("{signature} {qualifier}");
            }
        }
        signature
    }

    fn call(self, signature: &Value) -> String {
        // Callers cannot see the names of parameters, except that `self` makes a method.
        let inputs = join(&signature["inputs"], ", ", |input| {
            let receiver = if input[0] == "self" { "self: " } else { "" };
            format!("{receiver}{}", self.ty(&input[1]))
        });
        format!("({inputs}){}", self.output(&signature["output"]))
    }

    fn output(self, ty: &Value) -> String {
        if ty.is_null() {
            String::new()
        } else {
            format!(" -> {}", self.ty(ty))
        }
    }
}

/// Names an item of another library without the private modules, which differ between versions.
fn foreign_name(path: &[&str]) -> String {
    match path {
        ["core" | "alloc" | "std", module, .., name] => format!("std::{module}::{name}"),
        [library, .., name] => format!("{library}::{name}"),
        _ => panic!("rustdoc gives no path for a type: {path:?}"),
    }
}

fn join(values: &Value, separator: &str, print: impl Fn(&Value) -> String) -> String {
    let parts: Vec<String> = list(values).iter().map(print).collect();
    parts.join(separator)
}

fn angle_brackets(parts: Vec<String>) -> String {
    if parts.is_empty() {
        String::new()
    } else {
        format!("<{}>", parts.join(", "))
    }
}

/// `text` after `prefix`, or nothing if `text` is empty.
pub fn prefixed(prefix: &str, text: &str) -> String {
    if text.is_empty() {
        String::new()
    } else {
        format!("{prefix}{text}")
    }
}
