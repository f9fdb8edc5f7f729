//! Output fits the terminal's width. `REBOUND_UPDATE=1 cargo test --test cli widths` rewrites the
//! expected outputs.

use std::io::Read;
use std::path::Path;

use portable_pty::{CommandBuilder, PtySize, native_pty_system};

use crate::sampling::{each_in_ci, few_or_more, one_in};
use crate::support::program::{CANARY, CLEAN, Lab, SLOW};

/// Returns the output of a command on a terminal with `columns` columns.
fn printed(lab: &Lab, columns: u16, line: &str) -> String {
    let size = PtySize {
        rows: 40,
        cols: columns,
        pixel_width: 0,
        pixel_height: 0,
    };
    let pair = native_pty_system()
        .openpty(size)
        .expect("a pseudo-terminal");
    let mut command = CommandBuilder::new("sh");
    let program = crate::support::program::binary();
    // Discard the progress display.
    command.args(["-c", &format!("{program} {line} --color never 2>/dev/null")]);
    command.cwd(lab.path("."));
    let mut reader = pair.master.try_clone_reader().expect("a reader");
    let mut child = pair.slave.spawn_command(command).expect("a program");
    drop(pair.slave);
    let mut bytes = Vec::new();
    // Reading a terminal fails once its program has exited.
    let _ = reader.read_to_end(&mut bytes);
    child.wait().expect("an end");
    let text = String::from_utf8(bytes).expect("text");
    assert!(!text.is_empty(), "{line}");
    text.replace('\r', "")
}

const COLUMNS: [u16; 4] = [60, 80, 120, 200];

#[test]
fn no_line_is_longer_than_the_terminal() {
    let lab = Lab::new();
    let cases = [
        &format!("run {SLOW}")[..],
        &format!("sweep {CANARY} --seeds 0..2"),
        &format!("compare {CLEAN} --seeds 0..1"),
        &format!("replay {SLOW} --limit 60"),
        &format!("replay {SLOW} --limit 30 --diagram"),
        &format!("explore {CLEAN} --version 8.0.0-rc1 --clients 1 --commands 1"),
        "versions",
        "versions --verbose",
        "libraries",
        "scenarios",
    ];
    for line in each_in_ci(2, cases) {
        for columns in each_in_ci(2, one_in(2, COLUMNS)) {
            let text = printed(&lab, columns, line);
            // Commands are not wrapped, so that they can be copied.
            let own = text
                .lines()
                .filter(|own| !own.trim().starts_with("rebound "));
            for own in own {
                let length = own.chars().count();
                assert!(length <= columns.into(), "{line}: {length}: {own}");
            }
        }
    }
}

#[test]
fn outputs_at_each_width_are_as_expected() {
    let lab = Lab::with_originals();
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cli/all_parts/widths");
    let versions = "--versions 8.0.0-rc1,state-check,merged,8.0.1";
    let commands = [
        ("compare", format!("compare {SLOW} --seeds 0..1 {versions}")),
        ("run", format!("run {SLOW}")),
    ];
    let cases = commands
        .iter()
        .flat_map(|command| COLUMNS.map(|columns| (command, columns)));

    // An update must rewrite every file.
    let is_update = std::env::var_os("REBOUND_UPDATE").is_some();
    let count = if is_update {
        usize::MAX
    } else {
        few_or_more(1, usize::MAX)
    };

    for ((name, line), columns) in cases.take(count) {
        let file = folder.join(format!("{name}-{columns}.txt"));
        let text = printed(&lab, columns, line);
        if is_update {
            std::fs::write(&file, &text).expect("a file");
        }
        let expected = std::fs::read_to_string(&file).expect("an expected output");
        assert_eq!(text, expected, "{}", file.display());
    }
}
