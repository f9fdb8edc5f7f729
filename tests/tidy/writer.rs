//! Checks that the binary writes its files through `src/core/writer`.

use crate::complaint::{Complaint, assert_none};
use crate::repository::{Source, sources};

/// `--export-scripts` writes configuration files and programs, into an empty folder or with `--force`.
const EXEMPT: [&str; 2] = ["src/core/writer/mod.rs", "src/deployments/drill/scripts.rs"];

fn direct_writes(source: &Source) -> Vec<Complaint> {
    let lines = source
        .text
        .lines()
        .take_while(|line| *line != "mod tests {");
    let mut complaints = Vec::new();
    for (number, line) in (1..).zip(lines) {
        for call in ["files::write", "fs::write", "File::create"] {
            if line.contains(call) {
                complaints.push(Complaint::new(
                    &source.path,
                    number,
                    call,
                    "a function of `writer`",
                ));
            }
        }
    }
    complaints
}

#[test]
fn commands_use_the_writer() {
    let mut files = sources("rs");
    files.retain(|file| file.path.starts_with("src/") && !EXEMPT.contains(&&*file.path));
    files.retain(|file| !file.path.contains("/tests") && !file.path.ends_with("/build.rs"));
    assert_none(files.iter().flat_map(direct_writes).collect());
}

#[test]
fn a_direct_write_is_found() {
    let source = Source::sample("src/a.rs", "files::write_json(path, &report)?;");
    assert_eq!(direct_writes(&source).len(), 1);
}
