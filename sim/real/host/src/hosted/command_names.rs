//! The names by which Rebound calls the commands of a server that has `rename-command`.
//!
//! Rebound does not disable a command, but renames it to a reserved name. Every other client gets the
//! same error for it, and the observer can still use it.

use std::collections::BTreeMap;

use rebound_sim::scenario::{AccessSettings, RESERVED_NAME_PREFIX};

use crate::resp::encode_bytes;

/// Returns the reserved name of a disabled command.
pub(super) fn hidden_name(standard: &str) -> String {
    format!("{RESERVED_NAME_PREFIX}{standard}")
}

/// A translation from standard command names to those of one server.
#[derive(Clone, Debug, Default)]
pub(super) struct CommandNames {
    /// By standard name, in upper case.
    renamed: BTreeMap<String, String>,
    /// Lua code that makes a script's calls use these names.
    script_prelude: Option<String>,
}

impl CommandNames {
    /// Returns the names that an operator knows. A disabled command stays disabled.
    pub(super) fn for_operator(access: &AccessSettings) -> CommandNames {
        let mut renamed = access.renamed_commands.clone();
        renamed.retain(|_, new| !new.is_empty());
        CommandNames {
            renamed,
            script_prelude: None,
        }
    }

    /// Returns the names of all commands, even of disabled ones, and applies them in scripts too.
    pub(super) fn for_observer(access: &AccessSettings) -> CommandNames {
        let mut renamed = access.renamed_commands.clone();
        for (standard, new) in renamed.iter_mut().filter(|(_, new)| new.is_empty()) {
            *new = hidden_name(standard);
        }
        let script_prelude = (!renamed.is_empty()).then(|| script_prelude(&renamed));
        CommandNames {
            renamed,
            script_prelude,
        }
    }

    /// Encodes a request that uses standard names.
    pub(super) fn encode(&self, words: &[impl AsRef<[u8]>]) -> Vec<u8> {
        let words = words.iter().map(AsRef::as_ref);
        if self.renamed.is_empty() {
            return encode_bytes(words);
        }

        let mut words: Vec<Vec<u8>> = words.map(<[u8]>::to_vec).collect();
        if let [name, arguments @ ..] = &mut words[..] {
            let standard = String::from_utf8_lossy(name).to_ascii_uppercase();
            if let Some(new) = self.renamed.get(&standard) {
                *name = new.clone().into_bytes();
            }
            if matches!(&*standard, "EVAL" | "EVAL_RO")
                && let Some(prelude) = &self.script_prelude
                && let [script, ..] = arguments
            {
                script.splice(..0, prelude.bytes());
            }
        }
        encode_bytes(words.iter().map(Vec::as_slice))
    }
}

fn script_prelude(renamed: &BTreeMap<String, String>) -> String {
    let escape = |text: &str| {
        text.bytes()
            .map(|byte| format!("\\{byte}"))
            .collect::<Vec<_>>()
            .concat()
    };
    let entries = renamed
        .iter()
        .map(|(standard, new)| format!("['{}'] = '{}'", escape(standard), escape(new)));
    format!(
        "local names = {{{}}}
         local function renaming(call) return function(name, ...) return call(names[name] or name, ...) end end
         local redis = {{call = renaming(redis.call), pcall = renaming(redis.pcall), sha1hex = redis.sha1hex}}\n",
        entries.collect::<Vec<_>>().join(", ")
    )
}
