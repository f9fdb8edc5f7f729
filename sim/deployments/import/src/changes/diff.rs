//! Unified diffs that quote no secret.
//!
//! A masked line would not apply, so a line that may hold a secret is never part of a diff.

use std::path::Path;
use std::sync::LazyLock;

use diffy::{DiffOptions, Line};
use rebound_sim::scenario::shell_path;
use regex_lite::Regex;

use crate::deployment::ImportedDeployment;

/// The words after which a secret can follow.
const KEYWORD: &str = r"(?i)((pass|pwd|secret|token|auth|key|credential|rename-command|loadmodule)[\w.-]*|\buser|\W-a\b)";

/// A keyword with a value that is no reference to a variable, a login in a URL, or a variable's default.
static LITERAL_SECRET: LazyLock<Regex> = LazyLock::new(|| {
    let value = r#"["']?[\s=:,\\]+[\s"']*[^\s"'$\\]"#;
    Regex::new(&format!(
        r"{KEYWORD}{value}|://\S*@|{KEYWORD}.*\$\{{\w+:?[-=][^}}]"
    ))
    .expect("it is valid")
});

/// A keyword whose value is on the next line.
static OPEN_KEYWORD: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(&format!(r"{KEYWORD}\W*$")).expect("it is valid"));

/// A variable or a comment. Either can hold a secret of another program under any name.
static FREE_TEXT: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r#"\w=|[A-Z]{2}\w*["']?:|value["']?:|#"#).expect("it is valid"));

/// The test for lines that a report must not quote.
#[derive(Default)]
pub struct SecretFilter {
    passwords: Vec<String>,
}

/// Removes the words that only resemble keywords: the product's name, and the names after `$`.
fn without_names(line: &str) -> String {
    static REFERENCE: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\$\w+").expect("it is valid"));

    let line = line.to_ascii_lowercase().replace("valkey", "server");
    REFERENCE.replace_all(&line, "$$").into_owned()
}

impl SecretFilter {
    pub fn of(deployment: &ImportedDeployment) -> SecretFilter {
        let of_secrets = deployment.pods.iter().flat_map(|pod| &pod.secrets);
        let all = deployment.passwords.iter().chain(of_secrets);
        let mut passwords: Vec<String> = all.map(|text| text.trim().to_owned()).collect();
        passwords.retain(|password| !password.is_empty());
        SecretFilter { passwords }
    }

    pub(crate) fn may_hold_secret(&self, line: &str) -> bool {
        self.passwords
            .iter()
            .any(|password| line.contains(password))
            || LITERAL_SECRET.is_match(&without_names(line))
    }

    /// Returns the diff with one line of context, or else with none. Returns `None` if a changed line
    /// may hold a secret.
    pub(crate) fn unified_diff(&self, file: &str, old: &str, new: &str) -> Option<String> {
        let continued: Vec<&str> = (old.lines().zip(old.lines().skip(1)))
            .filter(|(previous, _)| OPEN_KEYWORD.is_match(&without_names(previous)))
            .map(|(_, line)| line.trim_end())
            .collect();
        let is_secret =
            |text: &str| self.may_hold_secret(text) || continued.contains(&text.trim_end());
        let is_printable = |line: &Line<'_, str>| match *line {
            Line::Context(text) => !is_secret(text) && !FREE_TEXT.is_match(text),
            Line::Delete(text) | Line::Insert(text) => !is_secret(text),
        };

        for context in [1, 0] {
            let patch = DiffOptions::new()
                .set_context_len(context)
                .create_patch(old, new);
            if patch
                .hunks()
                .iter()
                .flat_map(|hunk| hunk.lines())
                .all(is_printable)
            {
                let text = patch.to_string();
                let hunks = &text[text.find("@@")?..];
                let name = header_name(file);
                return Some(format!("--- {name}\n+++ {name}\n{hunks}"));
            }
        }
        None
    }
}

/// Returns the shell command that applies `diff` to `file`. `patch` ignores a name in the header that
/// leaves the current folder, and refuses a symbolic link, so the command names the real file.
pub(crate) fn patch_command(file: &str, diff: &str) -> String {
    let path = Path::new(file);
    let target = match path.canonicalize() {
        Ok(real) if path.is_symlink() => real.display().to_string(),
        Ok(_) | Err(_) => file.to_owned(),
    };
    format!(
        "patch --forward {} <<'EOF'\n{diff}EOF\n",
        shell_path(&target)
    )
}

/// Returns the name of a file as `patch` accepts it: relative, and ended by a tab if it has spaces.
fn header_name(file: &str) -> String {
    let path = Path::new(file);
    let current = std::env::current_dir().unwrap_or_default();
    let relative = path.strip_prefix(current).unwrap_or(path);
    let end = if file.contains(' ') { "\t" } else { "" };
    format!("{}{end}", relative.display())
}
